#include "replication/host/compactor.h"

#include <chrono>
#include <string>

#include "base/assert.h"
#include "base/reason.h"
#include "replication/host/replica_set.h"
#include "replication/host/status_tasks.h"
#include "storage/history/change_log.h"

namespace kvstore::replication {
namespace {

constexpr Duration kScrubPause = std::chrono::milliseconds(20);
constexpr Duration kScrubTimeout = std::chrono::seconds(30);
// A watch that is no further behind than this goes on.
constexpr Duration kWatchGrace = std::chrono::seconds(1);
// For feeds and backups to read the changes that were made since the erasure.
constexpr Duration kReadersTimeout = std::chrono::seconds(15);

// Whether feeds and backups have read the shard's history up to `revision`.
bool is_read_up_to(ShardPolicy* policy,
                   ShardId shard,
                   const storage::ChangeLog& log,
                   Revision revision) {
    // The limit of a compaction is one below what they have read.
    return policy == nullptr || revision <= log.floor() ||
           policy->compaction_limit(shard, log.size_bytes(), revision).next() >= revision;
}

}  // namespace

async::Task<Status> Compactor::compact_all() {
    const async::GateGuard guard(calls_);
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_await compacting_.acquire();
    Status compacted = stopping_status();
    if (may_compact_) {
        compacted = co_await compact_every();
    }
    compacting_.release();
    co_return compacted;
}

void Compactor::cancel() {
    may_compact_ = false;
    replicas_.slices().cancel_compactions();
    for (const auto& [id, replica] : replicas_.replicas()) {
        replica.group->engine().cancel_compaction();
    }
}

async::Task<Status> Compactor::compact_every() {
    KVSTORE_ASSERT(compacting_.available() == 0);
    KVSTORE_CO_TRY_OK(co_await replicas_.persist_all());
    Status first = co_await replicas_.slices().compact_all();
    for (const ShardId id : replicas_.shard_ids()) {
        if (!may_compact_) {
            co_return stopping_status();
        }
        RaftGroup* const group = replicas_.find_raft_group(id);
        if (group == nullptr || group->gate().is_closing()) {
            continue;
        }
        // Outside the group's gate, which would hold up a drop or a newer state. An engine that
        // closes cancels its compaction and waits for it.
        const Status compacted = co_await group->engine().compact();
        if (compacted.code() == Code::kDiskFull) {
            co_return compacted;  // each further try could hold a thread until there is room
        }
        // A replica that is dropped or replaced meanwhile has nothing left to compact.
        const bool has_closed = may_compact_ && compacted.code() == Code::kUnavailable;
        if (!compacted.ok() && !has_closed && first.ok()) {
            first = compacted;
        }
    }
    co_return first;
}

async::Task<Status> Compactor::scrub_shard(ShardId shard, Revision compacted, LateReaders late) {
    const async::GateGuard guard(calls_);
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_await compacting_.acquire();
    const Status scrubbed = co_await scrub_replica(shard, compacted, late);
    compacting_.release();
    co_return scrubbed.ok() ? scrubbed
                            : scrubbed.with_context("shard " + std::to_string(shard.value()));
}

async::Task<Status> Compactor::scrub_replica(ShardId shard, Revision compacted, LateReaders late) {
    if (replicas_.is_fenced(shard)) {
        co_return Status(Code::kUnavailable, "a damaged replica has not been replaced yet");
    }
    if (!replicas_.replicas().contains(shard)) {
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(co_await wait_until_forgotten(shard, compacted));
    if (compacted != Revision()) {  // else it keeps its history
        KVSTORE_CO_TRY_OK(co_await drop_history_files(shard, late));
    }
    KVSTORE_CO_TRY_OK(co_await replicas_.persist_shard(shard));
    KVSTORE_CO_TRY(RaftGroup* const group, find_scrubbed(shard));
    co_return co_await group->engine().scrub();  // outside its gate, as in compact_every()
}

// Good until the next suspension.
Result<RaftGroup*> Compactor::find_scrubbed(ShardId shard) {
    if (!may_compact_) {
        return stopping_status();
    }
    RaftGroup* const group = replicas_.find_raft_group(shard);
    if (group == nullptr || group->gate().is_closing()) {
        return Status(Code::kUnavailable, "the replica is being replaced or moved");
    }
    KVSTORE_TRY_OK(group->health());
    return group;
}

async::Task<Status> Compactor::wait_until_forgotten(ShardId shard, Revision compacted) {
    const MonotonicTime end = env_.clock.now() + kScrubTimeout;
    std::optional<Index> reached;
    for (;;) {
        KVSTORE_CO_TRY(RaftGroup* const group, find_scrubbed(shard));
        const mvcc::Shard& state = group->shard();
        if (!reached && state.state().compacted_revision >= compacted) {
            reached = state.applied_index();
        }
        const char* const lack = !reached                ? "the replica is behind its leader"
                                 : state.has_sweep_due() ? "deleted keys are still being swept"
                                 : group->keeps_entry_files(*reached)
                                     ? "log entries are kept for a replica that is behind"
                                     : nullptr;
        if (lack == nullptr) {
            co_return Status();
        }
        if (env_.clock.now() >= end) {
            co_return Status(Code::kUnavailable, lack);
        }
        co_await env_.clock.sleep(kScrubPause);
    }
}

// A file goes only when the next one is given up too, and a new one begins when the floor reaches
// the last. So a busy shard takes three rounds.
async::Task<Status> Compactor::drop_history_files(ShardId shard, LateReaders late) {
    const MonotonicTime readers_end = env_.clock.now() + kReadersTimeout;
    const MonotonicTime end = readers_end + kScrubTimeout;
    std::optional<std::uint64_t> first_clean;
    const storage::ChangeLog* first_log = nullptr;
    Revision seen;
    MonotonicTime raise_at = env_.clock.now();
    for (;;) {
        KVSTORE_CO_TRY(RaftGroup* const group, find_scrubbed(shard));
        storage::ChangeLog* const log = group->engine().changes();
        if (log == nullptr) {
            co_return Status();
        }
        if (!first_clean) {
            first_clean = log->next_file();
            first_log = log;
        }
        if (log != first_log) {
            co_return Status(Code::kUnavailable, "the replica was replaced");
        }
        const bool is_read = is_read_up_to(replicas_.policy(), shard, *log, seen);
        const bool is_late = !is_read && env_.clock.now() >= readers_end;
        if (is_late && late == LateReaders::kFail) {
            co_return Status(Code::kConflict,
                             "its files are kept, because a feed, link or backup has not read "
                             "their newer changes")
                .with_reason(Reason::kFeedState);
        }
        if (env_.clock.now() >= raise_at && (is_read || is_late)) {
            log->raise_floor(std::exchange(seen, log->last()));
            log->tend();
            raise_at = env_.clock.now() + kWatchGrace;
        }
        if (!log->has_files_before(*first_clean)) {
            co_return Status();
        }
        if (env_.clock.now() >= end) {
            co_return Status(Code::kUnavailable, "history files cannot be removed now");
        }
        co_await env_.clock.sleep(kScrubPause);
    }
}

}  // namespace kvstore::replication
