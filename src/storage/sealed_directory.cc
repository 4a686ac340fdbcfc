#include "storage/sealed_directory.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "storage/sealed/pages.h"
#include "storage/wal/internal/record_buffer.h"
#include "storage/wal/seal_log.h"
#include "storage/wal/segment.h"
#include "storage/wal/wal.h"

namespace kvstore::storage {
namespace {

constexpr const char* kSealedLogFolder = "wal";
constexpr std::size_t kSealedCopyBytes = 256 * kSealedPageContent;
constexpr int kHeaderReadsMax = 3;
constexpr Duration kChangePause = std::chrono::milliseconds(5);

std::string path_below(const std::string& folder, const std::string& name) {
    return folder.empty() ? name : folder + "/" + name;
}

std::string folder_above(const std::string& path) {
    const std::size_t slash = path.rfind('/');
    return slash == std::string::npos ? std::string() : path.substr(0, slash);
}

bool is_set_aside(std::string_view path) {
    return path.starts_with("wal-damaged-") || path.starts_with("shard-damaged-");
}

bool is_log_path(std::string_view path) {
    return path.starts_with(kSealedLogFolder);
}

// Whether a file or folder may be sealed or hold sealed files.
bool is_sealed_ground(std::string_view path) {
    const std::string_view top = path.substr(0, path.find('/'));
    return !path.ends_with("lost+found") &&
           (top == kSealedLogFolder || is_set_aside(top) || find_sealed_name(top).has_value());
}

// What is gone is empty.
async::Task<Result<std::vector<env::DirectoryEntry>>> list_if_there(env::Disk* disk,
                                                                    std::string folder) {
    auto listed = co_await disk->list(std::move(folder));
    if (listed.status().code() == Code::kNotFound) {
        co_return std::vector<env::DirectoryEntry>();
    }
    co_return listed;
}

// Visits files folder by folder. Each folder is synced behind its files, so a crash cannot bring
// back a file that was removed or replaced before the visit.
class SealedWalk {
public:
    explicit SealedWalk(env::Disk& disk) : disk_(disk) {}
    virtual ~SealedWalk() = default;

    // `only`: the names to visit in `folder`; empty: all.
    async::Task<Status> visit_folder(std::string folder, std::set<std::string> only) {
        KVSTORE_CO_TRY(const auto entries, co_await list_if_there(&disk_, folder));
        for (const env::DirectoryEntry& entry : entries) {
            const std::string path = path_below(folder, entry.name);
            if (!is_sealed_ground(path) || (!only.empty() && !only.contains(entry.name))) {
                continue;
            }
            async::Task<Status> visit =
                entry.is_directory ? visit_folder(path, {}) : visit_file(path);
            KVSTORE_CO_TRY_OK(co_await std::move(visit));
        }
        Status synced = co_await disk_.sync_directory(folder);
        while (synced.code() == Code::kNotFound && !folder.empty()) {
            folder = folder_above(folder);
            synced = co_await disk_.sync_directory(folder);
        }
        co_return synced;
    }

private:
    virtual async::Task<Status> visit_file(std::string path) = 0;

    env::Disk& disk_;
};

class SealingWalk final : public SealedWalk {
public:
    explicit SealingWalk(SealedEnv& sealed) : SealedWalk(sealed.plain().disk), sealed_(sealed) {}

private:
    async::Task<Status> visit_file(std::string path) override {
        env::Disk& disk = sealed_.plain().disk;
        const std::optional<std::string> name = find_sealed_name(path);
        if (!name) {
            co_return Status();
        }
        if (path.ends_with(".new")) {
            co_return co_await disk.remove(path);  // a crash left it
        }
        const env::OpenOptions for_reading{.writable = false};
        KVSTORE_CO_TRY(const auto from, co_await disk.open(path, for_reading));
        KVSTORE_CO_TRY(const Bytes front, co_await from->read(0, kKeyHeaderSize));
        if (front.starts_with(kSealedMagic)) {
            const Status opened = open_sealed_front(sealed_.keyring(), *name, front).status();
            co_return opened.ok() ? opened : opened.with_context(path);
        }
        if (front.empty()) {
            co_return Status();
        }
        const std::string aside = path + ".new";
        KVSTORE_CO_TRY_OK(co_await disk.remove(aside));
        KVSTORE_CO_TRY_OK(co_await copy(from.get(), aside));
        KVSTORE_CO_TRY_OK(co_await compare(from.get(), aside));
        co_return co_await disk.rename(aside, path);
    }

