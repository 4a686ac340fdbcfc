#include "kv/programs/batch_sender.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "base/coding.h"
#include "base/fields.h"
#include "kv/planted_bugs.h"
#include "kv/programs/moved_programs.h"
#include "mvcc/ledger/requests.h"
#include "replication/programs/followed_lanes.h"
#include "replication/programs/long_programs.h"
#include "replication/refusals.h"
#include "replication/replica/lock_queue.h"

namespace kvstore::kv {
namespace {

// A run counts as one call.
constexpr std::size_t kBatchCallsMax = 2048;
constexpr std::size_t kBatchBytesMax = 1U << 20U;
// From the first failure of a batch. Longer than an election.
constexpr Duration kBatchRetryTimeout = std::chrono::seconds(10);
constexpr Duration kBatchRetryPause = std::chrono::milliseconds(20);
constexpr Duration kBusyAfter = replication::LockQueue::kTimeout;
constexpr Duration kBusyCheckInterval = std::chrono::milliseconds(250);
// A shard refuses ids that are minutes old.
constexpr Duration kSenderIdLifetime = std::chrono::minutes(1);
// With the retries of its last batch, an id is used for less than Requests::kRetriedMs.
constexpr Duration kNodeRequestLifetime = std::chrono::seconds(10);

bool needs_own_batch(const ProgramCall& call) {
    return call.request.is_set() || call.runs_alone;
}

// A plain write before it may use up one timeout, and fail alone.
Duration lock_timeout(const ProgramCall& call) {
    return call.follows_lane != 0 ? 2 * kBusyAfter : kBusyAfter;
}

bool is_one_empty_reply(ByteView replies) {
    Decoder from(replies);
    const bool is_done = from.fixed<replication::Ending>() == replication::Ending::kDone;
    return is_done && from.length_prefixed().empty() && from.at_end();
}

mvcc::Command batch_command(ByteView lanes,
                            ByteView programs,
                            std::int64_t flags,
                            const std::optional<mvcc::Control>& control) {
    const mvcc::Operation run{
        .kind = mvcc::OperationKind::kRun, .key = lanes, .argument = programs, .delta = flags};
    return {.operations = {run}, .control = control};
}

async::Task<void> propose_release(Proposer* proposer, ShardId shard, mvcc::Control control) {
    const Inside inside = proposer->core().enter();
    if (inside.status().ok()) {
        co_await async::yield(proposer->core().env().scheduler);  // out of the shard's outcome
        proposer->propose_step(shard, control, async::Deadline::never());
    }
}

// A read would overtake the client's earlier writes that the leader has taken.
bool may_run_without_log(const ProgramCall& call, const Status& refusal) {
    return call.writing != ProgramCall::Writing::kLikely && call.follows_lane == 0 &&
           !call.request.is_set() && replication::is_refused_by_log(refusal);
}

}  // namespace

BatchSender::BatchSender(Programs& programs,
                         KeyspaceHandle keyspace,
                         ShardHandle shard,
                         std::uint32_t* busy_count)
    : programs_(programs),
      core_(programs.core_),
      keyspace_(std::move(keyspace)),
      shard_(std::move(shard)),
      busy_count_(busy_count),
      retry_timer_(core_.env().clock) {}

BatchSender::~BatchSender() {
    KVSTORE_ASSERT(call_count_ == 0);
}

void BatchSender::add(ProgramCall* call) {
    ++call_count_;
    waiting_.push_back({.call = call, .since = core_.env().clock.now()});
    send_soon();
}

bool BatchSender::is_idle() const {
    return call_count_ == 0 && sent_.empty() &&
           std::ranges::all_of(long_senders_, &BatchSender::is_idle);
}

// A hook at the end of the turn would arm the group's too late for this turn's write to the log.
// A waiting call keeps this object alive until then.
void BatchSender::send_soon() {
    if (sent_.empty() && !waiting_.empty() && !std::exchange(is_send_posted_, true)) {
        core_.env().scheduler.post([this] { send_waiting(); });
    }
}

void BatchSender::send_waiting() {
    KVSTORE_ASSERT(sent_.empty() && call_count_ > 0);
    is_send_posted_ = false;
    gather();
    if (!sent_.empty()) {
        sent_at_ = core_.env().clock.now();
        if (busy_count_ != nullptr) {
            ++*busy_count_;
        }
        choose_control();
        send();
    }
}

void BatchSender::gather() {
    std::vector<Waiting> passed;
    std::size_t bytes = 0;
    trace = {};
    while (!waiting_.empty() && sent_.size() < kBatchCallsMax) {
        const ProgramCall& call = *waiting_.front().call;
        if (paused_senders_.contains(call.sender)) {
            passed.push_back(waiting_.front());
        } else if (sent_.empty() ||
                   (bytes + call.program.size() <= kBatchBytesMax && !needs_own_batch(call) &&
                    !needs_own_batch(*sent_.front().call))) {
            sent_.push_back(waiting_.front());
            bytes += kVarintBytesMax + call.program.size();
            trace = trace.is_set() ? trace : call.program_trace;
        } else {
            break;
        }
        waiting_.pop_front();
    }
    waiting_.insert(waiting_.begin(), passed.begin(), passed.end());
}

void BatchSender::choose_control() {
    control_.reset();
    if (const ProgramCall& first = *sent_.front().call; first.request.is_set()) {
        control_ = {
            .request = first.request, .fingerprint = first.fingerprint, .is_of_programs = true};
    }
    // Without other nodes, no outcome stays unknown that a retry could learn.
    if (core_.view()->metadata.nodes.size() <= 1) {
        return;
    }
    env::Env& env = core_.env();
    const bool has_node_requests = core_.level() >= mvcc::kNodeRequestLevel;
    if (!id_.is_set() || env.clock.now() >= id_expires_ ||
        mvcc::is_node_request(id_) != has_node_requests) {
        id_ = mvcc::make_node_request(
            core_.level(), is_clock_trusted_ ? core_.now_ms() : 0, env.entropy.next());
        id_expires_ =
            env.clock.now() + (has_node_requests ? kNodeRequestLifetime : kSenderIdLifetime);
    }
    ++number_;
    if (!control_) {
        control_ = {
            .request = id_, .fingerprint = number_, .is_of_programs = true, .is_numbered = true};
    } else if (has_node_requests) {
        control_->id = {.coordinator = id_.low, .number = number_};
    }
}

// An empty command with the next number replaces the stored replies, unless a later batch has.
void BatchSender::release_replies() {
    if (auto release = control_ ? mvcc::node_request_of(*control_) : std::nullopt) {
        release->fingerprint = ++number_;
        const ShardId shard = answering_shard()->id();
        async::spawn(propose_release(&programs_.reader_.proposer(), shard, *release));
    }
}

// If an earlier attempt was applied, a retry gets its replies whatever programs it has.
void BatchSender::send() {
    if (asked_key_) {
        ask_child();
        return;
    }
    batch_.clear();
    empty_count_ = count_withdrawn();
    Bytes lanes(replication::kNoFollowedLanes);
    for (const Waiting& sent : sent_) {
        const ProgramCall& call = *sent.call;
        if (call.follows_lane != 0) {
            replication::add_followed_lane(lanes, batch_.size(), call.follows_lane);
        }
        if (call.is_run) {
            batch_.append(call.program, call.run_begin);
        } else {
            put_length_prefixed(batch_, call.is_withdrawn ? ByteView() : call.program);
        }
    }
    const bool is_of_client = control_ && !control_->is_numbered;
    std::int64_t flags = is_of_client || may_be_done_ ? replication::kAlwaysLogged : 0;
    if (is_next_long_) {
        flags |= replication::kIsLongProgram;
    } else if (lane_ == nullptr && !may_be_done_ &&
               core_.level() >= replication::kLongProgramLevel) {
        flags |= replication::kReturnsLongProgram;
    }
    const mvcc::Command command = batch_command(lanes, batch_, flags, control_);
    if (!first_failure_) {
        retry_timer_.start(core_.env().clock.now() + kBusyAfter, [this] { refuse_waiting(); });
    }
    const Status taken =
        shard_->is_gone() ? shard_->check_not_gone() : shard_->group().propose(command, this);
    if (!taken.ok()) {
        on_failed(taken);
    }
}

ShardHandle BatchSender::answering_shard() const {
    return asked_key_ && !keyspace_->is_dropped() ? keyspace_->shard_of(*asked_key_) : shard_;
}

// A child has all request rows of its parents, but the pages of a staged reply only for its own keys.
// Returns: whether another child is to be asked.
bool BatchSender::turn_to_next_child() {
    if (!asked_key_ || asked_end_.empty() || !shard_->contains(asked_end_)) {
        return false;
    }
    asked_key_ = asked_end_;
    return true;
}

// The shard has closed, so no earlier attempt can be applied any more. A retry with one empty program
// gets the replies of such an attempt, or else its own empty reply.
void BatchSender::ask_child() {
    Bytes empty;
    put_length_prefixed(empty, ByteView());
    const mvcc::Command command =
        batch_command(replication::kNoFollowedLanes, empty, replication::kAlwaysLogged, control_);
    empty_count_ = sent_.size();
    const ShardHandle child = answering_shard();
    asked_end_ = child->range_end();
    Status taken = child == shard_ ? mvcc::moved_status() : child->check_not_gone();
    taken = keyspace_->is_dropped() ? keyspace_->check_not_dropped() : taken;
    taken = taken.ok() ? child->group().propose(command, this) : taken;
    if (!taken.ok()) {
        on_failed(taken);
    }
}

std::size_t BatchSender::count_withdrawn() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(sent_, [](const Waiting& sent) { return sent.call->is_withdrawn; }));
}

