#include "kv/context/keyspaces.h"

#include <algorithm>
#include <utility>

#include "env/on_core.h"
#include "env/retry.h"
#include "kv/context/core_context.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::kv {
namespace {

// A handle stays on its core.
async::Task<Status> status_of(async::Task<Result<KeyspaceHandle>> task) {
    const Result<KeyspaceHandle> found = co_await std::move(task);
    co_return found.status();
}

}  // namespace

KeyspaceHandle Keyspaces::find(std::string_view name) const {
    const auto found = keyspaces_.find(name);
    return found != keyspaces_.end() ? found->second : nullptr;
}

ShardHandle Keyspaces::find_shard(ShardId id) const {
    const auto found = shards_.find(id);
    return found != shards_.end() ? found->second : nullptr;
}

std::vector<KeyspaceInfo> Keyspaces::list() const {
    std::vector<KeyspaceInfo> all;
    all.reserve(keyspaces_.size());
    for (const auto& [name, keyspace] : keyspaces_) {
        all.push_back(keyspace->info());
    }
    return all;
}

Keyspace& Keyspaces::add(const KeyspaceInfo& info) {
    KeyspaceHandle& known = keyspaces_[info.name];
    if (known == nullptr) {
        known = std::make_shared<Keyspace>(info);
        default_ = find("default");
    }
    KVSTORE_ASSERT(known->info().shard == info.shard);
    return *known;
}

std::vector<ShardId> Keyspaces::update(Keyspace& keyspace,
                                       KeyspaceInfo info,
                                       std::vector<Keyspace::Part> parts,
                                       ShardId next_id) {
    const std::uint64_t before = keyspace.route_change_count();
    std::vector<ShardId> gone = keyspace.update(std::move(info), std::move(parts), next_id);
    route_change_count_ += keyspace.route_change_count() - before;
    return gone;
}

KeyspaceHandle Keyspaces::remove(std::string_view name) {
    const auto found = keyspaces_.find(name);
    KVSTORE_ASSERT(found != keyspaces_.end());
    KeyspaceHandle removed = std::move(found->second);
    keyspaces_.erase(found);
    default_ = find("default");
    return removed;
}

void Keyspaces::add_shards(const Keyspace& keyspace) {
    for (const ShardHandle& shard : keyspace.all_shards()) {
        shards_.insert_or_assign(shard->id(), shard);
    }
}

// ---- the newest records ----

// The main core posts its catalogue before it replies, so this core knows what `task` saw.
async::Task<Result<KeyspaceHandle>> Keyspaces::find_through(
    async::Task<Result<KeyspaceHandle>> task, std::string name) {
    if (core_.is_home()) {
        co_return co_await std::move(task);
    }
    KVSTORE_CO_TRY_OK(
        co_await env::on_core(&core_.env(), env::kHomeCore, status_of(std::move(task))));
    KeyspaceHandle found = find(name);
    if (found == nullptr) {
        co_return dropped_status(name);
    }
    co_return found;
}

async::Task<Result<KeyspaceHandle>> Keyspaces::find_newest(const CallContext& context,
                                                           std::string name) {
    auto task = source_->find_newest(name, context.deadline);
    return find_through(std::move(task), std::move(name));
}

async::Task<Status> Keyspaces::refresh(async::Deadline deadline) {
    return env::on_core(&core_.env(), env::kHomeCore, source_->refresh(deadline));
}

async::Task<Result<KeyspaceHandle>> Keyspaces::ensure(std::string name) {
    if (KeyspaceHandle found = find(name)) {
        co_return found;
    }
    co_return co_await find_through(source_->ensure(name), name);
}

// ---- keyspaces that were replaced ----

