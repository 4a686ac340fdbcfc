#include "kv/programs/batch_sender.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/coding.h"
#include "base/planted_bug.h"
#include "mvcc/ledger/requests.h"
#include "replication/replica/lock_queue.h"

namespace kvstore::kv {
namespace {

constexpr std::size_t kBatchProgramsMax = 2048;
constexpr std::size_t kBatchBytesMax = 1U << 20U;
// From the first failure of a batch. Longer than an election.
constexpr Duration kBatchRetryTimeout = std::chrono::seconds(10);
constexpr Duration kBatchRetryPause = std::chrono::milliseconds(20);
constexpr Duration kBusyAfter = replication::LockQueue::kPatience;
constexpr Duration kBusyCheckInterval = std::chrono::milliseconds(250);
// A shard refuses ids that are minutes old.
constexpr Duration kSenderIdLifetime = std::chrono::minutes(1);
constexpr unsigned kIdTimeShift = 16;

bool needs_own_batch(const ProgramCall& call) {
    return call.request.is_set() || call.runs_alone;
}

}  // namespace

BatchSender::BatchSender(Programs& programs, KeyspaceHandle keyspace, ShardHandle shard)
    : programs_(programs),
      core_(programs.core_),
      keyspace_(std::move(keyspace)),
      shard_(std::move(shard)),
      retry_timer_(core_.env().clock) {}

BatchSender::~BatchSender() {
    KVSTORE_ASSERT(call_count_ == 0);
}

void BatchSender::add(ProgramCall* call) {
    ++call_count_;
    waiting_.push_back({.call = call, .since = core_.env().clock.now()});
    send_soon();
}

void BatchSender::send_soon() {
    if (sent_.empty() && !waiting_.empty()) {
        core_.env().scheduler.at_turn_end(*this, Phase::kPropose);
    }
}

void BatchSender::run_at_turn_end() {
    if (!sent_.empty()) {
        return;
    }
    gather();
    if (!sent_.empty()) {
        sent_at_ = core_.env().clock.now();
        choose_control();
        send();
    }
}

void BatchSender::gather() {
    std::vector<Waiting> passed;
    std::size_t bytes = 0;
    trace = {};
    while (!waiting_.empty() && sent_.size() < kBatchProgramsMax) {
        const ProgramCall& call = *waiting_.front().call;
        if (senders_across_.contains(call.sender)) {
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
        return;
    }
    // Without other nodes, no outcome stays unknown that a retry could learn.
    if (core_.view()->metadata.nodes.size() <= 1) {
        return;
    }
    env::Env& env = core_.env();
    if (!id_.is_set() || env.clock.now() >= id_expires_) {
        id_ = {.high = is_clock_trusted_ ? core_.now_ms() << kIdTimeShift : 0,
               .low = env.entropy.next() | 1U};
        id_expires_ = env.clock.now() + kSenderIdLifetime;
    }
    control_ = {
        .request = id_, .fingerprint = ++number_, .is_of_programs = true, .is_numbered = true};
}

// If an earlier attempt was applied, a retry gets its replies whatever programs it has.
void BatchSender::send() {
    batch_.clear();
    empty_count_ = count_withdrawn();
    for (const Waiting& sent : sent_) {
        put_length_prefixed(batch_, sent.call->is_withdrawn ? ByteView() : sent.call->program);
    }
    const bool is_of_client = control_ && !control_->is_numbered;
    const mvcc::Command command{
        .operations = {{.kind = mvcc::OperationKind::kRun,
                        .argument = batch_,
                        .delta = is_of_client || may_be_done_ ? replication::kAlwaysLogged : 0}},
        .control = control_};
    if (!first_failure_) {
        retry_timer_.start(core_.env().clock.now() + kBusyAfter, [this] { refuse_waiting(); });
    }
    const Status taken =
        shard_->is_gone() ? shard_->check_not_gone() : shard_->group().propose(command, this);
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
    std::set<std::uint64_t> patient = senders_across_;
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
    std::size_t answered = 0;
    Decoder replies(replies_);
    while (answered < sent_.size() && !replies.at_end()) {
        const auto ending = replies.fixed<replication::Ending>();
        const ByteView text = replies.length_prefixed();
        ProgramCall* const call = sent_[answered++].call;
        if (call->session != nullptr) {
            call->session->note(shard_->id(), result.revision);
        }
        if (call->runs_alone && result.changed && !result.is_repeat) {
            call->on_written(shard_->id(), result.revision);
        }
        if (replies.ok() && ending == replication::Ending::kDone) {
            reply(call, text);
        } else if (replies.ok() && ending == replication::Ending::kNeedsOtherShards) {
            senders_across_.insert(call->sender);
            async::spawn(run_across(call));
        } else {
            fail(call, mvcc::done_without_outcome_status());
        }
    }
    if (answered == 0) {
        on_failed({Code::kCorruption, Effect::kUnknown, "the leader sent no reply"});
        return;
    }
    end_batch(answered);
}

bool BatchSender::may_retry(const Status& why) {
    const MonotonicTime now = core_.env().clock.now();
    first_failure_ = first_failure_.value_or(now);
    const bool is_temporary = is_outage(why) || why.code() == Code::kNotLeader ||
                              (why.code() == Code::kOverloaded && may_be_done_);
    return is_temporary && (control_ || !may_be_done_) && !core_.is_refusing() &&
           now - *first_failure_ < kBatchRetryTimeout;
}

void BatchSender::on_failed(const Status& why) {
    may_be_done_ = may_be_done_ || why.effect() == Effect::kUnknown;
    // This node's clock is far from the shard's. An id without a time is never too old or too new.
    const bool has_wrong_time = why.code() == Code::kOutOfRange && control_ &&
                                control_->is_numbered && is_clock_trusted_ && !may_be_done_;
    if (has_wrong_time) {
        is_clock_trusted_ = false;
        id_ = {};
    }
    if (has_wrong_time || may_retry(why)) {
        if (has_wrong_time || planted_bug(PlantedBug::kProgramRetriesUnnumbered)) {
            choose_control();
        }
        retry_timer_.start(core_.env().clock.now() + kBatchRetryPause, [this] { send(); });
        return;
    }
    const Code code = why.code() == Code::kNotLeader ? Code::kUnavailable : why.code();
    const Status undone(code, Effect::kNone, std::string(why.message()));
    // A dropped keyspace has no records left that the batch could have changed.
    const bool is_unknown = may_be_done_ && code != Code::kNotFound;
    // A refusal may be due to the first program alone, so the others get their own attempt.
    const std::size_t failed =
        may_be_done_ || is_outage(undone) || code == Code::kOverloaded ? sent_.size() : 1;
    for (std::size_t i = 0; i < failed; ++i) {
        fail(sent_[i].call, is_unknown ? undone.with_unknown_effect() : undone);
    }
    end_batch(failed);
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
    sent_at_.reset();
    retry_timer_.cancel();
    first_failure_.reset();
    may_be_done_ = false;
    for (Bytes* const buffer : {&batch_, &replies_}) {
        if (buffer->capacity() > kBatchBytesMax / 4) {
            Bytes().swap(*buffer);
        }
        buffer->clear();
    }
    send_soon();
}

async::Task<void> BatchSender::run_across(ProgramCall* call) {
    co_await async::yield(core_.env().scheduler);  // out of the shard's outcome
    const Result<Bytes> ran = co_await programs_.run_across(keyspace_, call);
    senders_across_.erase(call->sender);
    send_soon();
    ran.ok() ? reply(call, *ran) : fail(call, ran.status());
}

void BatchSender::reply(ProgramCall* call, ByteView reply) {
    call->on_reply(reply);
    --call_count_;
    core_.gate().leave();
}

void BatchSender::fail(ProgramCall* call, const Status& why) {
    call->on_program_failed(why);
    --call_count_;
    core_.gate().leave();
}

}  // namespace kvstore::kv