// A pop must not reach a new leader after its client has left.
bool BatchSender::is_outdated() const {
    return count_withdrawn() > empty_count_;
}

// The batch is slow. Only its own senders keep waiting for it.
void BatchSender::refuse_waiting() {
    const MonotonicTime now = core_.env().clock.now();
    retry_timer_.start(now + kBusyCheckInterval, [this] { refuse_waiting(); });
    std::set<std::uint64_t> patient = paused_senders_;
    for (const Waiting& sent : sent_) {
        patient.insert(sent.call->sender);
    }
    std::vector<ProgramCall*> refused;
    std::erase_if(waiting_, [&](const Waiting& waiting) {
        if (now - waiting.since < kBusyAfter || patient.contains(waiting.call->sender)) {
            return false;
        }
        refused.push_back(waiting.call);
        return true;
    });
    for (ProgramCall* const call : refused) {
        fail(call, replication::busy_status());
    }
}

void BatchSender::on_operation(std::size_t /*at*/, const mvcc::OperationResult& result) {
    replies_ = result.text;
}

void BatchSender::on_command(const mvcc::CommandResult& result) {
    if (replies_.empty()) {
        on_failed({Code::kCorruption, Effect::kUnknown, "the leader sent no reply"});
        return;
    }
    if (asked_key_ && is_one_empty_reply(replies_)) {
        on_moved(mvcc::moved_status());
        return;
    }
    // A batch that was not logged has no stamp.
    if (replies_.size() > mvcc::Requests::kSmallRepliesBytesMax && result.stamp != Version()) {
        release_replies();
    }
    std::size_t answered = 0;
    Decoder replies(replies_);
    while (answered < sent_.size() && !replies.at_end()) {
        const auto ending = replies.fixed<replication::Ending>();
        const ByteView text = replies.length_prefixed();
        ProgramCall* const call = sent_[answered].call;
        if (call->session != nullptr) {
            call->session->note(shard_->id(), result.revision);
        }
        if (call->runs_alone && result.changed && !result.is_repeat) {
            call->on_written(shard_->id(), result.revision);
        }
        bool is_answered = true;
        if (replies.ok() && ending == replication::Ending::kDone) {
            is_answered = reply(call, text, replies_);
        } else if (replies.ok() && ending == replication::Ending::kRefused) {
            Status why;
            Decoder refusal(text);
            take_field(refusal, why);
            is_answered = fail_one(call, why.ok() ? mvcc::done_without_outcome_status() : why);
        } else if (replies.ok() && ending == replication::Ending::kNeedsOtherShards &&
                   !call->is_run) {
            paused_senders_.insert(call->sender);
            async::spawn(run_across(call));
        } else {
            is_answered = fail_one(call, mvcc::done_without_outcome_status());
        }
        answered += is_answered ? 1 : 0;
    }
    end_batch(answered);
    send_soon();
}

