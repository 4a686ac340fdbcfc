// Replays what the write-ahead log holds for one group, set against what its engine holds.
#pragma once

#include <utility>

#include "async/task.h"
#include "base/callback.h"
#include "base/status.h"
#include "raft/types.h"
#include "replication/entry_payload.h"
#include "replication/replica/group_shared.h"
#include "replication/replica/log/raft_log.h"
#include "storage/wal/wal.h"

namespace kvstore::replication {

// Lifetime    Owned by its group.
// Runs on     One core.
// Invariants  entries are replayed in the order of the log, and only before the group has begun
class LogReplayer {
public:
    // `trim_log` drops from `log` what has been applied.
    LogReplayer(RaftGroup& group,
                const GroupShared& shared,
                RaftLog& log,
                PayloadArena& arena,
                Callback<void()> trim_log)
        : group_(group),
          shared_(shared),
          log_(log),
          arena_(arena),
          trim_log_(std::move(trim_log)) {}

    // Errors: kCorruption: entries are missing before this one, a checksum does not fit, or it
    //         cannot be applied.
    Status replay_entry(const storage::LogEntry& entry);
    Status replay_state(const storage::LogState& state);
    Status replay_start(Term term, Index index);
    // What was replayed so far was of an earlier replica with this id.
    void replay_drop();
    // Suspends: until what the log has shown so far need not wait in memory any more.
    async::Task<Status> catch_up();

    // ---- for the group, after the last record ----

    // Applies all that is known to be committed. Errors: kCorruption: data is missing; of the engine.
    async::Task<Status> finish();
    // Applies up to `commit`, or the whole log of the only voter.
    async::Task<Status> replay_all(Index commit);
    // Writes what was applied to the engine. A full disk is no error.
    async::Task<Status> finish_batch();
    [[nodiscard]] const raft::HardState& written_state() const { return recovered_; }
    // The written state, corrected by the entries and by what is applied.
    [[nodiscard]] raft::HardState state_to_resume() const;
    [[nodiscard]] Index last_index() const { return recovered_last_; }

private:
    Status replay_committed(Index commit);
    [[nodiscard]] Index sure_commit() const;
    [[nodiscard]] bool has_lost_an_interval() const;
    [[nodiscard]] Status check_whole() const;

    RaftGroup& group_;
    const GroupShared& shared_;
    RaftLog& log_;
    PayloadArena& arena_;
    Callback<void()> trim_log_;
    raft::HardState recovered_;     // the newest that the log has shown
    Index sure_commit_;             // of the states before it
    Index recovered_last_;          // of the last entry that the log has shown
    bool ends_with_entry_ = false;  // and not with a start, behind which it has none
    bool is_continued_ = true;      // by the recovered log, what the engine holds
};

}  // namespace kvstore::replication
