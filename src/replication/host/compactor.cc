// How a host rids its files of what was deleted: docs/reference/data-protection.md.
#include <chrono>
#include <string>

#include "base/reason.h"
#include "replication/host/replica_set.h"
#include "storage/history/change_log.h"

namespace kvstore::replication {
namespace {

constexpr Duration kScrubPause = std::chrono::milliseconds(20);
constexpr Duration kScrubPatience = std::chrono::seconds(30);
// A watch that is no further behind than this goes on.
constexpr Duration kWatchGrace = std::chrono::seconds(1);
// For feeds and backups to read the changes that were made since the erasure.
constexpr Duration kReadersPatience = std::chrono::seconds(15);

// Whether feeds and backups have read the shard's history up to `revision`.
bool is_read_up_to(AskServer* server,
                   ShardId shard,
                   const storage::ChangeLog& log,
                   Revision revision) {
    // The limit of a compaction is one below what they have read.
    return server == nullptr || revision <= log.floor() ||
           server->compaction_limit(shard, log.size_bytes(), revision).next() >= revision;
}

}  // namespace

async::Task<Status> ReplicaSet::scrub_shard(ShardId shard, Revision compacted, LateReaders late) {
    const async::GateGuard guard(gate_);
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_await compacting_.acquire();
    const Status scrubbed = co_await scrub_replica(shard, compacted, late);
    compacting_.release();
    co_return scrubbed.ok() ? scrubbed
                            : scrubbed.with_context("shard " + std::to_string(shard.value()));
}

async::Task<Status> ReplicaSet::scrub_replica(ShardId shard, Revision compacted, LateReaders late) {
    if (fenced_.contains(shard)) {
        co_return Status(Code::kUnavailable, "a damaged replica has not been replaced yet");
    }
    if (!replicas_.contains(shard)) {
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(co_await wait_until_forgotten(shard, compacted));
    if (compacted != Revision()) {  // else it keeps its history
        KVSTORE_CO_TRY_OK(co_await drop_history_files(shard, late));
    }
    KVSTORE_CO_TRY_OK(co_await persist_shard(shard));
    KVSTORE_CO_TRY(RaftGroup* const group, find_scrubbed(shard));
    co_return co_await group->engine().scrub();  // outside its gate, as in compact_every()
}

// Good until the next suspension.
Result<RaftGroup*> ReplicaSet::find_scrubbed(ShardId shard) {
    if (!may_compact_ || is_stopping_) {
        return stopping_status();
    }
    RaftGroup* const group = find_raft_group(shard);
    if (group == nullptr || group->gate().is_closing()) {
        return Status(Code::kUnavailable, "the replica is being replaced or moved");
    }
    KVSTORE_TRY_OK(group->health());
    return group;
}

async::Task<Status> ReplicaSet::wait_until_forgotten(ShardId shard, Revision compacted) {
    const MonotonicTime end = env_.clock.now() + kScrubPatience;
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
async::Task<Status> ReplicaSet::drop_history_files(ShardId shard, LateReaders late) {
    const MonotonicTime readers_end = env_.clock.now() + kReadersPatience;
    const MonotonicTime end = readers_end + kScrubPatience;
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
        const bool is_read = is_read_up_to(routes_.ask_server(), shard, *log, seen);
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

async::Task<Status> ReplicaSet::renew_log() {
    const async::GateGuard guard(gate_);
    if (!guard.is_inside() || !may_compact_) {
        co_return stopping_status();
    }
    KVSTORE_CO_TRY(const auto entries, co_await env_.disk.list(""));
    for (const env::DirectoryEntry& entry : entries) {
        if (entry.name.starts_with("wal-damaged-")) {
            co_return Status(Code::kConflict,
                             entry.name + " in the data directory is an old log; remove it");
        }
    }
    co_return home_log_ ? co_await home_log_->begin_new_files() : Status();
}

Result<bool> ReplicaSet::has_old_log() const {
    if (!may_compact_ || is_stopping_) {
        return stopping_status();
    }
    return home_log_ && home_log_->has_old_files();
}

}  // namespace kvstore::replication