bool BatchSender::may_retry(const Status& why) {
    const MonotonicTime now = core_.env().clock.now();
    first_failure_ = first_failure_.value_or(now);
    const bool is_busy = why.code() == Code::kOverloaded || why.code() == Code::kLocked;
    // The leader may learn of a new cluster version later than this node.
    const bool is_early = why.code() == Code::kUnimplemented && mvcc::is_node_request(id_);
    const bool is_temporary = is_outage(why) || is_early || why.code() == Code::kNotLeader ||
                              (is_busy && may_be_done_) ||
                              (why.code() == Code::kMoved && asked_key_);
    return is_temporary && (control_ || !may_be_done_) && !core_.is_refusing() &&
           now - *first_failure_ < kBatchRetryTimeout;
}

bool BatchSender::has_unmovable() const {
    const auto is_unmovable = [](const Waiting& waiting) {
        return !waiting.call->is_movable;
    };
    return sleeping_unmovable_ > 0 || std::ranges::any_of(sent_, is_unmovable) ||
           std::ranges::any_of(waiting_, is_unmovable) ||
           std::ranges::any_of(long_senders_, &BatchSender::has_unmovable);
}

// So that the other clients of this lane need not wait for it.
// Requires: the batch has certainly not been applied.
void BatchSender::hand_over_long_program() {
    ProgramCall* const call = sent_.front().call;
    auto idle = std::ranges::find_if(long_senders_, &BatchSender::is_idle);
    if (idle == long_senders_.end()) {
        idle = long_senders_.insert(
            idle,
            std::make_unique<BatchSender>(programs_, keyspace_, shard_, /*busy_count=*/nullptr));
    }
    BatchSender& other = **idle;
    other.lane_ = this;
    other.lane_sender_ = call->sender;
    other.is_next_long_ = true;
    other.add(call);
    paused_senders_.insert(call->sender);
    --call_count_;
    end_batch(1);
    send_soon();
}

