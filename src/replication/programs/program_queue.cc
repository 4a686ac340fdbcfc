#include "replication/programs/program_queue.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/assert.h"
#include "base/reason.h"
#include "env/timer.h"
#include "mvcc/claims.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/programs/late_renewal.h"
#include "mvcc/programs/revision_break.h"
#include "replication/host.h"
#include "replication/long_command.h"
#include "replication/planted_bugs.h"
#include "replication/programs/followed_lanes.h"
#include "replication/programs/leader_source.h"
#include "replication/programs/long_programs.h"
#include "replication/programs/long_run.h"
#include "replication/programs/pass.h"
#include "replication/programs/staged_replies.h"
#include "replication/refusals.h"

namespace kvstore::replication {
namespace {

// Without programs for so long, writes no longer pay for the pending table.
constexpr Duration kPendingTableIdleMax = std::chrono::seconds(1);
// After so long, the next batch waits until the event loop has served its other connections.
constexpr Duration kIterationTimeMax = std::chrono::milliseconds(10);
// For earlier entries.
constexpr Duration kProgramWaitMax = std::chrono::seconds(5);
// A batch that meets locks for longer keeps new ones away.
constexpr Duration kSharedLockWaitMax = std::chrono::milliseconds(50);
// After that, its sender retries the program, and the other batches go on.
constexpr Duration kLockWaitMax = std::chrono::milliseconds(100);
// For so long afterwards no batch waits for a lock, since that one is probably still there.
constexpr Duration kLockWaitPause = std::chrono::seconds(1);
constexpr Duration kProgramPollInterval = std::chrono::milliseconds(2);
// Enough for a header and each level of a large tree.
constexpr unsigned kFetchesMax = 8;
constexpr std::size_t kFetchedRecordsBytesMax = 16U << 20U;
constexpr Duration kReleasePollInterval = std::chrono::milliseconds(20);
constexpr unsigned kConflictsMax = 10;

Status programs_stopping() {
    return {Code::kUnavailable, "the shard's leader is starting or stopping"};
}

void tell_replies(Proposal& proposal, ByteView replies, const mvcc::CommandResult& result) {
    proposal.on_operation(0, {.previous = std::nullopt, .text = replies});
    proposal.on_command(result);
}

}  // namespace

struct ProgramQueue::Batch {
    Batch(NodeCount& its_count, ByteView its_programs) : count(its_count), programs(its_programs) {
        count += programs.size();
    }
    Batch(const Batch&) = delete;
    Batch& operator=(const Batch&) = delete;
    ~Batch() { count -= programs.size(); }

    [[nodiscard]] bool is_retried_by_node() const { return control && control->is_numbered; }

    NodeCount& count;
    const Bytes programs;
    Bytes followed_lanes;  // empty: it follows all earlier commands
    ByteView runnable;     // the first programs; their sender sends the others again
    Bytes staged_note;     // for the ledger, in place of large replies
    Proposal* proposal = nullptr;
    std::optional<mvcc::Control> control;  // with a request id, and without views
    bool is_always_logged = false;
    bool returns_long_program = false;
    bool is_long = false;            // its first program
    bool follows_unapplied = false;  // an earlier write of one of its clients may still be lost
    std::uint64_t epoch = 0;
    std::uint64_t locks_before = 0;  // the last command that waited for a lock when it came
    MonotonicTime since{};
    unsigned conflicts = 0;
};

// The entry of a batch. Owns itself until it is told.
class ProgramQueue::Logged final : public Proposal {
public:
    Logged(ProgramQueue& queue, BatchPtr batch, Bytes replies)
        : queue_(queue), batch_(std::move(batch)), replies_(std::move(replies)) {
        trace = batch_->proposal->trace;
        origin = batch_->proposal->origin;
        if (batch_->control) {
            queue_.logged_.insert(batch_->control->request);
        }
    }
    virtual ~Logged() = default;

