// A shard's Raft group as one of its members drives it: the consensus core in the middle, the
// write-ahead log on one side, peers on the other, the shard behind.
//
//     propose -> gather, stamp -> end of turn: append -> peers, log -> majority -> apply -> outcome
//
// Everything that comes in a turn (proposals, messages, reads) is handed to the core at its end:
// one log write and one message a peer serve it all. A leader's appends leave before its own log
// has them; votes and acknowledgements only after (docs/internals/raft.md).
//
// A group of one without a log (durability `memory`) has no core: it applies proposals at once.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "env/env.h"
#include "mvcc/shard/shard.h"
#include "raft/node.h"
#include "replication/entry_payload.h"
#include "replication/local_group.h"
#include "replication/node_clock.h"
#include "replication/programs/program_queue.h"
#include "replication/raft_timing.h"
#include "replication/reads/replica_directory.h"
#include "replication/refusals.h"
#include "replication/replica/apply_loop.h"
#include "replication/replica/commit_watch.h"
#include "replication/replica/group_meta.h"
#include "replication/replica/group_meter.h"
#include "replication/replica/group_shared.h"
#include "replication/replica/lease_guard.h"
#include "replication/replica/log/raft_log.h"
#include "replication/replica/member_state.h"
#include "replication/replica/pending_changes.h"
#include "replication/replica/pending_proposals.h"
#include "replication/replica/read_rounds.h"
#include "replication/replica/ready_writer.h"
#include "replication/replica/received_state.h"
#include "replication/replica/revision_waiters.h"
#include "replication/replica/row_hold.h"
#include "replication/replica/shard_clock.h"
#include "replication/replica/window.h"
#include "replication/strong/hand_over.h"
#include "replication/strong/history_check.h"
#include "replication/strong/log_replayer.h"
#include "replication/strong/open_bundle.h"
#include "replication/strong/returned_commands.h"
#include "storage/engine.h"
#include "storage/wal/wal.h"