    async::Task<Status> copy(env::File* from, std::string path) {
        const env::OpenOptions creating{.create = true};
        KVSTORE_CO_TRY(const auto to, co_await sealed_.env().disk.open(path, creating));
        for (std::uint64_t offset = 0;; offset += kSealedCopyBytes) {
            KVSTORE_CO_TRY(const Bytes bytes, co_await from->read(offset, kSealedCopyBytes));
            KVSTORE_CO_TRY_OK(co_await to->write(offset, bytes));
            if (bytes.size() < kSealedCopyBytes) {
                co_return co_await to->sync();
            }
        }
    }

    // The original is about to go.
    async::Task<Status> compare(env::File* from, std::string path) {
        const env::OpenOptions for_reading{.writable = false};
        KVSTORE_CO_TRY(const auto to, co_await sealed_.env().disk.open(path, for_reading));
        for (std::uint64_t offset = 0;; offset += kSealedCopyBytes) {
            KVSTORE_CO_TRY(const Bytes bytes, co_await from->read(offset, kSealedCopyBytes));
            KVSTORE_CO_TRY(const Bytes copied, co_await to->read(offset, kSealedCopyBytes));
            if (bytes != copied) {
                co_return Status(Code::kIoError,
                                 path + " reads back differently from its original");
            }
            if (bytes.size() < kSealedCopyBytes) {
                co_return Status();
            }
        }
    }

    SealedEnv& sealed_;
};

class RewrappingWalk final : public SealedWalk {
public:
    RewrappingWalk(SealedEnv& sealed, RewrapProgress& progress)
        : SealedWalk(sealed.plain().disk),
          env_(sealed.plain()),
          keyring_(sealed.keyring()),
          progress_(progress) {}

    // A file that is renamed may pass the walk by, so its new place is visited afterwards.
    async::Task<Status> run() {
        // Files that are begun from here on have the highest epoch.
        KVSTORE_CO_TRY(std::set<std::string> moved, co_await take_moved());
        async::Task<Status> whole = visit_folder("", {});
        KVSTORE_CO_TRY_OK(co_await std::move(whole));
        for (;;) {
            KVSTORE_CO_TRY(moved, co_await take_moved());
            std::map<std::string, std::set<std::string>> folders;
            for (const std::string& path : moved) {
                if (is_sealed_ground(path)) {
                    folders[folder_above(path)].insert(path.substr(path.rfind('/') + 1));
                }
            }
            if (folders.empty()) {
                co_return Status();
            }
            for (const auto& [folder, names] : folders) {
                KVSTORE_CO_TRY_OK(co_await visit_folder(folder, names));
            }
        }
    }

private:
    [[nodiscard]] Status check_goes_on() const {
        return progress_.is_cancelled ? Status(Code::kUnavailable, "the node is stopping")
                                      : Status();
    }

    async::Task<Result<std::set<std::string>>> take_moved() {
        for (;;) {
            KVSTORE_CO_TRY_OK(check_goes_on());
            if (auto paths = keyring_.take_new_paths()) {
                co_return *std::move(paths);
            }
            co_await env_.clock.sleep(kChangePause);
        }
    }

    async::Task<Status> visit_file(std::string path) override {
        KVSTORE_CO_TRY_OK(check_goes_on());
        if (is_log_path(path)) {
            // No other file of the log is ever read.
            const auto name = find_segment_name(path.substr(path.rfind('/') + 1));
            if (!name || name->kind != SegmentName::Kind::kUsed) {
                co_return Status();
            }
        } else if (!is_set_aside(path) && !find_sealed_name(path)) {
            co_return Status();  // closing RocksDB's LOCK would also give its lock back
        }
        Status done = co_await rewrap(path);
        for (int reads = 1; reads < kHeaderReadsMax && done.code() == Code::kCorruption; ++reads) {
            done = co_await rewrap(path);
        }
        const bool is_lost = done.code() == Code::kCorruption && is_set_aside(path);
        co_return done.code() == Code::kNotFound || is_lost ? Status() : done;
    }