    // Only a repeat has a text.
    void on_operation(std::size_t /*at*/, const mvcc::OperationResult& result) override {
        if (!result.text.empty()) {
            replies_ = result.text;
        }
    }
    void on_command(const mvcc::CommandResult& result) override {
        const std::unique_ptr<Logged> self(this);
        BatchPtr batch = take_batch();
        if (!result.conditions_held || result.is_repeat) {
            queue_.forget_pending();
        }
        if (Bytes note = std::exchange(batch->staged_note, {});
            !note.empty() && mvcc::is_node_request(batch->control->request)) {
            queue_.tasks_.spawn(
                queue_.release_when_received(batch->control->request, std::move(note)));
        }
        if (!result.conditions_held) {
            queue_.run_again(std::move(batch));
        } else if (replies_.empty()) {
            queue_.fail(std::move(batch), mvcc::done_without_outcome_status());
        } else if (names_staged_replies(replies_)) {
            queue_.start_repeating(std::move(batch), std::move(replies_), result);
        } else {
            tell_replies(*batch->proposal, replies_, result);
        }
    }
    void on_failed(const Status& why) override {
        const std::unique_ptr<Logged> self(this);
        BatchPtr batch = take_batch();
        batch->staged_note.clear();
        queue_.forget_pending();
        // A schema that was logged just before the batch concerns only some of its programs.
        if ((why.code() == Code::kLocked && why.effect() == Effect::kNone) ||
            why.reason() == Reason::kSchemaViolation) {
            queue_.run_again(std::move(batch));
        } else {
            queue_.fail(std::move(batch), why);
        }
    }

    BatchPtr take_batch() {
        if (batch_->control) {
            queue_.logged_.erase(queue_.logged_.find(batch_->control->request));
        }
        return std::move(batch_);
    }

private:
    ProgramQueue& queue_;
    BatchPtr batch_;
    Bytes replies_;
};

class ProgramQueue::LongHost final : public LongRunHost {
public:
    LongHost(ProgramQueue& queue, const Batch& batch) : queue_(queue), batch_(batch) {}
    virtual ~LongHost() = default;

