// The requests of operators, which any node writes into a shard's record and then waits for.
#include <utility>

#include "kv/catalog/resharder.h"
#include "kv/shard/key_requests.h"

namespace kvstore::kv {

namespace {

using cluster::Resharding;
using cluster::ReshardRequest;

constexpr Duration kRequestPause = std::chrono::milliseconds(10);

Status check_request(const Keyspace& keyspace, ByteView key, const Limits& limits) {
    KVSTORE_TRY_OK(keyspace.check_not_dropped());
    if (!keyspace.info().options.can_split()) {
        return {Code::kInvalidArgument,
                "keyspace '" + keyspace.info().name +
                    "' cannot split; that needs strong replication and the engine lsm, without "
                    "cache mode"};
    }
    if (!keyspace.info().options.splits) {
        return {Code::kInvalidArgument,
                "keyspace '" + keyspace.info().name +
                    "' does not split; run `kvstore keyspace change " + keyspace.info().name +
                    " --split auto` first"};
    }
    if (key.empty() || key.size() > limits.key_bytes_max) {
        return {Code::kInvalidArgument,
                "the key must have 1 to " + std::to_string(limits.key_bytes_max) + " bytes"};
    }
    if (mvcc::is_page_key(key)) {
        return {Code::kInvalidArgument,
                "the key begins with the reserved prefix of collections; choose another"};
    }
    return {};
}

bool has_bound(const Keyspace& keyspace, ByteView key) {
    return keyspace.shard_of(key)->range_start() == key;
}

}  // namespace

async::Task<Status> Resharder::pause_until(KeyspaceHandle keyspace, async::Deadline deadline) {
    co_await core_.env().clock.sleep(kRequestPause);
    const MonotonicTime now = core_.env().clock.now();
    if (worker_.is_stopping() || core_.is_refusing() || waits_end_.has_passed(now)) {
        co_return stopping_status().with_unknown_effect();
    }
    if (deadline.has_passed(now)) {
        co_return Status(
            Code::kDeadlineExceeded,
            Effect::kUnknown,
            "it is not finished yet, and goes on in the background; see `kvstore shard list`");
    }
    co_return keyspace->check_not_dropped();
}

async::Task<Status> Resharder::split_at(KeyspaceHandle keyspace,
                                        Bytes key,
                                        async::Deadline deadline) {
    return request(std::move(keyspace), ReshardRequest::kSplit, std::move(key), deadline);
}

async::Task<Status> Resharder::merge_at(KeyspaceHandle keyspace,
                                        Bytes key,
                                        async::Deadline deadline) {
    return request(std::move(keyspace), ReshardRequest::kMerge, std::move(key), deadline);
}

async::Task<Status> Resharder::request(KeyspaceHandle keyspace,
                                       ReshardRequest kind,
                                       Bytes key,
                                       async::Deadline deadline) {
    const Inside inside(worker_.gate());
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(co_await store_.refresh(deadline));
    KVSTORE_CO_TRY_OK(check_request(*keyspace, key, core_.limits()));
    const bool is_split = kind == ReshardRequest::kSplit;
    if (has_bound(*keyspace, key) == is_split) {
        co_return is_split
            ? Status(Code::kAlreadyExists, "a shard already begins at this key")
            : Status(
                  Code::kInvalidArgument,
                  "no shard begins at this key; `kvstore shard list` shows the first key of each");
    }
    // Another split may replace the shard first. Its child is then asked.
    for (ShardId asked; has_bound(*keyspace, key) != is_split;) {
        KVSTORE_CO_TRY_OK(check_request(*keyspace, key, core_.limits()));
        const ShardHandle shard = keyspace->shard_of(key);
        const Resharding& now = shard->resharding();
        if (now.request == ReshardRequest::kNone && asked == shard->id() && !now.refusal.empty()) {
            co_return Status(Code::kUnavailable,
                             std::string(is_split ? "the shard was not split: "
                                                  : "the shards were not merged: ") +
                                 now.refusal);
        }
        if (now.request == ReshardRequest::kNone && !shard->is_closing()) {
            asked = shard->id();
            const Status written = co_await ask_leader(asked, kind, key);
            KVSTORE_CO_TRY_OK(written.code() == Code::kNotFound ? Status() : written);
        }
        KVSTORE_CO_TRY_OK(co_await pause_until(keyspace, deadline));
    }
    co_await core_.wait_for_workers();
    // A read waits until the new shard serves.
    const CallContext context{.deadline = deadline};
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    static_cast<void>(co_await reader_.read(context, keyspace->shard_of(key), CountKeys()));
    co_return Status();
}

async::Task<Status> Resharder::retire_parents(KeyspaceHandle keyspace, async::Deadline deadline) {
    const Inside inside(worker_.gate());
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(co_await store_.refresh(deadline));
    // A shard that is closing has the same history as a closed one.
    while (keyspace->has_closing_shard()) {
        KVSTORE_CO_TRY_OK(co_await pause_until(keyspace, deadline));
    }
    const std::vector<ShardHandle> parents = keyspace->closed_shards();
    for (const ShardHandle& parent : parents) {
        Callback<bool(Resharding&)> ask = [](Resharding& resharding) {
            resharding.request = ReshardRequest::kRetire;
            return true;
        };
        const Status written = co_await steps_.change_record(parent->id(), std::move(ask));
        KVSTORE_CO_TRY_OK(written.code() == Code::kNotFound ? Status() : written);
    }
    while (!std::ranges::all_of(parents, &KeyspaceShard::is_gone)) {
        KVSTORE_CO_TRY_OK(co_await pause_until(keyspace, deadline));
    }
    co_return Status();
}

async::Task<Status> Resharder::wait_for_layout(KeyspaceHandle keyspace, std::uint64_t layout) {
    const async::Deadline deadline = store_.deadline_after();
    KVSTORE_CO_TRY_OK(co_await store_.refresh());
    while (keyspace->has_closing_shard()) {
        KVSTORE_CO_TRY_OK(co_await pause_until(keyspace, deadline));
    }
    co_return keyspace->layout() == layout
        ? Status()
        : Status(Code::kConflict, "a shard of the keyspace was split or merged meanwhile");
}

async::Task<Status> Resharder::remove_unlisted_replicas() {
    const Inside inside(worker_.gate());
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(co_await store_.refresh());
    KVSTORE_CO_TRY_OK(co_await notices_.follow());
    co_return reconciler_.has_unlisted()
        ? Status(Code::kUnavailable,
                 "the replica of a removed shard is still on this node; try again")
        : Status();
}

}  // namespace kvstore::kv
