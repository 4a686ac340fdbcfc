#include "storage/sealed/sealed_env.h"

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "async/sync.h"
#include "storage/sealed/pages.h"
#include "storage/sealed/sealed_file.h"

namespace kvstore::storage {
namespace {

class SealedDisk final : public env::Disk {
public:
    SealedDisk(env::Env& plain, Keyring& keyring)
        : scheduler_(plain.scheduler), disk_(plain.disk), keyring_(keyring) {}

    [[nodiscard]] Keyring& keyring() const { return keyring_; }

    async::Task<Result<std::unique_ptr<env::File>>> open(std::string path,
                                                         env::OpenOptions options) override {
        std::optional<std::string> name = find_sealed_name(path);
        if (!name) {
            co_return co_await disk_.open(std::move(path), options);
        }
        // A rotation writes the header through the kernel's cache, and the two ways do not mix.
        options.direct = false;
        SealedFile::Parts parts;
        KVSTORE_CO_TRY(parts.stored, co_await disk_.open(path, options));
        parts.keyring = &keyring_;
        parts.name = *std::move(name);
        parts.turn = turn_of(path);
        parts.path = std::move(path);
        co_return std::unique_ptr<env::File>(std::make_unique<SealedFile>(std::move(parts)));
    }

    async::Task<Status> rename(std::string from, std::string to) override {
        const Keyring::Change moving(&keyring_, to);
        co_return co_await disk_.rename(std::move(from), std::move(to));
    }

    async::Task<Result<std::vector<env::DirectoryEntry>>> list(std::string path) override {
        return disk_.list(std::move(path));
    }
    async::Task<Result<bool>> exists(std::string path) override {
        return disk_.exists(std::move(path));
    }
    async::Task<Status> create_directories(std::string path) override {
        return disk_.create_directories(std::move(path));
    }
    async::Task<Status> remove(std::string path) override { return disk_.remove(std::move(path)); }
    async::Task<Status> sync_directory(std::string path) override {
        return disk_.sync_directory(std::move(path));
    }
    async::Task<Result<std::unique_ptr<env::FileLock>>> lock(std::string path) override {
        return disk_.lock(std::move(path));
    }
    async::Task<Result<env::DiskSpace>> space() override { return disk_.space(); }
    async::Task<void> run_blocking(Callback<void()> work) override {
        return disk_.run_blocking(std::move(work));
    }
    [[nodiscard]] std::string native_path(std::string_view path) const override {
        return disk_.native_path(path);
    }

private:
    std::shared_ptr<async::Semaphore> turn_of(const std::string& path) {
        std::erase_if(turns_, [](const auto& turn) { return turn.second.expired(); });
        std::shared_ptr<async::Semaphore> turn = turns_[path].lock();
        if (turn == nullptr) {
            turn = std::make_shared<async::Semaphore>(scheduler_, 1);
            turns_[path] = turn;
        }
        return turn;
    }

    async::Scheduler& scheduler_;
    env::Disk& disk_;
    Keyring& keyring_;
    std::map<std::string, std::weak_ptr<async::Semaphore>> turns_;  // of the open files
};

}  // namespace

class SealedEnv::Core final : public env::Cores {
public:
    Core(SealedEnv& all, env::Env& plain)
        : all_(all),
          cores_(plain.cores),
          disk_(plain, all.keyring_),
          env_{.scheduler = plain.scheduler,
               .clock = plain.clock,
               .disk = disk_,
               .network = plain.network,
               .entropy = plain.entropy,
               .cores = *this} {}

    [[nodiscard]] env::Env& env_of(env::CoreId core) const override {
        return all_.cores_[core.value()]->env_;
    }
    [[nodiscard]] std::uint32_t count() const override { return cores_.count(); }
    [[nodiscard]] env::CoreId self() const override { return cores_.self(); }
    [[nodiscard]] Duration busy_time(env::CoreId core) const override {
        return cores_.busy_time(core);
    }
    [[nodiscard]] std::optional<Duration> find_waiting_time(env::CoreId core) const override {
        return cores_.find_waiting_time(core);
    }
    [[nodiscard]] std::optional<Duration> find_idle_time() const override {
        return cores_.find_idle_time();
    }
    void share_thread(env::CoreId core, bool is_shared) override {
        cores_.share_thread(core, is_shared);
    }
    void post(env::CoreId core, Callback<void()> work) override {
        cores_.post(core, std::move(work));
    }

private:
    SealedEnv& all_;
    env::Cores& cores_;
    SealedDisk disk_;
    env::Env env_;
};

Keyring* find_keyring(env::Disk& disk) {
    const auto* const sealed = dynamic_cast<SealedDisk*>(&disk);
    return sealed != nullptr ? &sealed->keyring() : nullptr;
}

SealedEnv::SealedEnv(env::Env& plain) : plain_(plain), keyring_(plain.entropy) {
    for (std::uint32_t core = 0; core < plain.cores.count(); ++core) {
        cores_.push_back(std::make_unique<Core>(*this, plain.cores.env_of(env::CoreId(core))));
    }
}

SealedEnv::~SealedEnv() = default;

env::Env& SealedEnv::env() const {
    return cores_.front()->env_of(env::kHomeCore);
}

}  // namespace kvstore::storage
