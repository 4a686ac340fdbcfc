#include "replication/host/child_shards.h"

#include <functional>
#include <utility>

#include "replication/host/status_tasks.h"
#include "replication/planted_bugs.h"
#include "replication/shard_folder.h"

namespace kvstore::replication::child_shards {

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
                                 const env::Worker* worker,
                                 const std::vector<Row>* rows) {
    for (const Row& row : *rows) {
        KVSTORE_CO_TRY_OK(measurer->add(row));
    }
    co_return worker->is_stopping() ? stopping_status() : Status();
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

// The caller must enter the gate of the result at once.
Result<RaftGroup*> find_readable(const env::Worker& worker, StateOwner& owner, ShardId shard) {
    ShardDescription description;
    RaftGroup* const group = owner.find_replica(shard, &description);
    if (group == nullptr) {
        return Status(Code::kNotFound, "no shard " + std::to_string(shard.value()));
    }
    if (group->is_quarantined()) {
        return Status(Code::kCorruption, std::string(group->health().message()));
    }
    if (worker.is_stopping() || group->gate().is_closing()) {
        return replica_closing();
    }
    return group;
}

async::Task<Status> copy_to_child(
    env::Env* env, StateOwner* owner, RaftGroup* parent, ChildSeed* seed, Index first_index) {
    // A child must not outlive its parent's close in a crash.
    KVSTORE_CO_TRY_OK(co_await parent->persist());
    const std::string folder = shard_incoming_folder(seed->child.id);
    KVSTORE_CO_TRY(const auto child, co_await owner->open_engine(seed->child, folder));
    const storage::FirstState first = seed->state.first_state(first_index);
    const auto take = std::bind_front(copy_rows, child.get(), &first.bounds, first.applied);
    Status copied = co_await read_rows(env, parent, storage::Table::kLookup, take);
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

}  // namespace

async::Task<Status> measure_shard(const env::Worker* worker,
                                  StateOwner* owner,
                                  ShardId shard,
                                  mvcc::Measurement* measured) {
    KVSTORE_CO_TRY(RaftGroup* const group, find_readable(*worker, *owner, shard));
    const async::GateGuard inside(group->gate());
    mvcc::Measurer measurer;
    const auto take = std::bind_front(measure_rows, &measurer, worker);
    KVSTORE_CO_TRY_OK(co_await read_rows(&worker->env(), group, storage::Table::kCurrent, take));
    *measured = std::move(measurer).finish();
    co_return Status();
}

async::Task<Status> sample_reads(const env::Worker* worker,
                                 StateOwner* owner,
                                 ShardId shard,
                                 std::uint64_t interval,
                                 std::vector<Bytes>* keys) {
    constexpr Duration kSamplePause = std::chrono::milliseconds(50);
    KVSTORE_CO_TRY(RaftGroup* const group, find_readable(*worker, *owner, shard));
    const async::GateGuard inside(group->gate());
    const MonotonicTime end = worker->env().clock.now() + std::chrono::seconds(1);
    group->shard().reads().begin(interval);
    while (worker->env().clock.now() < end && !worker->is_stopping() &&
           !group->gate().is_closing()) {
        co_await worker->env().clock.sleep(kSamplePause);
    }
    *keys = group->shard().reads().end();
    co_return worker->env().clock.now() < end ? replica_closing() : Status();
}

async::Task<Status> seed_child(const env::Worker* worker,
                               StateOwner* owner,
                               ShardId parent,
                               ChildSeed* seed,
                               Index first_index) {
    KVSTORE_CO_TRY(RaftGroup* const group, find_readable(*worker, *owner, parent));
    const async::GateGuard inside(group->gate());
    if (!group->shard().state().is_superseded) {
        co_return Status(Code::kLocked, "the parent has not applied its close here yet");
    }
    KVSTORE_CO_TRY_OK(seed->state.add_parent(group->shard()));
    const std::string folder = shard_incoming_folder(seed->child.id);
    if (seed->added_count++ == 0) {
        KVSTORE_CO_TRY_OK(co_await worker->env().disk.remove(folder));
        KVSTORE_CO_TRY_OK(co_await worker->env().disk.create_directories(folder));
    }
    // The files of two parents cannot be joined.
    if (seed->parent_count > 1) {
        co_return co_await copy_to_child(&worker->env(), owner, group, seed, first_index);
    }
    if (!planted_bug(bugs::kSplitLinksWithoutFlush)) {
        KVSTORE_CO_TRY_OK(co_await group->persist());
    }
    const storage::FirstState first = seed->state.first_state(first_index);
    co_return co_await group->engine().link_into(folder, seed->child.id, &first);
}

}  // namespace kvstore::replication::child_shards
