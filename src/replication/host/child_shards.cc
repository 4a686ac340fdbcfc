// What a host does for splits and merges: it measures a shard, and makes the first state of a child.
#include <utility>

#include "replication/host/replica_set.h"
#include "replication/planted_bugs.h"
#include "replication/shard_folder.h"

namespace kvstore::replication {

namespace {

using Row = storage::SnapshotSource::Row;

constexpr std::size_t kRowBytesPerTurn = 256U << 10U;

Status replica_closing() {
    return {Code::kUnavailable, "the replica is closing or receiving a snapshot"};
}

// Gives the rows of one moment up to the table `last` to `take`, which returns a task.
// Requires: the caller is inside the group's gate.
template <typename Take>
async::Task<Status> read_rows(env::Env* env, RaftGroup* group, storage::Table last, Take take) {
    KVSTORE_CO_TRY(const auto source, co_await group->snapshot_source_when_ready());
    for (;;) {
        KVSTORE_CO_TRY(const std::vector<Row> rows, co_await source->next(kRowBytesPerTurn));
        KVSTORE_CO_TRY_OK(co_await take(&rows));
        if (rows.empty() || rows.back().table > last) {
            co_return Status();
        }
        co_await async::next_turn(env->scheduler);
        if (group->gate().is_closing()) {
            co_return replica_closing();
        }
    }
}

async::Task<Status> measure_rows(mvcc::Measurer* measurer,
                                 const bool* is_stopping,
                                 const std::vector<Row>* rows) {
    for (const Row& row : *rows) {
        KVSTORE_CO_TRY_OK(measurer->add(row));
    }
    co_return *is_stopping ? stopping_status() : Status();
}

async::Task<Status> copy_rows(storage::Engine* child,
                              const storage::RowBounds* bounds,
                              Index applied,
                              const std::vector<Row>* rows) {
    for (const Row& row : *rows) {
        if (bounds->has_row(row.table, row.key, row.value)) {
            child->put(row.table, row.key, row.value);
        }
    }
    return child->commit_when_ready(applied);
}

}  // namespace

Result<RaftGroup*> ReplicaSet::find_readable(ShardId shard) {
    RaftGroup* const group = find_raft_group(shard);
    if (group == nullptr) {
        return Status(Code::kNotFound, "no shard " + std::to_string(shard.value()));
    }
    if (group->is_quarantined()) {
        return Status(Code::kCorruption, std::string(group->health().message()));
    }
    if (is_stopping_ || group->gate().is_closing()) {
        return replica_closing();
    }
    return group;
}

async::Task<Status> ReplicaSet::measure_shard(ShardId shard, mvcc::Measurement* measured) {
    KVSTORE_CO_TRY(RaftGroup* const group, find_readable(shard));
    const async::GateGuard inside(group->gate());
    mvcc::Measurer measurer;
    const auto take = std::bind_front(measure_rows, &measurer, &is_stopping_);
    KVSTORE_CO_TRY_OK(co_await read_rows(&env_, group, storage::Table::kCurrent, take));
    *measured = std::move(measurer).finish();
    co_return Status();
}

async::Task<Status> ReplicaSet::sample_reads(ShardId shard,
                                             std::uint64_t interval,
                                             std::vector<Bytes>* keys) {
    constexpr Duration kSamplePause = std::chrono::milliseconds(50);
    KVSTORE_CO_TRY(RaftGroup* const group, find_readable(shard));
    const async::GateGuard inside(group->gate());
    const MonotonicTime end = env_.clock.now() + std::chrono::seconds(1);
    group->shard().reads().begin(interval);
    while (env_.clock.now() < end && !is_stopping_ && !group->gate().is_closing()) {
        co_await env_.clock.sleep(kSamplePause);
    }
    *keys = group->shard().reads().end();
    co_return env_.clock.now() < end ? replica_closing() : Status();
}

async::Task<Status> ReplicaSet::seed_child(ShardId parent, ChildSeed* seed) {
    KVSTORE_CO_TRY(RaftGroup* const group, find_readable(parent));
    const async::GateGuard inside(group->gate());
    if (!group->shard().state().is_superseded) {
        co_return Status(Code::kLocked, "the parent has not applied its close here yet");
    }
    KVSTORE_CO_TRY_OK(seed->state.add_parent(group->shard()));
    const std::string folder = shard_incoming_folder(seed->child.id);
    if (seed->added_count++ == 0) {
        KVSTORE_CO_TRY_OK(co_await env_.disk.remove(folder));
        KVSTORE_CO_TRY_OK(co_await env_.disk.create_directories(folder));
    }
    // The files of two parents cannot be joined.
    if (seed->parent_count > 1) {
        co_return co_await copy_to_child(group, seed);
    }
    if (!planted_bug(bugs::kSplitLinksWithoutFlush)) {
        KVSTORE_CO_TRY_OK(co_await group->persist());
    }
    const storage::FirstState first = seed->state.first_state(options_.first_index);
    co_return co_await group->engine().link_into(folder, seed->child.id, &first);
}

async::Task<Status> ReplicaSet::copy_to_child(RaftGroup* parent, ChildSeed* seed) {
    // A child must not outlive its parent's close in a crash.
    KVSTORE_CO_TRY_OK(co_await parent->persist());
    const std::string folder = shard_incoming_folder(seed->child.id);
    KVSTORE_CO_TRY(const auto child, co_await open_engine(seed->child, folder));
    const storage::FirstState first = seed->state.first_state(options_.first_index);
    const auto take = std::bind_front(copy_rows, child.get(), &first.bounds, first.applied);
    Status copied = co_await read_rows(&env_, parent, storage::Table::kLookup, take);
    if (copied.ok() && seed->added_count == seed->parent_count) {
        for (const auto& [key, value] : first.meta) {
            child->put(storage::Table::kMeta, key, value);
        }
        copied = co_await child->commit_when_ready(first.applied);
    }
    if (copied.ok()) {
        copied = co_await child->persist();
    }
    const Status closed = co_await child->close();
    co_return copied.ok() ? closed : copied;
}

// The other founders make their replicas at about the same time, and drop messages until then.
async::Task<void> ReplicaSet::campaign_until_led(ShardId shard) {
    constexpr Duration kCampaignPause = std::chrono::milliseconds(5);
    const MonotonicTime end =
        env_.clock.now() + (options_.timing.tick * options_.timing.election_ticks);
    while (!is_stopping_ && env_.clock.now() < end) {
        RaftGroup* const group = find_raft_group(shard);
        if (group == nullptr || group->leader() != NodeId()) {
            break;
        }
        group->campaign();
        co_await env_.clock.sleep(kCampaignPause);
    }
}

}  // namespace kvstore::replication