async::Task<Status> Keyspaces::renew(const CallContext* context,
                                     KeyspaceHandle* keyspace,
                                     Status why) {
    if (why.code() == Code::kMoved) {
        why = co_await wait_for_move(context, *keyspace, std::move(why));
        if (why.ok()) {
            co_return why;
        }
    }
    const ShardId shard = (*keyspace)->info().shard;
    const bool is_gone = why.code() == Code::kNotFound && why.effect() == Effect::kNone;
    if (!is_gone || shard == kSystemShard) {
        co_return why;
    }
    const std::string name = (*keyspace)->info().name;
    const std::vector<ShardHandle> known = (*keyspace)->shards();
    auto newest = co_await find_newest(*context, name);
    if (newest.ok() && (*newest)->info().shard == shard) {
        KVSTORE_CO_TRY_OK(co_await wait_for_successor(*newest, context->deadline));
        newest = co_await find_newest(*context, name);
    }
    if (newest.ok() && (*newest)->info().shard != shard) {
        *keyspace = *newest;
        co_return Status();
    }
    // A node that was away learns of a split only when the parent is removed already. That may have
    // happened during the call, whose shard is then not among the known ones. So it gets one retry.
    const auto was_parent = [&newest](const ShardHandle& one) {
        return (*newest)->was_parent(one->id());
    };
    if (newest.ok() && (*newest)->may_have_split() &&
        (!std::exchange(context->has_newest_shards, true) ||
         std::ranges::any_of(known, was_parent))) {
        co_return co_await wait_for_move(context, *newest, mvcc::moved_status());
    }
    const bool is_sure = newest.ok() || newest.status().code() == Code::kNotFound;
    co_return is_sure ? dropped_status(name) : newest.status();
}

// The node that publishes new shards tells all others, so nothing needs to be fetched here.
async::Task<Status> Keyspaces::wait_for_move(const CallContext* context,
                                             KeyspaceHandle keyspace,
                                             Status why) {
    constexpr Duration kMoveTimeout = std::chrono::seconds(5);
    constexpr Duration kLookPause = std::chrono::milliseconds(2);
    constexpr int kLooksMax = 10;
    if (why.code() != Code::kMoved || why.effect() != Effect::kNone) {
        co_return why;
    }
    env::Clock& clock = core_.env().clock;
    if (context->moved_since == MonotonicTime()) {
        context->moved_since = clock.now();
    }
    const std::uint64_t layout = keyspace->layout();
    int looks = 0;
    do {
        co_await clock.sleep(kLookPause);
    } while (++looks < kLooksMax && keyspace->layout() == layout && keyspace->has_closing_shard());
    KVSTORE_CO_TRY_OK(core_.enter().status());
    KVSTORE_CO_TRY_OK(core_.check_deadline(context->deadline));
    if (clock.now() - context->moved_since > kMoveTimeout) {
        co_return Status(Code::kUnavailable,
                         "the shard is being split or merged, and its successors are not ready; "
                         "nothing was done, try again");
    }
    co_return keyspace->check_not_dropped();
}

async::Task<Status> Keyspaces::wait_for_successor(KeyspaceHandle closed, async::Deadline deadline) {
    constexpr Duration kPause = std::chrono::milliseconds(20);
    deadline.at = std::min(deadline.at, core_.deadline_after(std::chrono::seconds(3)).at);
    env::Retry retry(core_.env(),
                     {.pause_first = kPause, .pause_max = kPause, .deadline = deadline});
    // Only a cluster that has ever had a backup job asks for the newest records.
    while (!core_.view()->rows.with_prefix("backup/").empty()) {
        KVSTORE_CO_TRY_OK(co_await refresh(deadline));
        if (closed->is_dropped() || !is_shelved(*core_.view(), closed->info().shard)) {
            break;
        }
        if (is_aside(closed->info().name)) {
            co_return Status(Code::kUnavailable,
                             "a replaced keyspace is unavailable until every member has applied "
                             "the restore; start or remove the nodes that are down");
        }
        const bool tries_again = co_await retry.wait_if(/*is_temporary=*/true);
        if (!tries_again) {
            co_return Status(Code::kUnavailable, "a restore is replacing the keyspace; try again");
        }
    }
    co_return Status();
}

async::Task<Result<KeyspaceHandle>> Keyspaces::begin(const CallContext* context,
                                                     KeyspaceHandle keyspace,
                                                     Capability needed) {
    KVSTORE_CO_TRY_OK(core_.enter().status());
    KVSTORE_CO_TRY_OK(core_.check_level());
    KVSTORE_CO_TRY_OK(core_.check_deadline(context->deadline));
    if (keyspace->is_dropped()) {
        KVSTORE_CO_TRY_OK(co_await renew(context, &keyspace, keyspace->check_not_dropped()));
    }
    KVSTORE_CO_TRY_OK(keyspace->require(needed, "a watch, a lease or a snapshot"));
    co_return keyspace;
}

}  // namespace kvstore::kv
