#include "kv/forward/read_forwarder.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <unordered_map>
#include <utility>

#include "async/scheduler.h"
#include "async/sync.h"
#include "base/assert.h"
#include "env/timer.h"
#include "kv/context/core_context.h"
#include "kv/forward/forward_format.h"
#include "kv/forward/replica_chooser.h"
#include "kv/shard/internal/read_place.h"
#include "trace/span.h"

namespace kvstore::kv {
namespace {

// Counted from a call's first read, so it includes the wait for earlier calls.
constexpr Duration kForwardTimeout = 2 * forward::kServeTimeout;
constexpr Duration kLateCheckInterval = std::chrono::milliseconds(5);
// A call with so many keys takes no further list, so that values of 1 KB fit its response.
constexpr std::size_t kFullCallKeys = 768;
// Of calls under way from one core to one node. Further reads gather in the next call.
constexpr std::size_t kSentCallsMax = 8;
constexpr std::size_t kSpareCallsMax = 16;
// The buffers that an idle list and a spare call may keep.
constexpr std::size_t kIdleListBytesMax = 64U << 10U;
constexpr std::size_t kSpareRequestBytesMax = 64U << 10U;

// The session stays on this node. Where it cannot name a revision, the read is linearizable.
forward::Mode forward_mode(const CallContext& context, const KeyspaceShard& shard) {
    if (is_linearizable(context.consistency) || is_beyond_session(context, shard)) {
        return {};
    }
    if (context.consistency != Consistency::kBounded) {
        return {.consistency = Consistency::kEventual};
    }
    const std::int64_t bound = context.max_staleness / std::chrono::milliseconds(1);
    return {.consistency = Consistency::kBounded,
            .max_staleness_ms =
                static_cast<std::uint32_t>(std::clamp<std::int64_t>(bound, 0, UINT32_MAX))};
}

}  // namespace

// The calls of one core, and the lists that wait for them.
//
// Invariants
//   a list's reads of one shard are in one call, in their order
//   a slot is free exactly when no call has a read of it, except late calls
//   each call that is not spare holds the gate
class ForwardQueue final : private async::TurnEndHook {
public:
    explicit ForwardQueue(CoreContext& core)
        : core_(core), chooser_(core.self()), late_timer_(core.env().clock) {}
    ForwardQueue(const ForwardQueue&) = delete;
    ForwardQueue& operator=(const ForwardQueue&) = delete;
    ~ForwardQueue() override { KVSTORE_ASSERT(unsent_.empty() && sent_.empty()); }

    [[nodiscard]] CoreContext& core() const { return core_; }
    bool start(const CallContext& context, ForwardedReads& list, ForwardWaiter& waiter);
    // Separates a list from its calls, which go on without it.
    void detach(std::size_t number);

private:
    struct Slot {
        ForwardedReads* list = nullptr;  // null: detached
        ForwardWaiter* waiter = nullptr;
        std::size_t pending_count = 0;
        env::TimerId timer{};
        trace::Span span{};
    };

    struct Entry {
        ShardId shard;
        std::size_t slot = 0;
        std::size_t read = 0;
        std::size_t record_count = 0;
    };

    struct Call final : rpc::CallSink {
        virtual ~Call() = default;
        void on_answer(rpc::Received answer) override { queue->complete(*this, answer.bytes); }
        void on_failed(const Status& /*why*/) override { queue->complete(*this, std::nullopt); }

        ForwardQueue* queue = nullptr;
        NodeId node;
        forward::Mode mode;
        async::Deadline deadline;
        MonotonicTime began{};
        Duration timeout{};
        bool is_late = false;  // its lists have gone on without it
        bool is_full = false;
        std::size_t key_count = 0;
        Bytes request;
        std::vector<Entry> entries;
    };

    // Where a shard's reads go while `epoch` is current.
    struct Choice {
        std::uint64_t epoch = 0;
        forward::Mode mode{};
        Call* call = nullptr;  // null: nowhere
    };

    bool add(const CallContext& context, ForwardedReads& list, std::size_t number);
    Call* choose_call(ShardId shard, const forward::Mode& mode);
    Call& open_call(NodeId node, const forward::Mode& mode);
    void close_full_calls();
    void run_at_turn_end() override;
    void watch_for_late_calls();
    void release_late_calls();
    void complete(Call& call, std::optional<ByteView> response);
    void deliver(const Entry& entry, const forward::Answer& answer);
    void wake(std::size_t number);

