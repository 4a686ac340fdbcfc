// Committed entries on their way into a shard, in order, in batches that the engine makes atomic.
//
// An engine that holds everything in memory is applied to at once. One that may have to go to the
// disk gets the records which a batch reads brought in first, so that applying never blocks the
// core. A long delete of a range takes a turn for each slice, and the entries behind it wait. So
// does a bundle that replaces large records.
//
// A commit of the engine costs as much as several small writes, and neither reads nor durability
// depend on it. So a shard that is written often keeps a small batch open until the next tick.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <vector>

#include "async/scheduler.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/id.h"
#include "base/status.h"
#include "env/env.h"
#include "mvcc/shard/shard.h"
#include "raft/types.h"
#include "replication/group.h"
#include "replication/replica/digest_trail.h"
#include "replication/replica/forwarded/outcome_cache.h"
#include "replication/replica/group_meta.h"
#include "replication/replica/log/raft_log.h"
#include "storage/engine.h"

namespace kvstore::replication {

// The group, as the loop sees it.
//
// Runs on   The core of the group, from inside the loop's calls and turn-end hook.
class ApplyOwner {
public:
    // Who waits for the outcome of this entry; null: nobody. Asked once for each entry, in order.
    virtual Proposal* take_proposal(Index index, Term term) = 0;
    // The configuration that is in force once the change in `entry` is applied.
    // Errors: kCorruption.
    virtual Result<raft::ConfState> apply_conf_change(const raft::Entry& entry) = 0;
    // Everything up to `index` is applied. May push() more.
    virtual void on_applied(Index index) = 0;
    // The replica cannot be trusted any more. Nothing more is applied.
    virtual void on_apply_failed(const Status& why) = 0;
    // Nothing is left to do.
    virtual void on_apply_idle() = 0;

protected:
    ~ApplyOwner() = default;
};

// Lifetime    Owned by its group. stop() or abandon() before destruction, when it has ever run.
// Runs on     The core of its group.
// Invariants  entries are applied in the order of their indexes, each once
//             the group's meta record and the rows are of the same applied index
class ApplyLoop final : private async::TurnEndHook {
public:
    // How many commands are applied between two commits of an engine that is slow.
    static constexpr std::size_t kBatchCommandsMax = 512;
    static constexpr std::size_t kPrefetchBytesMax = 16U << 20U;

    // `outcome_bytes` counts the outcome caches of all groups of the core.
    ApplyLoop(env::Env& env, ApplyOwner& owner, std::size_t& outcome_bytes);
    ApplyLoop(const ApplyLoop&) = delete;
    ApplyLoop& operator=(const ApplyLoop&) = delete;
    ~ApplyLoop() override;

    // What to apply to. Again when the replica's state is replaced. Requires: is_quiet().
    void attach(storage::Engine* engine, mvcc::Shard* shard, GroupMeta meta);

    // Adds a committed entry for run() to apply. Does nothing after halt().
    void push(raft::Entry entry) {
        if (!is_halted_) {
            queue_.push_back(std::move(entry));
        }
    }
    void run();
    // Begins to bring the records that the entries behind `after` will read, while they commit.
    void read_ahead(const RaftLog& log, Index after);
    // Applies one entry of a recovered log, and commits now and then. Where the shard is in a
    // command afterwards, finish_command() has to follow.
    // Errors: kCorruption, kIoError.
    Status replay(const raft::Entry& entry);
    // Requires: the shard is in a command. Errors: as replay(); kUnavailable after halt().
    async::Task<Status> finish_command();
    // Suspends: while the shard is in a command. Errors: kUnavailable: that will never end.
    async::Task<Status> wait_for_command();

    // One operation that no log has to hold, without encoding it, as the next index.
    // Requires: can_apply_at_once().
    void apply_at_once(Version stamp, const mvcc::Operation& operation, Proposal* proposal);
    [[nodiscard]] bool can_apply_at_once() const;

    [[nodiscard]] const GroupMeta& meta() const { return meta_; }
    // Everything up to here was given to the shard.
    [[nodiscard]] Index applied() const {
        return is_in_command() ? Index(applied_.value() - 1) : applied_;
    }
    // Of entries that were applied since the state came to be here.
    [[nodiscard]] const DigestTrail& digests() const { return digests_; }
    [[nodiscard]] OutcomeCache& outcomes() { return outcomes_; }
    // The last one that was pushed, or applied.
    [[nodiscard]] Index last_pushed() const {
        return queue_.empty() ? applied_ : queue_.back().index;
    }

    // Pushed entries that the shard has not begun to apply.
    [[nodiscard]] const std::deque<raft::Entry>& queued() const { return queue_; }
    [[nodiscard]] bool is_in_outcome() const { return applied() > shard_->applied_index(); }