void BatchSender::forget_call() {
    --call_count_;
    if (lane_ != nullptr) {
        lane_->paused_senders_.erase(lane_sender_);
        lane_->send_soon();
    }
}

// Requires: the batch has certainly not been applied.
void BatchSender::on_moved(const Status& why) {
    const std::vector<Waiting> refused = sent_;
    end_batch(sent_.size());
    send_soon();
    for (const Waiting& sent : refused) {
        forget_call();
        async::spawn(
            follow_move(&core_,
                        &programs_,
                        {.keyspace = keyspace_, .from = shard_, .call = sent.call, .why = why}));
    }
}

void BatchSender::on_failed(const Status& why) {
    may_be_done_ = may_be_done_ || why.effect() == Effect::kUnknown;
    const bool may_be_removed = why.code() == Code::kNotFound && keyspace_->may_have_split();
    if ((why.code() == Code::kMoved || may_be_removed) && !may_be_done_) {
        on_moved(why);
        return;
    }
    // Unlike a dropped shard, a removed parent has left the batch's effect to its children.
    if (may_be_removed && !keyspace_->is_dropped()) {
        on_failed(mvcc::moved_status());
        return;
    }
    if (!may_be_done_ && replication::is_same_refusal(why, replication::long_program_status())) {
        hand_over_long_program();
        return;
    }
    if (ProgramCall* const first = sent_.front().call;
        !may_be_done_ && may_run_without_log(*first, why)) {
        paused_senders_.insert(first->sender);
        async::spawn(run_across(first));
        end_batch(1);
        send_soon();
        return;
    }
    // Under a client's request ID, the empty reply would become the outcome. That client retries.
    if (why.code() == Code::kMoved && control_ && control_->is_numbered && !asked_key_) {
        asked_key_ = shard_->range_start();
    }
    // This node's clock is far from the shard's. An id without a time is never too old or too new.
    const bool has_wrong_time = why.code() == Code::kOutOfRange && control_ &&
                                control_->is_numbered && is_clock_trusted_ && !may_be_done_;
    if (has_wrong_time) {
        is_clock_trusted_ = false;
        id_ = {};
    }
    const bool lacks_reply = why.code() == Code::kAlreadyExists && turn_to_next_child();
    if (has_wrong_time || lacks_reply || may_retry(why)) {
        if (has_wrong_time || planted_bug(bugs::kProgramRetriesUnnumbered)) {
            choose_control();
        }
        retry_timer_.start(core_.env().clock.now() + kBatchRetryPause, [this] { send(); });
        return;
    }
    // Only the first program has met the lock, so other clients go on meanwhile.
    if (const Waiting first = sent_.front();
        why.code() == Code::kLocked && !may_be_done_ &&
        core_.env().clock.now() - first.since < lock_timeout(*first.call) && !core_.is_refusing()) {
        paused_senders_.insert(first.call->sender);
        async::spawn(retry_later(first));
        end_batch(1);
    } else if (replication::is_same_refusal(why, replication::locked_by_program_status()) &&
               !may_be_done_) {
        end_batch(fail_one(first.call, replication::busy_status()) ? 1 : 0);
    } else {
        give_up(why);
    }
    send_soon();
}

