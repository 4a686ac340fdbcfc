#include "kv/guest.h"

#include "kv/catalog.h"

namespace kvstore::kv {
namespace {

// A handle stays on its core.
async::Task<Status> status_of(async::Task<Result<KeyspaceHandle>> task) {
    const Result<KeyspaceHandle> found = co_await std::move(task);
    co_return found.status();
}

async::Task<Result<KeyspaceHandle>> find_newest_there(Kv* home,
                                                      std::string name,
                                                      async::Deadline deadline) {
    CallContext context;
    context.deadline = deadline;
    co_return co_await home->find_newest_keyspace(std::move(context), std::move(name));
}

}  // namespace

Guest::Guest(env::Env& env,
             Kv& home,
             env::CoreLink& link,
             const replication::SharedClock& clock,
             replication::ReplyRoom& room)
    : caller_(env, link, clock, room), kv_(Kv::OpenKey(), env, home, *this) {}

// ---- the catalogue ----

void Guest::show(const ShownCatalog& catalog) {
    auto before = std::exchange(keyspaces_, {});
    for (const ShownCatalog::Entry& entry : catalog.keyspaces) {
        const auto known = before.find(entry.info.name);
        const bool stays = known != before.end() && known->second->info().shard == entry.info.shard;
        KeyspaceHandle keyspace = stays ? std::move(before.extract(known).mapped())
                                        : std::make_shared<Keyspace>(entry.info);
        std::vector<Keyspace::Part> parts;
        for (const ShownCatalog::Shard& shard : entry.shards) {
            auto& group = groups_[shard.id];
            if (group == nullptr) {
                group =
                    std::make_unique<replication::ForeignGroup>(caller_, shard.id, shard.window);
            }
            parts.push_back({.id = shard.id,
                             .range_start = shard.range_start,
                             .range_end = shard.range_end,
                             .group = group.get()});
        }
        forget(keyspace->update(entry.info, std::move(parts)));
        keyspaces_.emplace(entry.info.name, std::move(keyspace));
    }
    for (const auto& [name, keyspace] : before) {
        forget(keyspace->drop());
    }
    view_ = catalog.view;
    kv_.default_ = find("default");
    kv_.exclusion_ = catalog.exclusion;
}

void Guest::forget(const std::vector<ShardId>& shards) {
    for (const ShardId shard : shards) {
        groups_.erase(shard);
    }
}

KeyspaceHandle Guest::find(std::string_view name) const {
    const auto found = keyspaces_.find(name);
    return found != keyspaces_.end() ? found->second : nullptr;
}

std::vector<KeyspaceInfo> Guest::list() const {
    std::vector<KeyspaceInfo> all;
    all.reserve(keyspaces_.size());
    for (const auto& [name, keyspace] : keyspaces_) {
        all.push_back(keyspace->info());
    }
    return all;
}

// ---- the home core ----

async::Task<Result<KeyspaceHandle>> Guest::find_through(async::Task<Result<KeyspaceHandle>> task,
                                                        std::string name) {
    KVSTORE_CO_TRY_OK(co_await at_home(status_of(std::move(task))));
    KeyspaceHandle found = find(name);
    if (found == nullptr) {
        co_return dropped_status(name);
    }
    co_return found;
}

async::Task<Result<KeyspaceHandle>> Guest::find_newest(std::string name, async::Deadline deadline) {
    auto task = find_newest_there(&kv_.home(), name, deadline);
    return find_through(std::move(task), std::move(name));
}

async::Task<Result<KeyspaceHandle>> Guest::ensure(std::string name) {
    auto task = kv_.home().ensure_keyspace(CallContext(), name);
    return find_through(std::move(task), std::move(name));
}

KeyspaceHandle Guest::find_same(Kv& home, KeyspaceInfo info) {
    KeyspaceHandle found = home.find_keyspace(info.name);
    const bool is_same = found != nullptr && found->info().shard == info.shard;
    return is_same ? found : std::make_shared<Keyspace>(std::move(info));
}

async::Task<Result<Holders>> Guest::count_holders(ShardId shard, HoldersQuestion question) {
    return at_home(count_there(&kv_.home(), shard, question));
}

async::Task<Result<Holders>> Guest::count_there(Kv* home, ShardId shard, HoldersQuestion question) {
    ShardHandle handle = home->catalog_->find_shard(shard);
    if (handle == nullptr) {
        co_return replication::closed_status();
    }
    co_return co_await home->count_holders(std::move(handle), question);
}

}  // namespace kvstore::kv