    [[nodiscard]] Status check() const override { return queue_.check(batch_); }
    async::Task<Status> wait_for_proposed() override { return queue_.wait_for_proposed(&batch_); }
    [[nodiscard]] bool may_be_pending(ByteView key) override {
        mvcc::Record record;
        return !queue_.owner_.has_nothing_under_way() &&
               (queue_.pending_ == nullptr ||
                queue_.pending_->find(key, record) != mvcc::PendingTable::Answer::kUnchanged);
    }
    Status propose(const mvcc::Command& command, Proposal* proposal) override {
        return queue_.owner_.propose_now(command, proposal);
    }

private:
    ProgramQueue& queue_;
    const Batch& batch_;
};

ProgramQueue::ProgramQueue(GroupShared& shared,
                           ShardId shard,
                           LocalGroup& group,
                           ProgramQueueOwner& owner,
                           LockQueue& locks,
                           const ShardClock& clock)
    : shared_(shared),
      shard_(shard),
      group_(group),
      owner_(owner),
      locks_(locks),
      clock_(clock),
      long_runs_(std::make_unique<LongRuns>()),
      progress_(shared.env.scheduler),
      tasks_(shared.env.scheduler) {}

ProgramQueue::~ProgramQueue() {
    KVSTORE_ASSERT(waiting_.empty() && logged_.empty());
}

Status ProgramQueue::propose(const mvcc::Command& command, Proposal* proposal) {
    const mvcc::Operation& run = command.operations.front();
    if (proposal == nullptr || (command.control && !command.control->is_of_programs)) {
        return {Code::kInvalidArgument, "malformed batch of programs"};
    }
    Batch& batch =
        *waiting_.emplace_back(std::make_unique<Batch>(shared_.proposal_bytes, run.argument));
    batch.proposal = proposal;
    if (const std::optional<mvcc::Control>& control = command.control) {
        batch.control = {.id = control->id,
                         .request = control->request,
                         .fingerprint = control->fingerprint,
                         .is_of_programs = true,
                         .is_numbered = control->is_numbered};
    }
    batch.followed_lanes = run.key;
    batch.is_always_logged = (run.delta & kAlwaysLogged) != 0;
    batch.returns_long_program = (run.delta & kReturnsLongProgram) != 0;
    batch.is_long = (run.delta & kIsLongProgram) != 0;
    batch.follows_unapplied = run.key.size() > kNoFollowedLanes.size() &&
                              !(owner_.has_nothing_under_way() && locks_.is_idle());
    batch.epoch = epoch_;
    batch.since = shared_.env.clock.now();
    batch.locks_before = locks_.last_number();
    start_serving(/*is_in_outcome=*/false);
    return {};
}

// ---- what the group tells ----

void ProgramQueue::note(const mvcc::Command& command) {
    if (pending_ != nullptr && !is_proposing_ && !pending_->note(command)) {
        forget_pending();
    }
}

void ProgramQueue::forget_pending() {
    pending_.reset();
}

void ProgramQueue::on_placed(Index last) {
    last_placed_ = last;
    if (pending_ != nullptr) {
        pending_->on_placed(last);
    }
}

void ProgramQueue::on_applied(Index index) {
    if (pending_ != nullptr) {
        pending_->on_applied(index);
    }
    if (is_serving_ || !running_long_.empty()) {
        progress_.set();
    }
}

void ProgramQueue::tick() {
    if (!is_serving_ && running_long_.empty() &&
        shared_.env.clock.now() - last_used_ > kPendingTableIdleMax) {
        forget_pending();
    }
}

void ProgramQueue::refuse_all(const Status& why) {
    ++epoch_;
    refusal_ = why;
    last_placed_ = Index();
    forget_pending();
    progress_.set();
    for (BatchPtr& batch : std::exchange(waiting_, {})) {
        fail(std::move(batch), why);
    }
}

async::Task<void> ProgramQueue::stop() {
    co_await tasks_.close();
}

// ---- one batch after the other ----

void ProgramQueue::start_serving(bool is_in_outcome) {
    if (!std::exchange(is_serving_, true) && !tasks_.spawn(serve(is_in_outcome))) {
        is_serving_ = false;
        refuse_all(programs_stopping());
    }
}

async::Task<void> ProgramQueue::serve(bool is_in_outcome) {
    if (is_in_outcome) {
        co_await async::yield(shared_.env.scheduler);
    }
    while (!waiting_.empty()) {
        BatchPtr batch = std::move(waiting_.front());
        waiting_.pop_front();
        const Status ran = co_await run(&batch);
        KVSTORE_ASSERT(ran.ok() == (batch == nullptr));
        locks_.release_hold();
        last_used_ = shared_.env.clock.now();
        if (!ran.ok()) {
            fail(std::move(batch), Status(ran.code(), Effect::kNone, std::string(ran.message())));
        }
        // A batch that is not logged is answered at once, and its sender sends the next at once.
        if (env::Clock& clock = shared_.env.clock;
            clock.read_boot_time() - clock.boot_now() > kIterationTimeMax) {
            co_await async::next_turn(shared_.env.scheduler);
        } else if (!waiting_.empty()) {
            co_await async::yield(shared_.env.scheduler);
        }
    }
    is_serving_ = false;
}

void ProgramQueue::run_again(BatchPtr batch) {
    Status why = check(*batch);
    if (why.ok() && ++batch->conflicts > kConflictsMax) {
        why = keys_changed_status();
    }
    if (!why.ok()) {
        fail(std::move(batch), why);
        return;
    }
    if (shared_.instruments) {
        shared_.instruments->program_conflicts.add();
    }
    waiting_.push_front(std::move(batch));
    start_serving(/*is_in_outcome=*/true);
}

// NOLINTNEXTLINE(readability-convert-member-functions-to-static): it ends a batch of this queue
void ProgramQueue::fail(BatchPtr batch, const Status& why) {
    batch->proposal->on_failed(why);
}

Status ProgramQueue::check(const Batch& batch) const {
    if (batch.epoch != epoch_) {
        return refusal_;
    }
    return group_.gate().is_closing() ? programs_stopping() : Status();
}

bool ProgramQueue::is_repeat(const Batch& batch) const {
    return batch.control && group_.shard().ledger().find_outcome(*batch.control);
}

ByteView ProgramQueue::runnable_programs(const Batch& batch) const {
    if (!locks_.has_waiting_up_to(batch.locks_before)) {
        return batch.programs;
    }
    return unblocked_programs(batch.programs, batch.followed_lanes, [this](std::uint16_t lane) {
        return locks_.has_waiting_in(lane);
    });
}

async::Task<Status> ProgramQueue::wait_until(const Batch* batch, Callback<bool()> holds) {
    env::Clock& clock = shared_.env.clock;
    const MonotonicTime end = clock.now() + kProgramWaitMax;
    env::Timer timer(clock);
    for (;;) {
        KVSTORE_CO_TRY_OK(check(*batch));
        if (holds()) {
            co_return Status();
        }
        if (clock.now() >= end) {
            co_return Status(Code::kUnavailable, "earlier writes of the shard have not finished");
        }
        progress_.reset();
        timer.start(clock.now() + kProgramPollInterval, [this] { progress_.set(); });
        co_await progress_;
    }
}

async::Task<Status> ProgramQueue::wait_for_proposed(const Batch* batch) {
    if (owner_.has_nothing_under_way()) {
        co_return Status();
    }
    // The log gets gathered commands at the end of a turn. Those from a hook at the end of this
    // turn wait for the end of the next.
    co_await async::next_turn(shared_.env.scheduler);
    co_await async::next_turn(shared_.env.scheduler);
    Callback<bool()> is_applied = [this, last = last_placed_] {
        return group_.shard().applied_index() >= last && !group_.shard().is_in_command();
    };
    co_return co_await wait_until(batch, std::move(is_applied));
}

// Keeps other commands with keys away, and starts an empty table once the earlier ones are applied.
async::Task<Status> ProgramQueue::drain(const Batch* batch) {
    locks_.hold();
    KVSTORE_CO_TRY_OK(co_await wait_for_proposed(batch));
    pending_ = std::make_unique<mvcc::PendingTable>(group_.shard());
    co_return Status();
}

async::Task<Status> ProgramQueue::run(BatchPtr* batch) {
    const Batch& waiting = **batch;
    const async::GateGuard in_group(group_.gate());
    KVSTORE_CO_TRY_OK(check(waiting));
    // It waits for one round of the quota at most, since plain writes may spend each new one first.
    Callback<bool()> is_due = [this, &waiting, rounds = locks_.quota().ended_round_count()] {
        return owner_.is_caught_up() &&
               (!locks_.quota().is_spent() || locks_.quota().ended_round_count() != rounds) &&
               (!waiting.followed_lanes.empty() ||
                !locks_.has_waiting_up_to(waiting.locks_before)) &&
               locks_.cache_room() != CacheRoom::kComing &&
               (!waiting.control || !logged_.contains(waiting.control->request));
    };
    if (!is_due()) {
        KVSTORE_CO_TRY_OK(co_await wait_until(&waiting, std::move(is_due)));
    }
    // An earlier attempt of the request is still running, and may yet be logged.
    if (waiting.control && running_long_.contains(waiting.control->request)) {
        co_return locked_by_program_status();
    }
    if (is_repeat(waiting)) {
        co_return log(*batch, /*replies=*/{}, /*command=*/{});  // the shard answers
    }
    for (const MonotonicTime began = shared_.env.clock.now();
         runnable_programs(waiting).empty() && !waiting.programs.empty();) {
        KVSTORE_CO_TRY_OK(co_await wait_for_lock(began, Writers::kGoOn));
        KVSTORE_CO_TRY_OK(check(waiting));
    }
    (*batch)->runnable = runnable_programs(waiting);
    const ProgramSite site =
        shared_.policy != nullptr ? shared_.policy->program_site(shard_) : ProgramSite();
    if (site.runner == nullptr) {
        co_return programs_stopping();
    }
    const async::GateGuard in_runner(site.runner->gate());
    KVSTORE_CO_TRY_OK(in_runner.is_inside() ? Status() : programs_stopping());
    bool is_long = waiting.is_long;
    KVSTORE_CO_TRY_OK(co_await run_fast(batch, &site, &is_long));
    co_return is_long ? start_long(*batch, site) : Status();
}

async::Task<Status> ProgramQueue::run_fast(BatchPtr* batch,
                                           const ProgramSite* site,
                                           bool* is_long) {
    env::Env& env = shared_.env;
    const Batch* const waiting = batch->get();
    const MonotonicTime began = env.clock.now();
    std::vector<Bytes> fetched;
    bool has_met_lock = false;
    for (unsigned fetches = 0; !*is_long;) {
        KVSTORE_CO_TRY_OK(check(*waiting));
        if (pending_ == nullptr) {
            KVSTORE_CO_TRY_OK(co_await drain(waiting));
        }
        LeaderSource source(shared_, group_, clock_, *site, pending_.get(), locks_.programs());
        source.spare_pages(locks_.is_deletion_behind());
        source.keep_within(locks_.quota());
        source.stage_replies(waiting->is_retried_by_node() &&
                             group_.shard().allows(kLongProgramLevel));
        PassMode mode = fetches < kFetchesMax ? PassMode::kLookAhead : PassMode::kUntilObstacle;
        // The lock may be in the way of a later program only.
        mode = has_met_lock ? PassMode::kFirst : mode;
        Pass pass = run_pass(*site->runner, source, waiting->runnable, mode);
        Obstacle obstacle = pass.obstacle;
        if (!pass.replies.empty()) {
            mvcc::CommitPlan plan = pass.workspace->plan(mvcc::Workspace::Stages::kNone);
            if (!locks_.is_locked(plan.command)) {
                const bool depends_on_log =
                    source.has_read_pending() ||
                    (waiting->follows_unapplied && !planted_bug(bugs::kProgramIgnoresPending));
                co_return finish(*batch, std::move(pass), depends_on_log, std::move(plan.command));
            }
            obstacle = Obstacle::kLocked;
        }
        if (obstacle == Obstacle::kOnDisk && fetches++ < kFetchesMax) {
            // Also those of earlier attempts, which may have been evicted again.
            std::ranges::move(source.keys_on_disk(), std::back_inserter(fetched));
            std::ranges::sort(fetched);
            fetched.erase(std::ranges::unique(fetched).begin(), fetched.end());
            auto fetch = group_.shard().engine().prefetch(fetched, kFetchedRecordsBytesMax);
            const Status brought = co_await std::move(fetch);
            fetches = brought.ok() ? fetches : kFetchesMax;  // a load reports what is wrong
        } else if (obstacle == Obstacle::kUnapplied) {
            forget_pending();
        } else if (obstacle == Obstacle::kTask) {
            async::Task<void> task = *std::move(source.task());
            co_await std::move(task);
        } else if (obstacle == Obstacle::kLocked) {
            if (std::exchange(has_met_lock, true)) {
                KVSTORE_CO_TRY_OK(co_await wait_for_lock(began, Writers::kMayBeHeld));
            }
        } else if (obstacle == Obstacle::kLockedByProgram) {
            long_runs_->has_refused_batch = true;
            co_return locked_by_program_status();
        } else if (obstacle == Obstacle::kNone) {
            co_return Status(Code::kInvalidArgument, "malformed batch of programs");
        } else {
            *is_long = true;
        }
    }
    co_return Status();
}

// Waits once, for a batch that has tried since `began`. Errors: kLocked: it must give up.
async::Task<Status> ProgramQueue::wait_for_lock(MonotonicTime began, Writers writers) {
    env::Clock& clock = shared_.env.clock;
    const MonotonicTime now = clock.now();
    if (now >= lock_waits_resume_ && now - began >= kLockWaitMax) {
        lock_waits_resume_ = now + kLockWaitPause;
    }
    if (now < lock_waits_resume_) {
        co_return mvcc::locked_status();
    }
    if (writers == Writers::kMayBeHeld && now - began > kSharedLockWaitMax) {
        locks_.hold();
    }
    co_await clock.sleep(kProgramPollInterval);
    co_return Status();
}

// ---- long programs ----

Status ProgramQueue::start_long(BatchPtr& batch, const ProgramSite& site) {
    if (batch->returns_long_program) {
        return long_program_status();
    }
    KVSTORE_TRY_OK(check(*batch));
    KVSTORE_TRY_OK(tasks_.is_closing() ? programs_stopping() : Status());
    if (shared_.instruments) {
        shared_.instruments->slow_programs.add();
    }
    batch->is_long = true;
    tasks_.spawn(serve_long(std::move(batch), site));
    return {};
}

async::Task<void> ProgramQueue::serve_long(BatchPtr batch, ProgramSite site) {
    const async::GateGuard in_group(group_.gate());
    const async::GateGuard in_runner(site.runner->gate());
    const auto request =
        running_long_.insert(batch->control ? batch->control->request : txn::RequestId());
    Status ran = programs_stopping();
    if (in_group.is_inside() && in_runner.is_inside()) {
        // The queue may be inside propose().
        co_await async::yield(shared_.env.scheduler);
        Callback<void(async::Fiber&)> work = [&](async::Fiber& fiber) {
            ran = run_long(batch, site, fiber);
        };
        co_await async::Fiber::run(std::move(work));
    }
    running_long_.erase(request);
    last_used_ = shared_.env.clock.now();
    KVSTORE_ASSERT(ran.ok() == (batch == nullptr));
    if (!ran.ok()) {
        // Stages may have been logged, but no reader sees them.
        fail(std::move(batch), Status(ran.code(), Effect::kNone, std::string(ran.message())));
    }
}

Status ProgramQueue::run_long(BatchPtr& batch, const ProgramSite& site, async::Fiber& fiber) {
    LongHost host(*this, *batch);
    LongRun run(
        {.env = shared_.env, .group = group_, .locks = locks_, .all = *long_runs_, .host = host},
        fiber,
        batch->conflicts);
    const bool is_retried_by_node = batch->is_retried_by_node();
    Status why;
    while (why.ok() && run.begin_attempt()) {
        LeaderSource source(shared_, group_, clock_, site, /*pending=*/nullptr, locks_.programs());
        source.read_through(run);
        Pass pass = run_pass(*site.runner, source, batch->runnable, PassMode::kFirstAlone);
        if (pass.replies.empty() && pass.obstacle == Obstacle::kNone) {
            why = {Code::kInvalidArgument, "malformed batch of programs"};
        } else if (std::optional<mvcc::Command> command =
                       run.end_attempt(is_retried_by_node ? ByteView(pass.replies) : ByteView())) {
            batch->staged_note = run.replies_note();
            why = finish(batch, std::move(pass), /*depends_on_log=*/false, *std::move(command));
            if (why.ok()) {
                return why;
            }
        } else if (pass.workspace->is_cancelled() && run.failure().code() == Code::kConflict) {
            why = {Code::kInvalidArgument, "Script killed by user with SCRIPT KILL..."};
        }
    }
    run.abandon_stages();
    return why.ok() ? run.failure() : why;
}

// ---- the outcome ----

Status ProgramQueue::finish(BatchPtr& batch,
                            Pass pass,
                            bool depends_on_log,
                            mvcc::Command command) {
    if (command.operations.empty() && !depends_on_log && !batch->is_always_logged) {
        const bool is_confirmed =
            group_.can_read_now() || planted_bug(bugs::kProgramReadsUnconfirmed);
        if (is_confirmed) {
            const BatchPtr done = std::move(batch);
            tell_replies(
                *done->proposal, pass.replies, {.revision = group_.revision(), .stamp = {}});
            return {};
        }
        KVSTORE_TRY_OK(tasks_.is_closing() ? programs_stopping() : Status());
        tasks_.spawn(confirm_and_reply(std::move(batch), std::move(pass.replies)));
        return {};
    }
    const bool is_long = batch->is_long;
    KVSTORE_TRY_OK(log(batch, std::move(pass.replies), std::move(command)));
    if (pass.workspace->has_erased_all()) {
        forget_pending();
    } else if (pending_ != nullptr && !is_long) {
        pending_->note(std::move(pass.workspace));
    }
    return {};
}

// No other leader has committed anything before the reads, if this one still leads after them.
async::Task<void> ProgramQueue::confirm_and_reply(BatchPtr batch, Bytes replies) {
    const Revision revision = group_.revision();
    Status confirmed = co_await group_.read_barrier(async::Deadline::never());
    confirmed = confirmed.ok() ? check(*batch) : confirmed;
    if (confirmed.ok()) {
        tell_replies(*batch->proposal, replies, {.revision = revision, .stamp = {}});
    } else {
        fail(std::move(batch), confirmed);
    }
}

// A sender that has its replies replaces its row. If this leader ends first, the pages expire.
async::Task<void> ProgramQueue::release_when_received(txn::RequestId request, Bytes note) {
    const async::GateGuard in_group(group_.gate());
    env::Clock& clock = shared_.env.clock;
    const MonotonicTime end = clock.now() + std::chrono::milliseconds(mvcc::Requests::kRetriedMs);
    for (const std::uint64_t epoch = epoch_; clock.now() < end;) {
        co_await clock.sleep(kReleasePollInterval);
        if (epoch != epoch_ || group_.gate().is_closing()) {
            break;
        }
        const auto row = group_.shard().ledger().node_requests.find(request);
        if (!row || row->note != note) {
            static_cast<void>(
                owner_.propose_now(release_staged_replies(note), /*proposal=*/nullptr));
            break;
        }
    }
}

void ProgramQueue::start_repeating(BatchPtr batch, Bytes note, const mvcc::CommandResult& result) {
    if (tasks_.is_closing()) {
        fail(std::move(batch), programs_stopping().with_unknown_effect());
    } else {
        tasks_.spawn(repeat_staged_replies(std::move(batch), std::move(note), result));
    }
}

async::Task<void> ProgramQueue::repeat_staged_replies(BatchPtr batch,
                                                      Bytes note,
                                                      mvcc::CommandResult result) {
    const async::GateGuard in_group(group_.gate());
    co_await async::yield(shared_.env.scheduler);  // out of the shard's outcome
    std::optional<Bytes> replies;
    Status why = check(*batch);
    Callback<void(async::Fiber&)> work = [&](async::Fiber& fiber) {
        FiberReader reader(shared_.env, group_, fiber, [&] { return check(*batch); });
        replies = load_staged_replies(note, reader);
        why = reader.failure();
    };
    if (why.ok()) {
        co_await async::Fiber::run(std::move(work));
    }
    if (why.ok() && replies) {
        tell_replies(*batch->proposal, *replies, result);
    } else {
        fail(std::move(batch),
             why.ok() ? mvcc::done_without_outcome_status() : why.with_unknown_effect());
    }
}

Status ProgramQueue::log(BatchPtr& batch, Bytes replies, mvcc::Command command) {
    // No replica could decode it.
    if (const std::size_t count = operation_count(command); count > mvcc::kCommandOperationsMax) {
        return {Code::kTooLarge,
                "the request reads or writes " + std::to_string(count) + " records, at most " +
                    std::to_string(mvcc::kCommandOperationsMax) +
                    " are allowed; nothing was done, divide it into several"};
    }
    // A shard that is below the cluster's level rises before the command.
    if (shared_.level < mvcc::kRevisionBreakLevel &&
        !group_.shard().allows(mvcc::kRevisionBreakLevel)) {
        mvcc::remove_revision_breaks(command);
    }
    // After a step of the wall clock, the shard's date differs from the leader's for a moment.
    if (batch->conflicts >= mvcc::kLateRenewalsMax) {
        mvcc::allow_late_renewals(command);
    }
    // A retry can read again. A repeat has no replies yet.
    if (!command.operations.empty() || batch->is_always_logged || replies.empty()) {
        command.control = batch->control;
    }
    Bytes note = batch->staged_note;
    if (command.control && note.empty()) {
        note = replies_to_keep(replies, command);
    }
    if (command.control) {
        command.control->note = note;
        // The shard would refuse it too, but only after the replies have gone through the log.
        if (const auto retried = mvcc::node_request_of(*command.control);
            retried && note.size() > mvcc::Requests::kSmallRepliesBytesMax) {
            KVSTORE_TRY_OK(group_.shard().ledger().node_requests.check_room(
                retried->request, note.size(), clock_.now_ms()));
        }
    }
    // The table would keep a copy of all that a long program has written, so it gets only the keys.
    const bool is_noted_whole = !batch->is_long;
    Logged* const logged =
        std::make_unique<Logged>(*this, std::move(batch), std::move(replies)).release();
    is_proposing_ = is_noted_whole;
    Status taken = owner_.propose_now(command, logged);
    is_proposing_ = false;
    if (!taken.ok()) {
        batch = std::unique_ptr<Logged>(logged)->take_batch();
    }
    return taken;
}

}  // namespace kvstore::replication
