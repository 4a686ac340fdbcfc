#include "replication/cores/foreign_group.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/assert.h"

namespace kvstore::replication {
namespace {

constexpr std::size_t kSpareCallsMax = 16'384;
constexpr std::size_t kKeptRecordsMax = 4096;
// The shared date is rounded, so it can be this far ahead of the one on the shard's core.
constexpr std::int64_t kDateErrorMs = 1;

Status on_another_core() {
    return {Code::kUnavailable, "the shard is on another core"};
}

}  // namespace

// Lifetime  Owns itself from its call to its reply.
class ShardCaller::Call final : public env::CoreCaller {
public:
    explicit Call(ShardCaller& caller) : caller_(caller) {}
    virtual ~Call() = default;

    void on_reply(ByteView reply) override {
        if (proposal != nullptr) {
            caller_.tell_outcome(head, Decoder(reply), proposal);
        } else if (read != nullptr) {
            caller_.tell_records(Decoder(reply), read);
        }
        caller_.room_.on_taken(reply.size());
        std::unique_ptr<Call> self(this);
        if (caller_.spare_.size() < kSpareCallsMax) {
            caller_.spare_.push_back(std::move(self));
        }
    }
    void on_unserved() override {
        Bytes reply;
        put_fixed(reply, ReplyItem::kFailed);
        env::put_status(reply, {Code::kUnavailable, "the server is stopping"});
        on_reply(reply);
    }