    CoreContext& core_;
    ReplicaChooser chooser_;
    env::Timer late_timer_;
    std::vector<std::unique_ptr<Call>> unsent_;  // the oldest first
    std::vector<std::unique_ptr<Call>> sent_;
    std::vector<std::unique_ptr<Call>> spare_;
    std::vector<Slot> slots_;
    std::vector<std::size_t> free_slots_;
    std::unordered_map<std::uint64_t, Choice> choices_;  // by shard
    std::uint64_t epoch_ = 1;                            // rises when a call stops taking reads
    std::vector<NodeId> called_;                         // a buffer of choose_call()
};

bool ForwardQueue::start(const CallContext& context, ForwardedReads& list, ForwardWaiter& waiter) {
    KVSTORE_ASSERT(list.queue_ == nullptr && list.answers_.empty());
    env::Env& env = core_.env();
    const MonotonicTime now = env.clock.now();
    if (core_.is_refusing() || core_.level() < forward::kLevel ||
        context.deadline.has_passed(now)) {
        return false;
    }
    if (free_slots_.empty()) {
        free_slots_.push_back(slots_.size());
        slots_.emplace_back();
    }
    list.slot_ = free_slots_.back();
    std::size_t count = 0;
    for (std::size_t i = 0; i < list.size(); ++i) {
        count += add(context, list, i) ? 1 : 0;
    }
    if (count == 0) {
        return false;
    }
    close_full_calls();
    free_slots_.pop_back();
    list.queue_ = this;
    Slot& slot = slots_[list.slot_];
    slot = {.list = &list,
            .waiter = &waiter,
            .pending_count = count,
            .span = trace::Span(context.trace, env, "remote read")};
    slot.span.note("kvstore.shard", list.reads_.front().shard_id.value());
    if (context.deadline.at < now + kForwardTimeout) {
        slot.timer = env.clock.start_timer(context.deadline.at,
                                           [this, number = list.slot_] { wake(number); });
    }
    env.scheduler.at_turn_end(*this, Phase::kSubmit);
    return true;
}

bool ForwardQueue::add(const CallContext& context, ForwardedReads& list, std::size_t number) {
    ForwardedReads::Read& read = list.reads_[number];
    const KeyspaceShard& shard = *read.shard;
    const auto keys = std::span(list.keys_).subspan(read.first_key, read.key_count);
    std::size_t bytes = list.program_.size();
    for (const ByteView key : keys) {
        bytes += key.size();
    }
    // The rest fits a new call, so no call stays empty.
    if (shard.is_gone() || keys.size() > forward::kKeysMax || bytes > forward::kBytesMax / 2) {
        return false;
    }
    forward::Mode mode = forward_mode(context, shard);
    mode.runs_programs = !list.program_.empty();
    Choice& choice = choices_[shard.id().value()];
    if (choice.epoch != epoch_ || choice.mode != mode || choice.call == nullptr) {
        choice = {.epoch = epoch_, .mode = mode, .call = choose_call(shard.id(), mode)};
    }
    Call* const call = choice.call;
    if (call == nullptr || call->key_count + keys.size() > forward::kKeysMax ||
        call->request.size() + bytes > forward::kBytesMax) {
        return false;
    }
    forward::encode_read({.shard = shard.id(),
                          .revision_min = seen_by(context, shard),
                          .omits_values = read.values == ForwardedReads::Values::kOmitted,
                          .keys = keys,
                          .program = list.program_},
                         call->request);
    call->key_count += keys.size();
    if (mode.runs_programs) {
        read.key_count = 1;  // the reply
    }
    call->entries.push_back(
        {.shard = shard.id(), .slot = list.slot_, .read = number, .record_count = read.key_count});
    return true;
}

ForwardQueue::Call* ForwardQueue::choose_call(ShardId shard, const forward::Mode& mode) {
    const cluster::ShardRecord* const record = core_.view()->map->find(shard);
    if (record == nullptr) {
        return nullptr;
    }
    called_.clear();
    for (const auto& call : unsent_) {
        if (!call->is_full) {
            called_.push_back(call->node);
        }
    }
    const std::optional<NodeId> node = chooser_.choose(*record, called_, core_.env().clock.now());
    return node ? &open_call(*node, mode) : nullptr;
}

ForwardQueue::Call& ForwardQueue::open_call(NodeId node, const forward::Mode& mode) {
    for (const auto& call : unsent_) {
        if (call->node == node && call->mode == mode && !call->is_full) {
            return *call;
        }
    }
    const bool is_inside = core_.gate().try_enter();
    KVSTORE_ASSERT(is_inside);
    if (spare_.empty()) {
        spare_.push_back(std::make_unique<Call>());
    }
    Call& call = *unsent_.emplace_back(std::move(spare_.back()));
    spare_.pop_back();
    call.queue = this;
    call.node = node;
    call.mode = mode;
    call.deadline = core_.deadline_after(kForwardTimeout);
    call.began = core_.env().clock.now();
    call.timeout = chooser_.response_timeout(node);
    call.is_late = false;
    call.is_full = false;
    call.key_count = 0;
    call.entries.clear();
    call.request.clear();
    forward::encode_mode(mode, call.request);
    return call;
}

void ForwardQueue::close_full_calls() {
    for (const auto& call : unsent_) {
        if (!call->is_full &&
            (call->key_count >= kFullCallKeys || call->request.size() >= forward::kBytesMax / 4)) {
            call->is_full = true;
            ++epoch_;
        }
    }
}

void ForwardQueue::run_at_turn_end() {
    ++epoch_;
    // Forgets the shards that no longer exist.
    if (choices_.size() > core_.view()->metadata.shards.size()) {
        choices_.clear();
    }
    for (std::unique_ptr<Call>& next : unsent_) {
        Call& call = *next;
        if (std::cmp_greater_equal(std::ranges::count(sent_, call.node, &Call::node),
                                   kSentCallsMax)) {
            continue;
        }
        sent_.push_back(std::move(next));
        const Status sent = core_.own_host().forward_reads(
            call.node, call.entries.at(0).shard, call.request, call.deadline, &call);
        if (!sent.ok()) {
            // Later, because waiters may start new reads.
            core_.env().scheduler.post([this, &call] { complete(call, std::nullopt); });
        }
    }
    std::erase(unsent_, nullptr);
    watch_for_late_calls();
}

void ForwardQueue::watch_for_late_calls() {
    if (!sent_.empty() && !late_timer_.is_running()) {
        late_timer_.start(core_.env().clock.now() + kLateCheckInterval,
                          [this] { release_late_calls(); });
    }
}

// A frozen follower must not hold up reads that the leader can serve. The call goes on, because its
// response tells whether the node was only slow.
void ForwardQueue::release_late_calls() {
    const MonotonicTime now = core_.env().clock.now();
    std::vector<Entry> released;
    for (const auto* calls : {&sent_, &unsent_}) {
        for (const auto& call : *calls) {
            if (!call->is_late && now - call->began >= call->timeout) {
                call->is_late = call->is_full = true;
                ++epoch_;
                chooser_.avoid(call->node, ShardId(), now);
                released.insert(released.end(), call->entries.begin(), call->entries.end());
            }
        }
    }
    for (const Entry& entry : released) {
        deliver(entry, forward::Answer());
    }
    watch_for_late_calls();
}

void ForwardQueue::complete(Call& call, std::optional<ByteView> response) {
    const MonotonicTime now = core_.env().clock.now();
    if (response) {
        chooser_.note_response(call.node);
    } else {
        chooser_.avoid(call.node, ShardId(), now);
    }
    bool is_healthy = response.has_value();
    Decoder from(response.value_or(ByteView()));
    for (const Entry& entry : call.entries) {
        const forward::Answer answer =
            response ? forward::decode_answer(from, entry.record_count) : forward::Answer();
        if (answer.outcome == forward::Outcome::kUnavailable) {
            chooser_.avoid(call.node, entry.shard, now);
            is_healthy = false;
        }
        if (!call.is_late) {
            deliver(entry, answer);
        }
    }
    if (is_healthy) {
        // One pause of the node must not make the next one cost as much.
        chooser_.note_latency(call.node, std::min(now - call.began, call.timeout / 2));
    }
    const auto owner = std::ranges::find(sent_, &call, &std::unique_ptr<Call>::get);
    if (spare_.size() < kSpareCallsMax && call.request.capacity() <= kSpareRequestBytesMax) {
        spare_.push_back(std::move(*owner));
    }
    sent_.erase(owner);
    if (sent_.empty()) {
        late_timer_.cancel();
    }
    if (!unsent_.empty()) {
        core_.env().scheduler.at_turn_end(*this, Phase::kSubmit);
    }
    core_.gate().leave();
}

// The list copies its answers, so that a client that stops reading holds none of another's.
void ForwardQueue::deliver(const Entry& entry, const forward::Answer& answer) {
    Slot& slot = slots_[entry.slot];
    if (slot.list != nullptr && answer.outcome == forward::Outcome::kAnswered) {
        ForwardedReads::Read& read = slot.list->reads_[entry.read];
        read.revision = answer.revision;
        read.answer_begin = static_cast<std::uint32_t>(slot.list->answers_.size());
        read.answer_size = static_cast<std::uint32_t>(answer.records.size());
        slot.list->answers_.append(answer.records);
    }
    KVSTORE_ASSERT(slot.pending_count > 0);
    if (--slot.pending_count == 0) {
        wake(entry.slot);
        free_slots_.push_back(entry.slot);
    }
}

void ForwardQueue::wake(std::size_t number) {
    if (ForwardedReads* const list = slots_[number].list) {
        detach(number);
        list->decode_answers();
        slots_[number].waiter->on_forwarded();
    }
}

void ForwardQueue::detach(std::size_t number) {
    Slot& slot = slots_[number];
    std::exchange(slot.list, nullptr)->queue_ = nullptr;
    slot.span.end();
    if (slot.timer != env::TimerId()) {
        core_.env().clock.cancel_timer(slot.timer);
    }
}

void ForwardedReads::decode_answers() {
    records_.resize(keys_.size());
    std::set<ShardId> unanswered;
    for (Read& read : reads_) {
        read.is_answered =
            read.answer_size != 0 && !unanswered.contains(read.shard_id) &&
            forward::decode_records(ByteView(answers_).substr(read.answer_begin, read.answer_size),
                                    std::span(records_).subspan(read.first_key, read.key_count));
        if (!read.is_answered) {
            unanswered.insert(read.shard_id);
        }
    }
}

void ForwardedReads::clear() {
    if (queue_ != nullptr) {
        queue_->detach(slot_);
    }
    reads_.clear();
    keys_.clear();
    records_.clear();
    answers_.clear();
    program_ = {};
    if (held_bytes() > kIdleListBytesMax) {
        reads_.shrink_to_fit();
        keys_.shrink_to_fit();
        records_.shrink_to_fit();
        answers_.shrink_to_fit();
    }
}

std::size_t ForwardedReads::held_bytes() const {
    return (reads_.capacity() * sizeof(Read)) + (keys_.capacity() * sizeof(ByteView)) +
           (records_.capacity() * sizeof(std::optional<mvcc::Record>)) + answers_.capacity();
}

ReadForwarder::ReadForwarder(CoreContext& core) : queue_(std::make_unique<ForwardQueue>(core)) {}

ReadForwarder::~ReadForwarder() = default;

bool ReadForwarder::start(const CallContext& context,
                          ForwardedReads& reads,
                          ForwardWaiter& waiter) {
    return queue_->start(context, reads, waiter);
}

async::Task<std::optional<Bytes>> ReadForwarder::run_program(const CallContext* context,
                                                             ShardHandle shard,
                                                             const std::vector<Bytes>* keys,
                                                             const Bytes* program) {
    struct Waiter final : ForwardWaiter {
        explicit Waiter(async::Scheduler& scheduler) : done(scheduler) {}
        virtual ~Waiter() = default;
        void on_forwarded() override { done.set({}); }
        async::OneShot<std::monostate> done;
    };
    KVSTORE_ASSERT(!program->empty());
    if (keys->empty()) {
        co_return std::nullopt;
    }
    ForwardedReads list;
    list.program_ = *program;
    list.add(*shard, keys->front());
    for (const Bytes& key : std::span(*keys).subspan(1)) {
        list.add_key(key);
    }
    Waiter waiter(queue_->core().env().scheduler);
    if (start(*context, list, waiter)) {
        co_await waiter.done;
    }
    const auto reply = list.is_answered(0) ? list.records(0).front() : std::nullopt;
    if (!reply) {
        co_return std::nullopt;
    }
    context->note_seen(shard->id(), list.revision(0));
    co_return Bytes(reply->value);
}

}  // namespace kvstore::kv
