#include "replication/strong/raft_group.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/log.h"
#include "mvcc/split/split_state.h"
#include "replication/planted_bugs.h"

namespace kvstore::replication {
namespace {

// Election timeouts for which the log goes on growing for a member that takes nothing of it: enough
// to install a state, or to start again.
constexpr std::uint32_t kStalledRoundsMax = 12;

// Proposals of a leader that lost its place are told "unknown" after so long, when no other
// leader has said what became of them.
constexpr Duration kLostPatience = std::chrono::seconds(3);
// How long a read waits for a leader and a majority, or for this replica to catch up, when its
// own deadline is later.
constexpr Duration kReadPatience = std::chrono::seconds(3);

Status being_replaced() {
    return {Code::kUnavailable, "the replica's state is being replaced by a snapshot"};
}

}  // namespace

Status GroupShared::log_health() const {
    // A log that has no room for the largest value by default is full, for the question who leads:
    // it still takes small commands, and refuses large ones.
    constexpr std::size_t kRoomWanted = 16U << 20U;
    return wal != nullptr ? wal->check_append(kRoomWanted, gathered_bytes) : Status();
}

RaftGroup::RaftGroup(GroupShared& shared,
                     GroupId id,
                     std::unique_ptr<storage::Engine> engine,
                     std::unique_ptr<mvcc::Shard> shard,
                     GroupMeta meta)
    : LocalGroup(shared.env, shared.past_pages.get()),
      shared_(shared),
      id_(id),
      engine_(std::move(engine)),
      shard_(std::move(shard)),
      clock_(shared.clock),
      window_(shared.env, clock_),
      apply_(shared.env, *this, shared.outcome_bytes),
      writer_(id, log_),
      pending_(shared.proposal_bytes),
      queue_(shared.env.clock, *this, shared.proposal_bytes),
      reads_(shared.env.scheduler),
      waiters_(shared.env),
      idle_(shared.env.scheduler),
      caught_up_(shared.env.scheduler),
      installed_(shared.env.scheduler),
      gate_(std::make_unique<async::Gate>(shared.env.scheduler)),
      tasks_(shared.env.scheduler) {
    is_alone_ = meta.is_alone(shared_.self);
    log_.restart(shard_->applied_index(), meta.term);
    if (shared_.link != nullptr) {
        log_.keep_in(std::make_unique<KeptEntries>(
            shared_.env, kept_folder(ShardId(id.value())), shared_.kept, [this] {
                if (drives_core()) {
                    node_->on_log_loaded();
                    run_soon();
                }
            }));
    }
    apply_.attach(engine_.get(), shard_.get(), std::move(meta));
}

RaftGroup::~RaftGroup() {
    release_room();
}

// ---- the two sides of a Ready ----

void RaftGroup::run_soon() {
    shared_.env.scheduler.at_turn_end(*this, Phase::kPropose);
}

void RaftGroup::run_at_turn_end() {
    if (drives_core()) {
        propose_gathered();
        begin_reads();
        if (reads_.has_confirmed() && takes_part() && engine_state_ == EngineState::kOpen) {
            // The leader delays its own notice of the commit (commit_notices.h).
            node_->learn_commit(reads_.known().term, reads_.known().index);
            release_reads(apply_.applied());
        }
        pump();
    }
    release_room();
}

void RaftGroup::pump() {
    activity_.mark_active();
    if (!drives_core() || is_pumping_) {
        return;
    }
    is_pumping_ = true;
    while (!is_quarantined() && engine_state_ == EngineState::kOpen && node_->has_ready()) {
        take(node_->ready());
    }
    is_pumping_ = false;
    hand_over_.on_committed(node_->commit_index(), shared_.env.clock.now());
    if (node_->is_quarantined() && health_.ok()) {
        quarantine({Code::kCorruption, node_->status().quarantine_reason});
    }
}

void RaftGroup::take(raft::Ready ready) {
    publish_consensus();
    if (ready.soft) {
        note_role(*ready.soft);
    }
    mark_.note_committed(ready.committed);
    send(ready.send_now);
    for (const raft::ReadyRead& read : ready.reads) {
        reads_.confirm(read.token, read.at);
    }
    if (ready.install != nullptr) {
        engine_state_ = EngineState::kBeingReplaced;
        if (!tasks_.spawn(install(std::move(ready)))) {
            engine_state_ = EngineState::kOpen;
        }
        return;
    }
    std::vector<raft::Entry> committed = std::move(ready.committed);
    if (ready.needs_persist()) {
        writer_.push(std::move(ready));
        write_ready();
    }
    KVSTORE_ASSERT(committed.empty() || committed.back().index <= log_.last_index());
    if (!committed.empty()) {
        meter_.on_committed(committed.back().index);
    }
    for (raft::Entry& entry : committed) {
        apply_.push(std::move(entry));
    }
    apply_.run();
    release_reads(apply_.applied());
}

void RaftGroup::note_role(const raft::SoftState& soft) {
    if (watcher_ != nullptr) {
        watcher_->on_leader_change();
    }
    meter_.on_leader(soft.leader, node_->term());
    hand_over_.forget();
    if (soft.role == raft::Role::kLeader) {
        lost_at_.reset();
        clock_.take_in(shard_->state());
        clock_.lead();
        expect_earlier_locks();
        update_window();
        return;
    }
    clock_.follow();
    is_caught_up_ = false;
    update_window();
    return_unlogged(not_leader());
    queue_.refuse_all({Code::kUnavailable, "the leader changed while the write waited for a lock"});
    if (!lost_at_ && has_waiting_callers()) {
        lost_at_ = shared_.env.clock.now();
    }
}

// Gives the log what is owed to the disk. A full one is asked again with each tick.
void RaftGroup::write_ready() {
    const Index before = log_.last_index();
    const Status written = writer_.write(shared_.wal, *this);
    if (!written.ok()) {
        on_log_failed(written);
        return;
    }
    if (log_.last_index() > before && node_->is_leader()) {
        hand_over_.on_append(log_.last_index(), shared_.env.clock.now());
    }
    if (engine_state_ == EngineState::kOpen) {
        apply_.read_ahead(log_, before);
    }
    const bool is_early = planted_bug(bugs::kGroupAcknowledgesBeforeDurable);
    persisted_through(is_early ? UINT64_MAX
                               : (shared_.wal != nullptr ? shared_.wal->durable_write() : 0));
}

void RaftGroup::persisted_through(std::uint64_t write) {
    const ReadyWriter::Done done = writer_.take_done(write);
    if (done.seq != 0) {
        node_->on_persisted(done.seq);
    }
    send(done.messages);
    if (done.seq != 0) {
        pump();
    }
}

void RaftGroup::on_durable(Index last) {
    if (!drives_core()) {
        return;
    }
    hand_over_.on_durable(last, shared_.env.clock.now());
    meter_.on_durable(last);
    persisted_through(shared_.wal->durable_write());
}

// ---- time and peers ----

void RaftGroup::tick() {
    const auto is_at_rest = [this] {
        return is_asleep() && reads_.empty() && !lost_at_ && !writer_.is_waiting() &&
               !apply_.is_out_of_room();
    };
    activity_.begin_tick(/*needs_next=*/!is_at_rest());
    update_window();
    publish_consensus();
    window_.update_time();
    programs_.tick();
    apply_.tick();
    if (engine_state_ == EngineState::kOpen && life_ == Life::kRunning) {
        hold_.tick(*engine_, last_index(), apply_.applied());
    }
    if (!takes_part()) {
        return;
    }
    if (tail_.must_shrink() && engine_state_ == EngineState::kOpen && apply_.is_quiet()) {
        trim_log(tail_.share());
    }
    consider_handing_over();
    watch_commits();
    if (is_at_rest()) {
        return;
    }
    const MonotonicTime now = shared_.env.clock.now();
    // Who cannot write its own vote down cannot be elected: asking again and again would only fill
    // memory with what waits for the disk.
    if (!note_stall(now) || node_->is_leader()) {
        lease_.tick(*node_);
    }
    const Duration election = shared_.timing.tick * shared_.timing.election_ticks;
    release_reads(apply_.applied());
    static_cast<void>(reads_.retry(now, now - election));
    begin_reads();
    if (lost_at_ && now - *lost_at_ > kLostPatience) {
        fail_pending({Code::kUnavailable, "leadership was lost before the outcome was known"});
    }
    write_ready();
    pump();
}

void RaftGroup::watch_commits() {
    const Index commit = node_->commit_index();
    commits_.tick(shared_.timing.tick,
                  commit,
                  !is_alone_ && node_->is_leader() && commit < log_.last_index());
    if (commits_.is_stuck() && has_waiting_callers()) {
        fail_pending(stuck_status(Code::kUnavailable));
    }
}

bool RaftGroup::note_stall(MonotonicTime now) {
    const bool is_stalled = shared_.wal != nullptr && shared_.wal->is_stalled();
    if (!is_stalled && !writer_.is_waiting() && !apply_.is_out_of_room()) {
        stalled_at_.reset();
        return false;
    }
    stalled_at_ = stalled_at_.value_or(now);
    if (now - *stalled_at_ > kLostPatience && has_waiting_callers()) {
        fail_pending({Code::kDiskFull, "the disk was full before the outcome was known"});
    }
    return is_stalled;
}

void RaftGroup::wake() {
    if (drives_core()) {
        node_->wake();
        run_soon();
    }
}

void RaftGroup::on_peer_state(NodeId peer, bool is_connected) {
    if (drives_core() && !is_connected) {
        node_->report_unreachable(peer);
        if (shared_.durability == storage::Durability::kInterval) {
            node_->report_forgetful(peer);
        }
        on_node_changed(peer);
        run_soon();
    }
}

void RaftGroup::on_snapshot_sent(NodeId peer, raft::SnapshotOutcome outcome) {
    if (drives_core()) {
        node_->report_snapshot(peer, outcome);
        run_soon();
    }
}

// ---- applying ----

Proposal* RaftGroup::take_proposal(Index index, Term term) {
    if (!changes_.empty()) {
        changes_.on_applied(index, term, !apply_.meta().conf.voters_outgoing.empty());
    }
    std::vector<PendingProposals::Lost> lost;
    Proposal* const proposal = pending_.take(index, term, lost);
    if (!lost.empty()) [[unlikely]] {
        return_lost(lost);
    }
    return proposal;
}

void RaftGroup::on_applied(Index index) {
    clock_.take_in(shard_->state());
    if (node_) {
        KVSTORE_ASSERT(index <= node_->commit_index());
        node_->on_applied(index);
        meter_.on_applied(index);
        trim_log(tail_.bytes_max());
        if (node_->is_leader() && apply_.meta().term == node_->term() && !is_caught_up_) {
            is_caught_up_ = true;
            caught_up_.set();
        }
    }
    update_window();
    release_reads(index);
    waiters_.on_applied(shard_->state().revision);
    if (shard_->state().is_superseded) [[unlikely]] {
        waiters_.fail_all(mvcc::moved_status());
    }
    programs_.on_applied(index);
    queue_.on_applied(index);
    if (apply_.meta().term > served_term_) {
        // Who was asked before leads no more, or could not answer yet.
        served_term_ = apply_.meta().term;
        const MonotonicTime now = shared_.env.clock.now();
        if (reads_.retry(now, now)) {
            run_soon();
        }
        if (watcher_ != nullptr) {
            watcher_->on_leader_change();
        }
    }
    pump();
    // A busy leader would keep this member from stopping. The next start applies the rest.
    if (life_ >= Life::kEnding && !is_alone_ && !has_waiting_callers() &&
        apply_.last_pushed() > index) {
        apply_.halt();
    }
}

void RaftGroup::trim_log(std::size_t bytes_max) {
    // Nobody asks a group of one for what it has applied.
    const bool has_others = apply_.meta().has_others();
    const bool is_hasty = planted_bug(bugs::kGroupCutsLogUnderState);
    log_.trim(apply_.applied(),
              has_others ? bytes_max : 0,
              node_ && !is_hasty ? node_->first_lacking(kStalledRoundsMax) : last_index().next());
    tail_.count(log_.bytes());
    const raft::SnapshotRef snapshot = log_.snapshot();
    if (has_others && (snapshot == nullptr || snapshot->index < log_.start_index() ||
                       snapshot->conf != apply_.meta().conf)) {
        log_.set_snapshot(std::make_shared<const raft::SnapshotMeta>(raft::SnapshotMeta{
            .index = apply_.applied(), .term = apply_.meta().term, .conf = apply_.meta().conf}));
    }
}

// The tails of the other members are about as long as the one here.
bool RaftGroup::has_dependent_peer() const {
    if (!node_ || !node_->is_leader()) {
        return false;
    }
    const auto is_sent_state = [](const raft::PeerStatus& peer) {
        return peer.state == raft::ProgressState::kSnapshot;
    };
    return node_->first_lacking(kStalledRoundsMax) <= log_.start_index() ||
           std::ranges::any_of(node_->status().peers, is_sent_state);
}

void RaftGroup::on_apply_failed(const Status& why) {
    quarantine(why.with_context("shard " + std::to_string(id_.value())));
}

void RaftGroup::on_apply_idle() {
    note_idle();
}

// ---- failure ----

void RaftGroup::lower_to(Standing standing) {
    standing_ = std::max(standing_, standing);
    update_window();
}

void RaftGroup::on_log_failed(const Status& why) {
    KVSTORE_ASSERT(!why.ok());
    lower_to(Standing::kWithoutLog);
    if (health_.ok()) {
        health_ = why;
    }
    update_window();
    ++shared_.withdrawals;
    log_error("the log has failed; this replica accepts no more writes",
              {{"shard", id_.value()}, {"reason", why.to_string()}});
    if (node_) {
        node_->quarantine("the log has failed");
    }
    writer_.clear();
    fail_reads(health_);
    fail_pending(why);
    caught_up_.set();
}

void RaftGroup::quarantine(const Status& why) {
    KVSTORE_ASSERT(!why.ok());
    if (is_quarantined()) {
        fail_pending(health_);
        return;
    }
    lower_to(Standing::kQuarantined);
    health_ = why;
    ++shared_.withdrawals;
    log_error("shard quarantined",
              {{"shard", id_.value()},
               {"reason", why.to_string()},
               {"help",
                why.code() == Code::kDiskFull
                    ? "free some disk space; the log keeps the writes"
                    : "stop the server and run `kvstore verify-data` on its data directory"}});
    if (node_) {
        node_->quarantine(std::string(why.message()));
    }
    apply_.halt();
    fail_reads(health_);
    fail_pending(why);
    caught_up_.set();
    if (shared_.link != nullptr) {
        shared_.link->on_quarantine(*this);
    }
}

void RaftGroup::resume() {
    if (standing_ == Standing::kSilent) {
        standing_ = Standing::kMember;
        publish_consensus();
    }
}

void RaftGroup::retire(const Status& why) {
    lower_to(Standing::kRetired);
    refuse_proposals();
    fail_reads(why);
    fail_pending(why);
}

void RaftGroup::note_damage(const Status& why) {
    // The only replica goes on with what can be read of it.
    if (!is_alone_ && !is_quarantined()) {
        quarantine(why.with_context("shard " + std::to_string(id_.value())));
    }
}

bool RaftGroup::is_idle() const {
    return !has_waiting_callers() && apply_.is_quiet();
}

void RaftGroup::note_idle() {
    if (life_ >= Life::kEnding && is_idle()) {
        idle_.set();
    }
}

// ---- reads ----

namespace {

async::Task<Status> superseded_barrier() {
    co_return mvcc::moved_status();
}

}  // namespace

bool RaftGroup::can_read_now() const {
    // The only member has applied everything that was ever acknowledged. A learner may apply an
    // entry sooner and show it, unless a failed log has silenced this member.
    const bool is_ahead_of_all = is_alone_ && (!apply_.meta().has_others() || !health_.ok());
    const bool is_trusting =
        planted_bug(bugs::kGroupTrustsItsLeadership) && node_ && node_->is_leader();
    return !is_quarantined() && (is_ahead_of_all || is_trusting) && is_caught_up_ &&
           !shard_->state().is_closed() && !shard_->state().is_superseded;
}

// A change of membership that is applied before a command may end can_read_now().
bool RaftGroup::can_read_in_outcomes() const {
    return can_read_now() && hold_.is_promised(*engine_) && apply_.applied() >= last_change_;
}

Index RaftGroup::readable_index() const {
    const bool has_state = !is_quarantined() && engine_state_ == EngineState::kOpen &&
                           life_ == Life::kRunning && !shard_->state().is_closed() &&
                           !shard_->state().is_superseded;
    return has_state ? shard_->applied_index() : Index();
}

void RaftGroup::update_window() {
    const Index readable = readable_index();
    Readability readability = readable != Index() ? Readability::kStale : Readability::kNone;
    if (can_read_now()) {
        hold_.take(*engine_);
        readability = window_.has_window() && can_read_in_outcomes() ? Readability::kInOutcomes
                                                                     : Readability::kCurrent;
    }
    window_.update(readability);
    if (shared_.link == nullptr) {
        return;
    }
    const bool needs_date = clock_.lacks_date() && shard_->state().expiring_key_count != 0;
    window_.consensus().set_ready_index(needs_date ? Index() : readable);
    if (readable == Index() || !takes_part()) {
        publish_consensus();
    }
}

// Every message and every committed entry leaves the consensus core through take(), which calls this
// first. A replica without a readable state leaves the confirmation of reads to Raft's messages.
void RaftGroup::publish_consensus() {
    if (shared_.link == nullptr) {
        return;
    }
    RaftState state;
    if (takes_part() && !node_->is_quarantined() && readable_index() != Index()) {
        state = {.term = node_->term(),
                 .leader = node_->leader(),
                 .commit = node_->leader_commit_index(),
                 .lease_end = lease_.lease_end(*node_)};
    }
    window_.consensus().publish(state, voters_);
}

const PublishedConsensus& RaftGroup::own_consensus() const {
    return window_.own_consensus();
}

void RaftGroup::show_in(const std::shared_ptr<Window>& window) {
    const bool has_state = engine_state_ == EngineState::kOpen && life_ < Life::kEnding;
    window_.show(window, has_state ? shard_.get() : nullptr);
    update_window();
    publish_consensus();
}

// A superseded replica needs no round to know that its records are final.
async::Task<Status> RaftGroup::read_barrier(async::Deadline deadline) {
    if (shard_->state().is_superseded && !is_quarantined()) {
        return superseded_barrier();
    }
    return confirm_reads(deadline, /*fails_if_superseded=*/true);
}

async::Task<Status> RaftGroup::confirm_reads(async::Deadline deadline, bool fails_if_superseded) {
    const ReadPoint unknown{.began = shared_.env.clock.now()};
    KVSTORE_CO_TRY_OK(co_await wait_for_round(deadline, unknown));
    co_return fails_if_superseded && shard_->state().is_superseded ? mvcc::moved_status()
                                                                   : Status();
}

async::Task<Result<Index>> RaftGroup::wait_until_fresh(ReadPoint point) {
    if (!shard_->state().is_superseded || is_quarantined()) {
        KVSTORE_CO_TRY_OK(co_await wait_for_round(async::Deadline::never(), point));
    }
    if (shard_->state().is_superseded) {
        co_return mvcc::moved_status();
    }
    co_return shard_->applied_index();
}

// The replica may be gone after a failure.
async::Task<Status> RaftGroup::wait_for_round(async::Deadline deadline, ReadPoint point) {
    if (is_quarantined()) {
        co_return health_;
    }
    if (shard_->state().is_closed()) {
        co_return closed_status();
    }
    if (can_read_now() || planted_bug(bugs::kGroupReadsWithoutBarrier)) {
        co_return Status();
    }
    if (!health_.ok() || life_ >= Life::kEnding || !node_) {
        co_return Status(Code::kUnavailable, "this replica cannot confirm reads");
    }
    const MonotonicTime patience = point.began + kReadPatience;
    run_soon();
    const async::Deadline bounded{.at = std::min(deadline.at, patience)};
    Status confirmed = co_await reads_.wait(bounded, point);
    if (confirmed.code() == Code::kDeadlineExceeded && patience < deadline.at) {
        co_return Status(Code::kUnavailable, "no majority has confirmed that the read is fresh");
    }
    co_return confirmed;
}

async::Task<Result<Bytes>> RaftGroup::ask(Bytes /*request*/,
                                          AskWhom /*whom*/,
                                          async::Deadline /*deadline*/) {
    co_return Status(Code::kUnavailable, "a replica cannot reach any other node");
}

Duration RaftGroup::staleness() const {
    if (can_read_now()) {
        return Duration(0);
    }
    return is_quarantined() ? Duration::max()
                            : window_.consensus().staleness(shared_.env.clock.now());
}

async::Task<Status> RaftGroup::wait_applied(Revision revision, async::Deadline deadline) {
    if (is_quarantined()) {
        co_return health_;
    }
    if (life_ >= Life::kEnding) {
        co_return Status(Code::kUnavailable, "the server is stopping");
    }
    const Revision here = shard_->state().revision;
    if (here >= revision) {
        co_return Status();
    }
    if (!health_.ok()) {
        co_return health_;
    }
    const std::string missing = "this replica is at revision " + std::to_string(here.value()) +
                                " and the session has seen " + std::to_string(revision.value());
    if (can_read_now()) {
        co_return Status(Code::kFutureRevision, missing + ", which does not exist");
    }
    const MonotonicTime patience = shared_.env.clock.now() + kReadPatience;
    const async::Deadline bounded{.at = std::min(deadline.at, patience)};
    const Status applied = co_await waiters_.wait(revision, bounded);
    if (applied.code() == Code::kDeadlineExceeded && patience < deadline.at) {
        co_return Status(Code::kUnavailable, missing);
    }
    co_return applied;
}

async::Task<Status> RaftGroup::wait_for_revision(Revision revision, async::Deadline deadline) {
    if (!health_.ok() || life_ >= Life::kEnding) {
        co_return Status(Code::kUnavailable, "this replica no longer follows its shard");
    }
    if (shard_->state().revision >= revision) {
        co_return Status();
    }
    if (shard_->state().is_superseded) {
        co_return mvcc::moved_status();
    }
    co_return co_await waiters_.wait(revision, deadline);
}

void RaftGroup::fail_reads(const Status& why) {
    reads_.fail_all(why);
    waiters_.fail_all(why);
}

void RaftGroup::begin_reads() {
    if (!reads_.has_gathered()) {
        return;
    }
    // A refusal passes: an election is under way, or its winner has not committed anything yet.
    const Result<raft::ReadToken> token = lease_.read_index(*node_);
    if (token.ok()) {
        reads_.begin(*token, shared_.env.clock.now());
    }
}

void RaftGroup::release_reads(Index applied) {
    if (reads_.has_confirmed() &&
        (shard_->state().expiring_key_count == 0 || !clock_.should_wait_for_date())) {
        reads_.on_applied(applied);
        if (const std::optional<MonotonicTime> fresh = reads_.fresh_as_of()) {
            window_.consensus().note_fresh(*fresh);
        }
    }
}

// ---- upkeep ----

std::vector<DigestPoint> RaftGroup::digests() const {
    const std::deque<DigestPoint>& trail = apply_.digests().points();
    std::vector<DigestPoint> points(trail.begin(), trail.end());
    const DigestPoint newest{.index = shard_->applied_index(),
                             .digest = shard_->applied_state().whole_digest()};
    if (points.empty() || points.back().index < newest.index) {
        points.push_back(newest);
    }
    return points;
}

Index RaftGroup::last_index() const {
    if (!node_) {
        return apply_.last_pushed();
    }
    return log_.last_index();
}

async::Task<Status> RaftGroup::persist() {
    if (apply_.is_in_batch()) {
        co_await async::yield(shared_.env.scheduler);  // the caller may be inside an outcome
    }
    KVSTORE_CO_TRY_OK(co_await apply_.wait_for_command());
    if (is_quarantined()) {
        co_return health_;
    }
    if (engine_state_ != EngineState::kOpen) {
        co_return being_replaced();
    }
    if (!has_begun()) {
        co_return Status();  // a new replica holds no write yet, and begin() uses its engine
    }
    const Status committed = shard_->finish_batch();
    if (!committed.ok() && !storage::lacks_room(committed)) {
        quarantine(committed);
        co_return committed;
    }
    KVSTORE_CO_TRY_OK(co_await engine_->persist());
    release_log();
    co_return Status();
}

void RaftGroup::release_log() {
    if (shared_.wal == nullptr) {
        return;
    }
    const Index durable = engine_->durable_index();
    // Entries go and the commit index stays: a start that finds less than that knows that data are
    // missing.
    if (durable > released_ && drives_core()) {
        static_cast<void>(writer_.write_state(shared_.wal, *this));
    }
    released_ = durable;
    shared_.wal->release(id_, durable);
}

async::Task<Status> RaftGroup::stop() {
    refuse_proposals();
    apply_.stop_waiting();
    ++shared_.withdrawals;
    if (!is_alone_ && !lost_at_) {
        lost_at_ = shared_.env.clock.now();
    }
    const Status stopping(Code::kUnavailable, "the server is stopping");
    fail_reads(stopping);
    queue_.refuse_all(stopping);
    programs_.refuse_all(stopping);
    co_await programs_.stop();
    if (!is_idle()) {
        co_await idle_;
    }
    co_await tasks_.close();
    co_await window_.release();
    co_await gate_->close();
    co_await log_.stop();
    co_await apply_.stop();
    go_on_to(Life::kClosed);
    if (!is_quarantined()) {
        const Status committed = co_await shard_->finish_batch_when_ready();
        if (!committed.ok() && committed.code() != Code::kDiskFull) {
            quarantine(committed);
        }
    }
    KVSTORE_ASSERT(pending_.empty());
    if (engine_state_ == EngineState::kClosed) {
        co_return Status();
    }
    co_return co_await engine_->close();
}

async::Task<Status> RaftGroup::abandon() {
    if (health_.ok()) {
        health_ = Status(Code::kUnavailable, "the shard was dropped");
    }
    lower_to(Standing::kQuarantined);
    apply_.halt();
    fail_reads(health_);
    fail_pending(health_);
    co_return co_await stop();
}

}  // namespace kvstore::replication
