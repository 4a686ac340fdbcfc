#include "simulation/internal/backups/far_store.h"

#include <chrono>
#include <cstddef>
#include <utility>

namespace kvstore::simulation::internal::backups {

class FarStore::Link final : public backup::ObjectStore {
public:
    Link(FarStore& store, env::Clock& clock) : store_(store), clock_(clock) {}

    async::Task<Status> put(std::string name, ByteView content) override {
        KVSTORE_CO_TRY_OK(store_.refusal);
        Callback<void()> keep = [&objects = store_.objects, name, kept = Bytes(content)] {
            objects[name] = kept;
        };
        co_return co_await change(std::move(keep));
    }

    async::Task<Status> remove(std::string name) override {
        return change([&objects = store_.objects, name] { objects.erase(name); });
    }

    async::Task<Result<Bytes>> load(std::string name) override {
        KVSTORE_CO_TRY_OK(co_await travel());
        const auto found = store_.objects.find(name);
        if (found == store_.objects.end()) {
            co_return Status(Code::kNotFound, "no object " + name);
        }
        co_return found->second;
    }

    async::Task<Result<std::vector<std::string>>> list(std::string folder,
                                                       std::string after) override {
        constexpr std::size_t kPageNames = 20;
        KVSTORE_CO_TRY_OK(co_await travel());
        if (!strikes(3)) {
            store_.listed_.clear();
            for (const auto& [name, content] : store_.objects) {
                store_.listed_.push_back(name);
            }
        }
        std::vector<std::string> page;
        for (const std::string& name : store_.listed_) {
            if (page.size() < kPageNames && name.starts_with(folder) && name > after) {
                page.push_back(name);
            }
        }
        co_return page;
    }

private:
    bool strikes(std::uint64_t one_in) {
        return store_.is_moody && store_.random_.chance(1, one_in);
    }
    Duration some_ms(std::uint64_t most) {
        return std::chrono::milliseconds(store_.random_.between(1, most));
    }

    async::Task<Status> travel() {
        co_await clock_.sleep(some_ms(strikes(100) ? 1'000 : 3));
        co_return strikes(20) ? Status(Code::kUnavailable, "the store does not answer") : Status();
    }

    async::Task<Status> change(Callback<void()> effect) {
        const Status arrived = co_await travel();
        if (!arrived.ok()) {
            store_.world_.after(some_ms(3'000), std::move(effect));
            co_return arrived;
        }
        effect();
        co_return co_await travel();
    }

    FarStore& store_;
    env::Clock& clock_;
};

class FarStore::Door final : public backup::StoreProvider {
public:
    using Opened = async::Task<Result<std::unique_ptr<backup::ObjectStore>>>;

    Door(FarStore& store, sim::Host& host) : store_(store), host_(host) {}

    Opened open_store(std::string /*url*/, backup::Opening /*opening*/) override {
        co_return std::unique_ptr<backup::ObjectStore>(
            std::make_unique<Link>(store_, host_.env().clock));
    }
    Opened open_file(std::string name, backup::Opening /*opening*/) override {
        co_return Status(Code::kNotFound, "no file " + name);
    }
    async::Task<Result<Bytes>> wrap(std::string locator, crypto::SecretKey key) override {
        co_return locator + "=" + Bytes(key.view());
    }
    async::Task<Result<Bytes>> unwrap(std::string locator, Bytes wrapped) override {
        if (!wrapped.starts_with(locator + "=")) {
            co_return Status(Code::kUnauthenticated, "another key has wrapped it");
        }
        co_return wrapped.substr(locator.size() + 1);
    }

private:
    FarStore& store_;
    sim::Host& host_;
};

void FarStore::serve(Fleet& fleet) {
    for (const std::unique_ptr<Member>& member : fleet.members()) {
        doors_.push_back(std::make_unique<Door>(*this, *member->host));
        member->config.store_provider = doors_.back().get();
    }
}

}  // namespace kvstore::simulation::internal::backups