    // The header is written the way its owner writes the rest: past the kernel's cache or through it.
    async::Task<Status> rewrap(std::string path) {
        env::OpenOptions options{.direct = is_log_path(path)};
        KVSTORE_CO_TRY(auto file, co_await env_.disk.open(path, options));
        KVSTORE_CO_TRY(Bytes sector, co_await file->read(0, env::kSectorSize));
        const Result<SegmentHeader> segment = decode_segment_header(sector);
        if (segment.ok() && segment->alignment != kDirectAlignment) {
            options.direct = false;
            KVSTORE_CO_TRY(file, co_await env_.disk.open(path, options));
            KVSTORE_CO_TRY(sector, co_await file->read(0, env::kSectorSize));
        }
        if (sector.find_first_not_of('\0') >= kKeyHeaderSize) {
            co_return Status();  // it has no header yet
        }
        const auto planned = keyring_.plan_rewrap(sector);
        if (!planned.ok()) {
            co_return planned.status().with_context(path);
        }
        if (!planned->has_value()) {
            co_return Status();
        }
        KVSTORE_CO_TRY_OK(co_await write_header(file.get(), (*planned)->with_both));
        KVSTORE_CO_TRY_OK(co_await write_header(file.get(), (*planned)->with_newest));
        ++progress_.file_count;
        co_return Status();
    }

    static async::Task<Status> write_header(env::File* file, Bytes header) {
        header.resize(env::kSectorSize);
        RecordBuffer aligned;
        static_cast<void>(aligned.room(header.size()));
        header.copy(aligned.data(), header.size());
        const ByteView sector(aligned.data(), header.size());
        co_return co_await file->write_durable(0, sector);
    }

    env::Env& env_;
    Keyring& keyring_;
    RewrapProgress& progress_;
};

}  // namespace

async::Task<Result<bool>> holds_sealable_files(env::Disk* disk) {
    KVSTORE_CO_TRY(const auto top, co_await list_if_there(disk, ""));
    KVSTORE_CO_TRY(const auto log, co_await list_if_there(disk, kSealedLogFolder));
    KVSTORE_CO_TRY(const auto shards, co_await list_if_there(disk, "shards"));
    const auto is_sealed = [](const env::DirectoryEntry& entry) {
        return is_set_aside(entry.name) || (!entry.is_directory && find_sealed_name(entry.name));
    };
    const auto is_segment = [](const env::DirectoryEntry& entry) {
        return find_segment_name(entry.name).has_value();
    };
    const auto is_shard = [](const env::DirectoryEntry& entry) {
        return parse_uint64(entry.name).has_value();
    };
    co_return std::ranges::any_of(top, is_sealed) || std::ranges::any_of(log, is_segment) ||
        std::ranges::any_of(shards, is_shard);
}

async::Task<Status> check_can_be_sealed(env::Env* plain) {
    KVSTORE_CO_TRY(const auto top, co_await plain->disk.list(""));
    for (const env::DirectoryEntry& entry : top) {
        if (is_set_aside(entry.name)) {
            co_return Status(Code::kConflict,
                             entry.name +
                                 " holds damaged files, which would stay readable; move it out of "
                                 "the data directory or remove it");
        }
    }
    const auto log = co_await verify_wal(plain, kSealedLogFolder);
    co_return log.status().code() == Code::kNotFound ? Status() : log.status();
}

async::Task<Status> seal_directory(SealedEnv* sealed) {
    KVSTORE_CO_TRY_OK(co_await seal_log(&sealed->plain(), &sealed->env(), kSealedLogFolder));
    SealingWalk walk(*sealed);
    async::Task<Status> whole = walk.visit_folder("", {});
    co_return co_await std::move(whole);
}

async::Task<Status> rewrap_directory(SealedEnv* sealed, RewrapProgress* progress) {
    RewrappingWalk walk(*sealed, *progress);
    sealed->keyring().set_watching(/*is_watching=*/true);
    const Status done = co_await walk.run();
    sealed->keyring().set_watching(/*is_watching=*/false);
    co_return done;
}

}  // namespace kvstore::storage