    // Whether a batch of applied commands is open, so that the engine may not be asked to persist
    // or to sweep.
    [[nodiscard]] bool is_in_batch() const { return is_applying_ || is_committing_; }
    [[nodiscard]] bool is_quiet() const { return queue_.empty() && !is_in_batch(); }

    // Whether what was applied cannot be committed until there is space on the disk.
    [[nodiscard]] bool is_out_of_room() const { return is_out_of_room_; }
    // From now on nothing waits for space: what cannot be committed is left to the log.
    void stop_waiting() { is_ending_ = true; }

    // Commits what was applied at the end of this turn, or with the next tick().
    void commit_later();
    // Commits a batch that was kept open. Requires of both: not called from an outcome.
    void commit_extended();
    void tick();

    // Starts no new batch while it waits: under load one follows another without a gap. The caller
    // must call run() afterwards.
    // Suspends: until the batch under way has ended, or for two seconds.
    async::Task<void> wait_for_gap();

    // Applies nothing more, and drops what waits. What is under way ends.
    void halt();
    // The same until attach(). Suspends: until what is under way has ended.
    async::Task<void> pause();
    // Suspends: until a batch under way has ended. The engine is not touched after it.
    async::Task<void> stop();

private:
    // How long after the engine found the disk full it is asked again.
    static constexpr Duration kRoomPause = std::chrono::milliseconds(200);
    // Commands whose first record is fetched before they are applied.
    static constexpr std::size_t kLookAhead = 8;

    // Batches that are read ahead at a time.
    static constexpr std::size_t kReadsAheadMax = 4;

    [[nodiscard]] bool is_in_command() const { return shard_->is_in_command(); }
    [[nodiscard]] bool can_apply_next() const {
        return !queue_.empty() && !is_halted_ && !is_in_command() && !shard_->is_batch_full();
    }
    [[nodiscard]] bool may_commit() const {
        return !is_closed_ && !is_in_batch() && !is_halted_ && !is_paused_;
    }
    // The first entries of the queue that hold at most `commands_max` commands; at least one.
    struct Front {
        std::size_t entries = 0;
        std::size_t commands = 0;
    };
    [[nodiscard]] Front front_within(std::size_t commands_max) const;
    // kTooLarge: the entry is a bundle, and its records could not be prefetched together.
    enum class Records : std::uint8_t { kAtHand, kTooLarge };

    void collect_keys(const raft::Entry& entry, std::vector<Bytes>& keys);
    async::Task<void> fetch_ahead(Index first, std::vector<Bytes> keys);
    async::Task<void> wait_for_reads(Index last);
    async::Task<Status> prefetch_and_apply(std::size_t* count_max);
    void run_at_turn_end() override;
    void commit();
    void start_applying();
    void apply_resident();
    async::Task<void> apply_with_prefetch();
    void hint_at(std::size_t position);
    bool apply_front(Records records = Records::kAtHand);
    Status apply(const raft::Entry& entry, Records records = Records::kAtHand);
    Status apply_command(const raft::Entry& entry, Records records);
    void note_digest();
    void store_meta();
    async::Task<void> commit_when_ready();
    async::Task<bool> commit_once_there_is_room();
    void fail(const Status& why);
    void note_idle();

    env::Env& env_;
    ApplyOwner& owner_;
    storage::Engine* engine_ = nullptr;
    mvcc::Shard* shard_ = nullptr;
    GroupMeta meta_;
    std::deque<raft::Entry> queue_;
    Index applied_;                    // with a command that is not finished
    Proposal* unfinished_ = nullptr;   // who waits for that
    std::multiset<Index> read_ahead_;  // the first entry of each batch that is being read
    mvcc::Command command_;
    DigestTrail digests_;
    OutcomeCache outcomes_;
    std::size_t replayed_ = 0;  // commands since the last commit of a replay
    std::size_t gap_waiters_ = 0;
    bool is_applying_ = false;
    bool is_committing_ = false;  // commit_when_ready() is under way: nothing may be applied
    bool is_busy_ = false;        // it has committed since the last tick, or in it
    bool is_extended_ = false;    // the open batch waits for a tick
    bool is_paused_ = false;
    bool is_halted_ = false;
    bool is_out_of_room_ = false;
    bool is_ending_ = false;
    bool is_closed_ = false;     // the engine may not be touched any more
    bool has_given_up_ = false;  // in the middle of a command
    async::Event quiet_;
    async::Event command_ended_;
    async::Event has_read_;
    async::Gate gate_;
};

}  // namespace kvstore::replication