namespace kvstore::replication {

// Lifetime   Owned by the host; stop() or abandon() before destruction. `shared` outlives it.
// Runs on    One core.
//
// Invariants
//   applied <= committed; what is applied here is durable here, or in the engine
//   nothing is promised before it is durable (ready_writer.h)
//   a proposal is told its outcome once, after its entry is committed and applied
//   health() is ok as long as the standing is above kWithoutLog
class RaftGroup final : public LocalGroup,
                        public ConfirmableReplica,
                        private storage::WalClient,
                        private async::TurnEndHook,
                        private ApplyOwner,
                        private ProgramQueueOwner {
public:
    // The group of a replica whose engine is open. `founders` are the voters with which it began;
    // none for a member that joined later and is sent what it lacks. They count only until the
    // engine says more.
    // Errors: kCorruption, kIoError; the engine is closed then.
    static async::Task<Result<std::unique_ptr<RaftGroup>>> open(
        GroupShared* shared,
        GroupId id,
        std::unique_ptr<storage::Engine> engine,
        std::vector<NodeId> founders,
        std::uint64_t history_ms);
    // For open() alone. Requires: `shard` is over `engine`; `meta` is of its applied index.
    RaftGroup(GroupShared& shared,
              GroupId id,
              std::unique_ptr<storage::Engine> engine,
              std::unique_ptr<mvcc::Shard> shard,
              GroupMeta meta);
    ~RaftGroup() override;

    // ---- Group ----

    [[nodiscard]] bool has_replica() const override { return true; }
    // A replica knows no other way than its own.
    async::Task<Result<Bytes>> ask(Bytes request, AskWhom whom, async::Deadline deadline) override;
    Status propose(const mvcc::Operation& operation, Proposal* proposal) override;
    Status propose(const mvcc::Command& command, Proposal* proposal) override;
    std::size_t propose_run(std::span<const mvcc::Operation> run, Proposal* proposal) override;
    [[nodiscard]] bool can_read_now() const override;
    [[nodiscard]] bool can_read_in_outcomes() const override;
    async::Task<Status> read_barrier(async::Deadline deadline) override;
    // As read_barrier(), but it always takes a round, and a superseded shard may pass.
    async::Task<Status> confirm_reads(async::Deadline deadline, bool fails_if_superseded);
    async::Task<Result<Index>> wait_until_fresh(ReadPoint point) override;
    [[nodiscard]] const PublishedConsensus& own_consensus() const override;
    [[nodiscard]] Index readable_index() const override;
    [[nodiscard]] std::optional<std::uint64_t> find_pending_renewal(
        Expired what, ByteView key, std::uint64_t expired_ms) override;
    [[nodiscard]] bool is_in_outcome() const override { return apply_.is_in_outcome(); }
    [[nodiscard]] Duration staleness() const override;
    async::Task<Status> wait_applied(Revision revision, async::Deadline deadline) override;
    async::Task<Status> wait_for_revision(Revision revision, async::Deadline deadline) override;
    [[nodiscard]] std::uint64_t now_ms() const override { return clock_.now_ms(); }
    [[nodiscard]] std::int64_t ahead_ms() const override { return clock_.ahead_ms(); }
    [[nodiscard]] mvcc::Shard& shard() override { return *shard_; }
    [[nodiscard]] async::Gate& gate() override { return *gate_; }
    void note_damage(const Status& why) override;
    async::Task<Status> wait_for_command() override { return apply_.wait_for_command(); }
    void show_in(const std::shared_ptr<Window>& window) override;
    [[nodiscard]] const Status& health() const override { return health_; }
    [[nodiscard]] bool has_sound_state() const override { return !is_quarantined(); }

    // ---- recovery, for the host: what the log holds, in its order, then begin() ----

    [[nodiscard]] LogReplayer& replayer() { return replayer_; }
    // Ends the replay and takes part from now on.
    // Errors: of the engine and the log.
    async::Task<Status> begin();
    // Suspends: a group of one until everything in its log is applied and it takes proposals.
    // Errors: why it never will.
    async::Task<Status> wait_caught_up();

    // ---- the core's loop, for the host ----

    void step(raft::Message message);
    void tick();  // Requires: the caller has emptied GroupShared::active.
    [[nodiscard]] const GroupActivity& activity() const { return activity_; }
    // Extends the election timeout by a tick, if this member waits to hear from one of `peers`.
    void wait_longer_for(const std::vector<NodeId>& peers);
    void on_snapshot_sent(NodeId peer, raft::SnapshotOutcome outcome);
    // Rows of the replica as it stands, for a peer: their applied index and what they say of the
    // group (group_meta.h) are what they will be installed as.
    // Errors: kUnavailable (not now: a batch is being applied, or the replica is no good).
    Result<std::unique_ptr<storage::SnapshotSource>> snapshot_source();
    // The same between two batches. Requires: the caller is inside gate().
    // Suspends: until the batch under way has ended; the leader may change meanwhile.
    async::Task<Result<std::unique_ptr<storage::SnapshotSource>>> snapshot_source_when_ready();
    // Takes a leader's snapshot message whose state has been received.
    // Suspends: until it is installed. Errors: kConflict: it is older than what is here; those of
    //           `state`, which quarantine the replica; kUnavailable (stopping, or busy with another).
    async::Task<Status> install_snapshot(raft::Message message, ReceivedState* state);
    void on_peer_state(NodeId peer, bool is_connected);
    void wake();
    void campaign();  // now, unless an election of its own is under way
    // Sends no heartbeats. The host watches the other members' nodes, and calls the next two.
    [[nodiscard]] bool is_asleep() const;
    void on_node_silent(NodeId peer);
    void on_node_changed(NodeId peer);

    // ---- leadership and membership, for the host ----

    [[nodiscard]] bool is_leader() const;
    // Leads, and does not hand leadership over just now.
    [[nodiscard]] bool takes_proposals() const;
    // Whether commands of a leadership that has ended have no outcome yet, and may still be returned.
    [[nodiscard]] bool has_stranded_proposals() const;
    // What is here cannot be trusted: it takes no part any more, and shows nothing.
    [[nodiscard]] bool is_quarantined() const { return standing_ == Standing::kQuarantined; }
    void quarantine(const Status& why);
    // Tends engine and history. Returns: null unless history is in files and may be changed now.
    storage::ChangeLog* tend();
    [[nodiscard]] bool has_nothing_under_way() const override {
        return is_idle() && last_index() == apply_.applied();
    }
    // No other node has what this one has.
    [[nodiscard]] bool is_only_voter() const { return is_alone_; }
    // Says and hears nothing until resume(): whoever wants to remove the replica makes sure that it
    // promises nothing more while he asks whether he may.
    void pause() { lower_to(Standing::kSilent); }
    void resume();
    [[nodiscard]] bool is_paused() const {
        return standing_ == Standing::kSilent || standing_ == Standing::kRetired;
    }
    // The disk has no space for the log, or for the engine.
    [[nodiscard]] bool is_out_of_room() const {
        return apply_.is_out_of_room() || shared_.is_log_full();
    }
    // It led here lately, and handed over since its log was much slower than the others'.
    [[nodiscard]] bool gave_up_for_slow_log() const;
    // As pause(), for good: it leads nothing and follows nobody. What was proposed, and reads that
    // wait, are told `why`.
    void retire(const Status& why);

    // Null: nobody is told.
    void set_leader_watcher(LeaderWatcher* watcher) { watcher_ = watcher; }
    [[nodiscard]] NodeId leader() const;  // 0: not known
    [[nodiscard]] Term term() const;
    [[nodiscard]] const raft::ConfState& configuration() const { return apply_.meta().conf; }
    [[nodiscard]] std::optional<raft::NodeStatus> raft_status() const;
    // What is known of the digest at applied indexes, rising; the last is of now.
    [[nodiscard]] std::vector<DigestPoint> digests() const;
    // Suspends: until the change is applied here, and a joint configuration left.
    // Errors: see raft/membership.h; kUnavailable with an unknown effect when leadership was lost.
    async::Task<Status> change_membership(raft::ConfChange change);
    // Before the replica of a voter that was removed may go for good. That a change was committed
    // is written with what comes next; members that restart before that still count the one that
    // went. Suspends: until a majority of those who stay know the members of now after a restart
    // too. Errors: as a proposal's.
    async::Task<Status> settle_membership();
    // Returns before it has happened. Errors: see raft/transfer.h; kUnavailable: the heir lags.
    Status transfer_leader(NodeId heir);
    // Whether it leads, and sends a peer a state or keeps entries for it that the others have dropped.
    [[nodiscard]] bool has_dependent_peer() const;

    // ---- upkeep, for the host and its maintenance ----

    // Logs that the shard rises, where it has not yet. Errors: as propose().
    Status rise_to(Level level);
    // Commits what was applied, so that the engine's rows and applied index agree, and makes it
    // durable without the log. Errors: as Engine::persist(); those of a commit, which quarantine.
    async::Task<Status> persist();
    // Sweeps about `count_max` rows (mvcc/shard/shard.h), unless the last slice is still unwritten.
    // Errors: kUnavailable: not now. kCorruption, kIoError: the replica is quarantined.
    async::Task<Status> sweep(std::size_t count_max);
    // Lets the log go up to what the engine has made durable.
    void release_log();
    [[nodiscard]] bool keeps_entry_files(Index up_to) const {
        return log_.keeps_files_up_to(up_to);
    }
    // Errors: kOverloaded: it leads, and no majority has stored its entries for seconds. On
    //         kUnavailable, a node that forwards would look for another leader.
    [[nodiscard]] Status check_commits() const {
        return commits_.is_stuck() ? stuck_status(Code::kOverloaded) : Status();
    }
    [[nodiscard]] ShardClock& clock() { return clock_; }
    [[nodiscard]] LockQueue& lock_queue() { return queue_; }
    [[nodiscard]] ApplyLoop& apply_loop() { return apply_; }
    [[nodiscard]] GroupId id() const { return id_; }
    [[nodiscard]] Index last_index() const;
    [[nodiscard]] storage::Engine& engine() { return *engine_; }

    // From now on every proposal is refused with kUnavailable; those under way go on.
    void refuse_proposals() { go_on_to(Life::kEnding); }
    // Whether begin() got far enough for this member to take part. It may be ending before that.
    [[nodiscard]] bool has_begun() const { return node_.has_value() || is_caught_up_; }
    // Refuses proposals, waits for those under way, closes the engine. A persist() under way ends
    // with kUnavailable.
    async::Task<Status> stop();
    // As stop(), but what is under way fails with kUnavailable.
    async::Task<Status> abandon();

private:
    // ---- state ----
    // Does nothing when the member is there already, or further.
    void go_on_to(Life life) { life_ = std::max(life_, life); }
    void lower_to(Standing standing);
    // To be called at once wherever can_read_now() or readable_index() may have changed.
    void update_window();
    void publish_consensus();
    // Whether there is a consensus core and what it owes can be carried out.
    [[nodiscard]] bool drives_core() const { return node_ && life_ != Life::kClosed; }
    // Whether it hears messages and the passing of time.
    [[nodiscard]] bool takes_part() const {
        return drives_core() && standing_ == Standing::kMember;
    }

    // ---- proposals (raft_group_proposals.cc) ----
    Status propose_now(const mvcc::Command& command, Proposal* proposal) override;
    [[nodiscard]] const mvcc::Parts& parts() const override { return shard_->ledger().parts; }
    [[nodiscard]] bool may_run_out(const txn::Claim& claim) override;
    [[nodiscard]] bool is_caught_up() const override { return is_caught_up_; }
    [[nodiscard]] bool may_meet_locks() const;
    void expect_earlier_locks();
    Status admit(std::size_t command_size, bool is_reopening = false);
    [[nodiscard]] Status not_leader() const;
    Status gather(ByteView command, Proposal* proposal);
    Status admit_to_bundle(std::size_t bytes, std::size_t count);
    void note_bundled(Proposal* proposal);
    // For what has just been proposed. Requires: the quota is on.
    void charge_quota(const SizeQuota::Cost& cost);
    void note_proposed(const mvcc::Operation& operation, Version stamp);
    void close_bundle();
    void propose_gathered();
    void take_gathered(ReturnedCommands& to);
    void refuse_gathered(const Status& why);
    void return_unlogged(const Status& why);
    void return_lost(const std::vector<PendingProposals::Lost>& lost);
    void fail_pending(const Status& why);
    // Bytes that this turn brought and its end gives to the log.
    void reserve_room(std::size_t bytes);
    void release_room();

    // ---- the two sides of a Ready ----
    void run_at_turn_end() override;
    void run_soon();
    void pump();
    void take(raft::Ready ready);
    void note_role(const raft::SoftState& soft);
    void send(const std::vector<raft::Message>& messages);
    // Returns false, and ends this member's part, if the sender has another history.
    bool accept_history(const raft::Message& message);
    void write_ready();
    // Whether what was appended waits for room on a full disk. Proposals that wait for longer than
    // their patience, for the log or the engine, are told that nothing is known.
    bool note_stall(MonotonicTime now);
    void watch_commits();
    void persisted_through(std::uint64_t write);
    void on_durable(Index last) override;
    void on_log_failed(const Status& why) override;
    async::Task<Status> wait_for_round(async::Deadline deadline, ReadPoint point);
    void begin_reads();
    void release_reads(Index applied);
    void fail_reads(const Status& why);
    void consider_handing_over();
    // The log is full, and another member may be better off.
    [[nodiscard]] bool gives_way() const;

    // ---- applying ----
    Proposal* take_proposal(Index index, Term term) override;
    Result<raft::ConfState> apply_conf_change(const raft::Entry& entry) override;
    void on_applied(Index index) override;
    void on_apply_failed(const Status& why) override;
    void on_apply_idle() override;
    void trim_log(std::size_t bytes_max);

    // ---- snapshots ----
    async::Task<void> install(raft::Ready ready);
    async::Task<Status> replace_state();

    // ---- recovery ----
    async::Task<Status> take_over();
    void make_node();
    void note_idle();
    [[nodiscard]] bool is_idle() const;
    [[nodiscard]] bool has_waiting_callers() const {
        return !pending_.empty() || !changes_.empty() || bundle_.is_open();
    }

    GroupShared& shared_;
    GroupId id_;
    LeaderWatcher* watcher_ = nullptr;
    std::unique_ptr<storage::Engine> engine_;
    std::unique_ptr<mvcc::Shard> shard_;
    ShardClock clock_;
    WindowKeeper window_;
    ApplyLoop apply_;
    RowHold hold_;
    RaftLog log_;
    LogTail tail_{shared_.log_tails};
    std::optional<raft::Node> node_;  // none: alone and without a log
    ReadyWriter writer_;

    PayloadArena arena_;
    OpenBundle bundle_{arena_};  // follows all of gathered_
    Bytes scratch_;
    std::vector<raft::Payload> gathered_;
    PendingProposals pending_;  // the last gathered_.size() are not in the log
    LockQueue queue_;
    ProgramQueue programs_{shared_, ShardId(id_.value()), *this, *this, queue_, clock_};
    std::size_t reserved_bytes_ = 0;
    ReadRounds reads_;
    VoterSet voters_;  // of the consensus core
    LeaseGuard lease_{shared_.env.clock, shared_.timing};
    HandOver hand_over_;
    CommitWatch commits_;
    HistoryMark mark_;
    RevisionWaiters waiters_;               // for revisions that sessions have seen elsewhere
    PendingChanges changes_;                // of membership
    std::optional<MonotonicTime> lost_at_;  // when leadership with proposals under way was lost
    std::optional<MonotonicTime> stalled_at_;
    GroupMeter meter_{shared_, id_};
    Index last_change_;  // of the last change of membership that was proposed here
    Term served_term_;   // of the newest leader of which an entry is applied

    Index released_;  // the log may let go up to here
    LogReplayer replayer_{*this, shared_, log_, arena_, [this] {
                              trim_log(tail_.bytes_max());
                          }};

    Life life_ = Life::kRecovering;
    Standing standing_ = Standing::kMember;
    Status health_;              // the first reason for a standing that is no good
    bool is_alone_ = false;      // the only voter
    bool is_caught_up_ = false;  // alone: everything that was ever acknowledged is applied
    bool is_pumping_ = false;
    GroupActivity activity_{shared_, id_};
    async::Event idle_;
    async::Event caught_up_;
    ReceivedState* received_ = nullptr;  // waits to be installed
    EngineState engine_state_ = EngineState::kOpen;
    async::Event installed_;
    // Around users of the shard; another one with each state that is installed.
    std::unique_ptr<async::Gate> gate_;
    async::Gate tasks_;
};

}  // namespace kvstore::replication
