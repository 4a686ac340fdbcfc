#include "kv/guests.h"

#include <map>
#include <utility>

#include "kv/guest.h"

namespace kvstore::kv {
namespace {

async::Task<void> stop_guest(Guest* guest) {
    if (guest != nullptr) {
        co_await guest->stop();
    }
}

}  // namespace

Guests::Guests(Kv& home, Bounds bounds)
    : home_(home),
      links_(home.env(), bounds.call_bytes_max),
      room_(bounds.reply_bytes_max),
      server_(links_.of(env::kHomeCore), home.env().cores.count(), room_),
      guests_(home.env().cores.count()) {
    for (std::uint32_t number = 1; number < guests_.size(); ++number) {
        const env::CoreId core(number);
        guests_[number] = std::make_unique<Guest>(
            home.env().cores.env_of(core), home, links_.of(core), clock_, room_);
    }
    home.host().clock().publish_to(&clock_);
    home.guests_ = this;
    follow();
}

Guests::~Guests() {
    KVSTORE_ASSERT(home_.guests_ == nullptr);
}

Kv& Guests::of(env::CoreId core) const {
    return core == env::kHomeCore ? home_ : guests_[core.value()]->kv();
}

void Guests::follow() {
    std::vector<KeyspaceHandle> keyspaces;
    std::map<ShardId, replication::Group*> groups;
    for (const KeyspaceInfo& info : home_.keyspaces()) {
        for (const ShardHandle& shard :
             keyspaces.emplace_back(home_.find_keyspace(info.name))->shards()) {
            groups.emplace(shard->id(), &shard->group());
        }
    }
    server_.serve(groups);

    auto catalog = std::make_shared<ShownCatalog>();
    catalog->view = home_.view();
    catalog->exclusion = home_.exclusion_;
    for (const KeyspaceHandle& keyspace : keyspaces) {
        ShownCatalog::Entry& entry = catalog->keyspaces.emplace_back();
        entry.info = keyspace->info();
        for (const ShardHandle& shard : keyspace->shards()) {
            entry.shards.push_back({.id = shard->id(),
                                    .range_start = shard->range_start(),
                                    .range_end = shard->range_end(),
                                    .window = server_.window_of(shard->id())});
        }
    }
    for (std::uint32_t core = 1; core < guests_.size(); ++core) {
        home_.env().cores.post(env::CoreId(core),
                               [guest = guests_[core].get(), catalog] { guest->show(*catalog); });
    }
}

async::Task<void> Guests::wait_until_followed() {
    return env::wait_for_all_cores(&home_.env());
}

async::Task<void> Guests::stop() {
    const auto stop_there = [this](env::Env* env) {
        return stop_guest(guests_[env->cores.self().value()].get());
    };
    co_await env::run_on_all_cores(&home_.env(), stop_there);
    home_.guests_ = nullptr;
    home_.host().clock().publish_to(/*shared=*/nullptr);
    server_.stop();
}

async::Task<void> Guests::close() {
    co_await links_.stop();
    const auto end_there = [this](env::CoreId core) {
        guests_[core.value()].reset();
    };
    co_await env::call_on_all_cores(&home_.env(), end_there);
}

}  // namespace kvstore::kv