void BatchSender::give_up(const Status& why) {
    const Code code = why.code() == Code::kNotLeader ? Code::kUnavailable : why.code();
    const Status undone(code, Effect::kNone, std::string(why.message()));
    // A dropped keyspace has no records left that the batch could have changed.
    const bool is_unknown = may_be_done_ && code != Code::kNotFound;
    if (may_be_done_ || is_outage(undone) || code == Code::kOverloaded || code == Code::kNotFound) {
        for (const Waiting& sent : sent_) {
            fail(sent.call, is_unknown ? undone.with_unknown_effect() : undone);
        }
        end_batch(sent_.size());
    } else {
        // The refusal may be due to the first program alone, so the others get their own attempt.
        end_batch(fail_one(sent_.front().call, undone) ? 1 : 0);
    }
    // Those that have waited through the whole outage do not wait through another.
    const MonotonicTime old = core_.env().clock.now() - kBatchRetryTimeout;
    const bool is_slow_to_fail = is_outage(undone) || code == Code::kLocked;
    while (is_slow_to_fail && !waiting_.empty() && waiting_.front().since <= old) {
        ProgramCall* const call = waiting_.front().call;
        waiting_.pop_front();
        fail(call, undone);
    }
}

void BatchSender::end_batch(std::size_t answered) {
    waiting_.insert(
        waiting_.begin(), sent_.begin() + static_cast<std::ptrdiff_t>(answered), sent_.end());
    sent_.clear();
    KVSTORE_ASSERT(sent_at_.has_value());
    sent_at_.reset();
    if (busy_count_ != nullptr) {
        --*busy_count_;
    }
    retry_timer_.cancel();
    first_failure_.reset();
    may_be_done_ = false;
    asked_key_.reset();
    for (Bytes* const buffer : {&batch_, &replies_}) {
        if (buffer->capacity() > kBatchBytesMax / 4) {
            Bytes().swap(*buffer);
        }
        buffer->clear();
    }
}

async::Task<void> BatchSender::run_across(ProgramCall* call) {
    co_await async::yield(core_.env().scheduler);  // out of the shard's outcome
    Result<Bytes> ran = co_await programs_.run_across(keyspace_, call);
    paused_senders_.erase(call->sender);
    if (!call->is_at_last_program()) {
        waiting_.push_front({.call = call, .since = core_.env().clock.now()});
    }
    send_soon();
    ran.ok() ? reply(call, *ran, *ran) : fail_one(call, ran.status());
}

// Its sender's programs go to the back, so that many waiting clients cannot keep others from a turn.
async::Task<void> BatchSender::retry_later(Waiting locked) {
    const std::size_t unmovable = locked.call->is_movable ? 0 : 1;
    sleeping_unmovable_ += unmovable;
    co_await core_.env().clock.sleep(kBatchRetryPause);
    sleeping_unmovable_ -= unmovable;
    const auto is_own = [&locked](const Waiting& other) {
        return other.call->sender == locked.call->sender;
    };
    std::vector<Waiting> own{locked};
    std::ranges::copy_if(waiting_, std::back_inserter(own), is_own);
    std::erase_if(waiting_, is_own);
    waiting_.insert(waiting_.end(), own.begin(), own.end());
    paused_senders_.erase(locked.call->sender);
    send_soon();
}

// The call may be gone after its last outcome.
template <typename Tell>
bool BatchSender::end_program(ProgramCall* call, Tell tell) {
    const ByteView programs = call->program;
    const auto end = static_cast<std::size_t>(call->next_program().end() - programs.begin());
    is_next_long_ = false;
    tell();
    if (end < programs.size()) {
        call->run_begin = end;
        return false;
    }
    forget_call();
    core_.gate().leave();
    return true;
}

bool BatchSender::reply(ProgramCall* call, ByteView reply, Bytes& buffer) {
    return end_program(call, [call, reply, &buffer] { call->on_reply(reply, buffer); });
}

bool BatchSender::fail_one(ProgramCall* call, const Status& why) {
    return end_program(call, [call, &why] { call->on_program_failed(why); });
}

void BatchSender::fail(ProgramCall* call, const Status& why) {
    while (!fail_one(call, why)) {
    }
}

}  // namespace kvstore::kv