    CallHead head;
    Proposal* proposal = nullptr;
    KeysRead* read = nullptr;

private:
    ShardCaller& caller_;
};

ShardCaller::ShardCaller(env::Env& env,
                         env::CoreLink& link,
                         const SharedClock& clock,
                         ReplyRoom& room)
    : env_(env), link_(link), clock_(clock), room_(room) {}

ShardCaller::~ShardCaller() = default;

Bytes& ShardCaller::begin_call(CallHead head) {
    put_fixed(request_, head);
    return request_;
}

Bytes& ShardCaller::begin_proposal(CallHead head, const Proposal* proposal) {
    if (proposal == nullptr) {
        return begin_call(head);
    }
    head.lane = proposal->lane;
    head.is_traced = proposal->trace.is_set();
    Bytes& request = begin_call(head);
    if (head.is_traced) [[unlikely]] {
        put_fixed(request, proposal->trace);
    }
    return request;
}

Status ShardCaller::end_call(env::CoreId core, CallHead head, Proposal* proposal, KeysRead* read) {
    if (spare_.empty()) {
        spare_.push_back(std::make_unique<Call>(*this));
    }
    Status sent = link_.call(core, request_, spare_.back().get());
    recycle(request_, kRecycledBytesMax);
    if (sent.ok()) {
        Call* const call = spare_.back().release();
        spare_.pop_back();
        call->head = head;
        call->proposal = proposal;
        call->read = read;
    }
    return sent;
}

void ShardCaller::tell_outcome(CallHead head, Decoder reply, Proposal* proposal) {
    auto item = reply.fixed<ReplyItem>();
    for (std::size_t at = 0; item == ReplyItem::kOperation; ++at) {
        const mvcc::OperationResult result = take_result(reply);
        const auto keys = reply.fixed<KeyCounts>();
        KVSTORE_ASSERT(reply.ok());
        if (head.kind == CallKind::kCommand) {
            told_ = {.shard = head.shard, .keys = keys};
        }
        proposal->on_operation(at, result);
        item = reply.fixed<ReplyItem>();
    }
    told_.reset();
    if (item == ReplyItem::kCommand) {
        proposal->on_command(reply.fixed<mvcc::CommandResult>());
    } else {
        proposal->on_failed(env::take_status(reply));
    }
}

void ShardCaller::tell_records(Decoder reply, KeysRead* read) {
    const auto item = reply.fixed<ReplyItem>();
    if (item == ReplyItem::kMustWait) {
        read->on_must_wait();
        return;
    }
    if (item == ReplyItem::kFailed) {
        read->on_read_failed(env::take_status(reply));
        return;
    }
    while (!reply.at_end()) {
        records_.push_back(take_record(reply));
        KVSTORE_ASSERT(reply.ok());
    }
    read->on_records(records_);
    records_.clear();
    if (records_.capacity() > kKeptRecordsMax) {
        records_.shrink_to_fit();
    }
}

// ---- packets ----

ForeignGroup::ForeignGroup(ShardCaller& caller, const ShardPlace& place)
    : Group(place.core),
      caller_(caller),
      shard_(place.shard),
      epoch_(place.epoch),
      there_(place.core),
      core_(caller.env_.cores.self().value()),
      window_(place.window) {}

Status ForeignGroup::propose(const mvcc::Operation& operation, Proposal* proposal) {
    const CallHead head = head_of(CallKind::kOperation);
    put_operation(caller_.begin_proposal(head, proposal), operation);
    return caller_.end_call(there_, head, proposal, /*read=*/nullptr);
}

Status ForeignGroup::propose(const mvcc::Command& command, Proposal* proposal) {
    const CallHead head = head_of(CallKind::kCommand);
    put_command(caller_.begin_proposal(head, proposal), command);
    return caller_.end_call(there_, head, proposal, /*read=*/nullptr);
}

bool ForeignGroup::send_read(std::span<const ByteView> keys, KeysRead* read) {
    if (!can_read_now()) {
        return false;
    }
    const CallHead head = head_of(CallKind::kReadInTurn);
    Bytes& request = caller_.begin_call(head);
    for (const ByteView key : keys) {
        put_length_prefixed(request, key);
    }
    return caller_.end_call(there_, head, /*proposal=*/nullptr, read).ok();
}

// ---- the window ----

Duration ForeignGroup::staleness() const {
    if (can_read_now()) {
        return Duration::zero();
    }
    return find_reader() != nullptr ? window_->consensus.staleness(caller_.env_.clock.now())
                                    : Duration::max();
}

// The window is checked first, so that the index is of the replica that find() reads, and again,
// so that it is of before the shard closed.
Index ForeignGroup::readable_index() const {
    const Index applied = window_->readers != nullptr ? window_->applied.load() : Index();
    return window_->readers != nullptr ? applied : Index();
}

// As ShardClock::now_ms().
std::uint64_t ForeignGroup::now_ms() const {
    if (!can_read_now() && find_reader() == nullptr) {
        return caller_.wall_ms() + static_cast<std::uint64_t>(ahead_ms());
    }
    const MonotonicTime counted = caller_.clock_.counted(caller_.env_.clock);
    std::int64_t now =
        std::chrono::floor<std::chrono::milliseconds>(counted - window_->time_zero.load()).count();
    if (!window_->leads) {
        const auto date = static_cast<std::int64_t>(caller_.clock_.earliest_ms(counted));
        now = std::max(now, date + window_->noted_ahead_ms - kDateErrorMs);
    }
    return static_cast<std::uint64_t>(now);
}

bool ForeignGroup::may_have_expired(const mvcc::Record& record, std::uint64_t now_ms) const {
    // The caller may have asked for the time before the window opened.
    // A follower's own core judges the keys that expire within the margin.
    const std::uint64_t now =
        std::max(now_ms, this->now_ms()) + (window_->leads ? 0 : NodeClock::kLeaderAheadMsMax);
    return record.has_expired(now) || now >= ShardClock::kPublishedMsMax;
}

ReplicaFacts ForeignGroup::facts() {
    const std::optional<ShardCaller::Told>& told = caller_.told_;
    ReplicaFacts facts;
    if (!has_replica()) {
        return facts;
    }
    facts.revision = revision();
    const bool is_told = told && told->shard == shard_;
    facts.key_count = is_told ? told->keys.all : window_->state.key_count();
    facts.expiring_key_count = is_told ? told->keys.expiring : window_->state.expiring_key_count();
    facts.history_ms = window_->state.history_ms();
    facts.applied = window_->applied;
    facts.expired_count = window_->expired_count;
    facts.clock_ahead_ms = window_->noted_ahead_ms;
    return facts;
}

storage::PointReader* ForeignGroup::find_reader() const {
    const PointReaders* const readers = window_->readers;
    return readers != nullptr ? (*readers)[core_].get() : nullptr;
}

void ForeignGroup::hint(ByteView key) {
    if (storage::PointReader* const reader = find_reader()) {
        reader->hint(key);
    }
}

storage::Lookup ForeignGroup::find(ByteView key, std::uint64_t now_ms, mvcc::Record* record) {
    storage::PointReader* const reader = find_reader();
    if (reader == nullptr) {
        return storage::Lookup::kMustWait;
    }
    constexpr std::uint8_t kReadsToldAtOnce = 16;
    if (++read_count_ % kReadsToldAtOnce == 0) {
        window_->far_read_count.fetch_add(kReadsToldAtOnce, std::memory_order_relaxed);
    }
    recycle(caller_.row_, kRecycledBytesMax);
    const storage::Lookup found = window_->state.find(*reader, key, &caller_.row_, record);
    if (found == storage::Lookup::kFound && record->expires_at_ms != 0 &&
        may_have_expired(*record, now_ms)) {
        return storage::Lookup::kMustWait;
    }
    return found;
}

// ---- what only the shard's core does ----

async::Task<Result<Bytes>> ForeignGroup::ask(Bytes /*request*/,
                                             AskWhom /*whom*/,
                                             async::Deadline /*deadline*/) {
    co_return on_another_core();
}

async::Task<Status> ForeignGroup::read_barrier(async::Deadline /*deadline*/) {
    co_return on_another_core();
}

async::Task<Status> ForeignGroup::wait_applied(Revision /*revision*/,
                                               async::Deadline /*deadline*/) {
    co_return on_another_core();
}

async::Task<Result<LoadedRecord>> ForeignGroup::load(Bytes /*key*/,
                                                     std::uint64_t /*now_ms*/,
                                                     Bytes* /*stored*/) {
    co_return on_another_core();
}

async::Task<Status> ForeignGroup::read(ViewWork /*work*/) {
    co_return on_another_core();
}

async::Task<Result<mvcc::ScanPage>> ForeignGroup::scan_past(mvcc::ScanRequest /*request*/,
                                                            async::Deadline /*deadline*/) {
    co_return on_another_core();
}

Status ForeignGroup::read_at_once(ViewWork /*work*/) {
    return on_another_core();
}

}  // namespace kvstore::replication
