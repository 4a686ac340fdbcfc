#include "replication/strong/forwarded/write_forwarder.h"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "replication/planted_bugs.h"
#include "replication/programs/followed_lanes.h"
#include "replication/replica/expiry_times.h"
#include "replication/replica/forwarded/outcome_list.h"
#include "replication/strong/forwarded/write_server.h"
#include "wire/topics.h"

namespace kvstore::replication {
namespace {

// A leader responds much sooner, whatever happens to it.
constexpr Duration kOutcomeTimeout = std::chrono::seconds(15);
// Programs may wait for slow scripts.
constexpr Duration kProgramOutcomeTimeout = std::chrono::hours(1);
constexpr Duration kResolveTimeout = std::chrono::seconds(2);
constexpr Duration kResolveInterval = std::chrono::milliseconds(20);
// Of a batch with several commands.
constexpr std::size_t kSharedRequestBytesMax = 256U << 10U;
constexpr std::size_t kKeptRequestBytesMax = 1U << 20U;

Status leader_replaced() {
    return {Code::kUnavailable, Effect::kUnknown, "the leader was replaced before it responded"};
}

Status overtaken_status() {
    return {Code::kUnavailable, "the leader refused it, and has accepted a later command"};
}

// Proposers need not know that another node leads, or was too slow.
void report_failure(Proposal* proposal, trace::Span& span, const Status& why) {
    span.fail(code_name(why.code()));
    if (proposal == nullptr) {
        return;
    }
    const bool is_internal =
        why.code() == Code::kNotLeader || why.code() == Code::kDeadlineExceeded;
    const std::string_view text = why.code() == Code::kNotLeader
                                      ? "the shard's leader has changed; try again"
                                      : why.message();
    proposal->on_failed(is_internal ? Status(Code::kUnavailable, why.effect(), std::string(text))
                                    : why);
}

bool is_outdated(const Proposal* proposal) {
    return proposal != nullptr && proposal->is_outdated();
}

}  // namespace

// Owns itself until the transport has ended it, which may be after its batch has gone on without it.
class WriteForwarder::Call final : public rpc::CallSink {
public:
    Call(WriteForwarder& forwarder, Batch& its_batch, ForwardKind its_kind, KnownLeader its_node)
        : batch(its_batch), kind(its_kind), to(its_node), forwarder_(&forwarder) {}
    virtual ~Call() = default;

    void on_answer(rpc::Received answer) override {
        const std::unique_ptr<Call> self(this);
        if (forwarder_ != nullptr) {
            batch.call = nullptr;
            forwarder_->on_response(*this, answer.bytes);
        }
    }
    void on_failed(const Status& why) override {
        const std::unique_ptr<Call> self(this);
        if (forwarder_ != nullptr) {
            batch.call = nullptr;
            forwarder_->on_call_failed(*this, why);
        }
    }
    static void detach_from(Batch& owner) {
        if (Call* const call = std::exchange(owner.call, nullptr)) {
            call->forwarder_ = nullptr;
        }
    }

    Batch& batch;
    const ForwardKind kind;
    const KnownLeader to;

private:
    WriteForwarder* forwarder_;
};

WriteForwarder::WriteForwarder(RouteShared& shared,
                               ShardId shard,
                               LeaderFinder& finder,
                               async::Event& progress)
    : shared_(shared),
      shard_(shard),
      finder_(finder),
      progress_(progress),
      resolve_timer_(shared.env.clock) {}

WriteForwarder::~WriteForwarder() {
    KVSTORE_ASSERT(is_idle() && doubt_count_ == 0);
}

Status WriteForwarder::add(Bytes command, Kind kind, Proposal* proposal) {
    if (shared_.bytes.value() + command.size() + kOverheadBytes > shared_.bytes_max) {
        return {Code::kOverloaded, "too many writes wait for other nodes; try again"};
    }
    append(std::move(command), kind, proposal);
    return {};
}

// They were admitted once, so the limit of bytes does not apply.
void WriteForwarder::put_back(std::vector<ReturnedCommand> commands) {
    if (!refusal_.ok() || has_passed_stranded_) {
        const Status why = refusal_.ok() ? overtaken_status() : refusal_;
        for (const ReturnedCommand& command : commands) {
            command.proposal->on_failed(why);
        }
        return;
    }
    fail_overtaken();
    Writes later = std::exchange(waiting_, {});
    for (ReturnedCommand& command : commands) {
        Write& write = append(std::move(command.encoded), Kind::kCommand, command.proposal);
        // tick() expects rising deadlines.
        write.deadline = later.empty() ? write.deadline : later.begin()->second.deadline;
    }
    while (!later.empty()) {
        Writes::node_type write = later.extract(later.begin());
        write.key() = next_number_++;
        waiting_.insert(waiting_.end(), std::move(write));
    }
}

WriteForwarder::Write& WriteForwarder::append(Bytes command, Kind kind, Proposal* proposal) {
    shared_.bytes += command.size() + kOverheadBytes;
    const std::uint16_t lane = proposal != nullptr ? proposal->lane : 0;
    pack_lane(lane, command);
    Write& write = waiting_.try_emplace(waiting_.end(), next_number_++)->second;
    write.proposal = proposal;
    write.command = std::move(command);
    write.kind = kind;
    write.lane = lane;
    write.deadline = shared_.env.clock.now() + kLeaderTimeout;
    if (is_traced(proposal)) [[unlikely]] {
        write.span = trace::Span(proposal->trace, shared_.env, "route");
        write.span.note("kvstore.shard", shard_.value());
    }
    send_soon();
    return write;
}

void WriteForwarder::tick() {
    watch_old_leader();
    const MonotonicTime now = shared_.env.clock.now();
    while (!waiting_.empty() && waiting_.begin()->second.deadline <= now) {
        fail(waiting_.extract(waiting_.begin()),
             {Code::kUnavailable,
              "no leader of the shard could be reached; retry, or start the nodes that are down. "
              "If most nodes are permanently lost, see `kvstore recover --help`"});
    }
    send_waiting();
}

void WriteForwarder::refuse(const Status& why) {
    refusal_ = why;
    const std::uint64_t end = next_number_;
    while (!waiting_.empty() && waiting_.begin()->first < end) {
        fail(waiting_.extract(waiting_.begin()), why);
    }
}

void WriteForwarder::abandon() {
    while (!batches_.empty()) {
        end_batch(batches_.begin()->second, refusal_.with_unknown_effect());
    }
}

// ---- sending ----

void WriteForwarder::send_soon() {
    if (!waiting_.empty()) {
        shared_.env.scheduler.at_turn_end(*this, Phase::kPropose);
    }
}

void WriteForwarder::fail_overtaken() {
    for (auto at = waiting_.begin(); at != waiting_.end() && at->first < floors_.highest();) {
        const std::uint64_t number = at->first;
        if (floors_.is_overtaken(at->second.lane, number)) {
            fail(waiting_.extract(at), overtaken_status());
        }
        at = waiting_.upper_bound(number);
    }
}

// A proposer that gets an outcome meanwhile may add more.
void WriteForwarder::send_waiting() {
    fail_overtaken();
    if (stranded_at_ && (replica_ == nullptr || !replica_->has_stranded_proposals())) {
        stranded_at_.reset();
        has_passed_stranded_ = false;
    }
    while (!waiting_.empty()) {
        const std::optional<KnownLeader> leader = finder_.find();
        if (!leader) {
            finder_.look_up();
            return;
        }
        if (waits_for_stranded() || !may_send_to(*leader) || !send_first(*leader)) {
            return;
        }
    }
}

// The replica may still return earlier commands. One that lags, or whose disk is full, takes long.
bool WriteForwarder::waits_for_stranded() {
    if (replica_ == nullptr || !replica_->has_stranded_proposals()) {
        return false;
    }
    const MonotonicTime now = shared_.env.clock.now();
    stranded_at_ = stranded_at_.value_or(now);
    has_passed_stranded_ = now - *stranded_at_ >= kOldLeaderTimeout;
    return !has_passed_stranded_;
}

// Of the commands without an outcome. 0: there is none.
std::uint64_t WriteForwarder::last_sent_number() const {
    const auto last = std::find_if(batches_.rbegin(), batches_.rend(), [](const auto& batch) {
        return !batch.second.writes.empty();
    });
    return last != batches_.rend() ? last->second.writes.back().key() : 0;
}

bool WriteForwarder::may_retry_sent() const {
    const auto may_retry = [this](const Writes::node_type& write) {
        return !write.empty() && !floors_.is_overtaken(write.mapped().lane, write.key());
    };
    return std::any_of(batches_.rbegin(), batches_.rend(), [&](const auto& batch) {
        return std::any_of(batch.second.writes.rbegin(), batch.second.writes.rend(), may_retry);
    });
}

bool WriteForwarder::may_send_to(const KnownLeader& leader) {
    const std::uint64_t first = waiting_.begin()->first;
    // A refused command waits until it is known whether later ones were accepted.
    if (doubt_count_ > 0 || last_sent_number() > first) {
        return false;
    }
    if (may_retry_sent() && destination_ != leader) {
        const MonotonicTime now = shared_.env.clock.now();
        diverted_at_ = diverted_at_.value_or(now);
        // watch_old_leader() ends the wait for batches whose outcomes can be found.
        if (now - *diverted_at_ < kOldLeaderTimeout || batches_.rbegin()->second.has_head()) {
            return false;
        }
        floors_.raise_all(first);
    }
    diverted_at_.reset();
    destination_ = leader;
    return true;
}

// Returns: false if the commands have to wait.
bool WriteForwarder::send_first(const KnownLeader& leader) {
    if (is_outdated(waiting_.begin()->second.proposal)) {
        fail(waiting_.extract(waiting_.begin()), {Code::kUnavailable, "the shard had no leader"});
    } else if (leader.node == shared_.self) {
        propose_here(waiting_.extract(waiting_.begin()));
    } else if (const Status sent = send_batch(leader); sent.code() == Code::kTooLarge) {
        fail(waiting_.extract(waiting_.begin()), sent);
    } else if (!sent.ok()) {
        finder_.note_lost(leader);
        return false;
    }
    return true;
}

// Programs travel alone, because they may take long. A request has the trace of its first command.
BatchHead WriteForwarder::next_head() {
    if (sender_id_ == 0) {
        sender_id_ = shared_.env.entropy.next() | 1U;
    }
    if (replica_ != nullptr && replica_->health().ok()) {
        committed_ = std::max(committed_, replica_->readable_index());
    }
    BatchHead head{.sender = sender_id_,
                   .first = next_sequence_,
                   .acknowledged = batches_.empty() ? next_sequence_ : first_batch().head.first,
                   .committed = committed_};
    std::size_t bytes = 0;
    for (const auto& [number, write] : waiting_) {
        bytes += write.command.size();
        if (head.count > 0 && (write.kind == Kind::kPrograms || write.span.is_open() ||
                               bytes > kSharedRequestBytesMax || is_outdated(write.proposal))) {
            break;
        }
        if (++head.count == kBatchWritesMax || write.kind == Kind::kPrograms) {
            break;
        }
    }
    return head;
}

Status WriteForwarder::send_batch(const KnownLeader& leader) {
    const BatchHead head = shared_.level >= kWriteBatchLevel ? next_head() : BatchHead{.count = 1};
    Batch& batch = batches_.try_emplace(batches_.end(), next_batch_id_)->second;
    batch.id = next_batch_id_++;
    batch.head = head;
    batch.leader = leader;
    batch.sent_at = shared_.env.clock.now();
    const ForwardKind kind = batch.has_head() ? ForwardKind::kWrites : ForwardKind::kPropose;
    const Write& first = waiting_.begin()->second;
    encode_request(
        batch, kind, shared_.level > kFirstLevel ? first.span.context() : trace::Context());
    batch.writes.reserve(head.count);
    while (batch.writes.size() < head.count) {
        const Write& write = batch.writes.emplace_back(waiting_.extract(waiting_.begin())).mapped();
        if (batch.has_head()) {
            put_varint(request_, write.command.size());
        }
        request_.append(write.command);
    }
    const bool has_programs = batch.writes.front().mapped().kind == Kind::kPrograms;
    Status started =
        start_call(batch, kind, leader, has_programs ? kProgramOutcomeTimeout : kOutcomeTimeout);
    if (started.ok()) {
        next_sequence_ += head.count;
        return started;
    }
    for (Writes::node_type& write : batch.writes) {
        waiting_.insert(std::move(write));
    }
    batches_.erase(batches_.find(batch.id));
    return started;
}

void WriteForwarder::encode_request(const Batch& batch, ForwardKind kind, trace::Context trace) {
    request_.clear();
    encode_forward_request({.kind = kind,
                            .shard = shard_,
                            .term = batch.leader.term,
                            .trace = trace,
                            .batch = batch.head},
                           request_);
}

// Sends `request_`.
Status WriteForwarder::start_call(Batch& batch,
                                  ForwardKind kind,
                                  KnownLeader to,
                                  Duration timeout) {
    Call::detach_from(batch);
    auto call = std::make_unique<Call>(*this, batch, kind, to);
    const auto deadline = async::Deadline::after(shared_.env.clock.now(), timeout);
    Status started =
        shared_.transport->start_call(to.node, wire::kForwardTopic, request_, deadline, call.get());
    if (started.ok()) {
        batch.call = call.release();
    }
    if (request_.capacity() > kKeptRequestBytesMax) {
        Bytes().swap(request_);
    }
    return started;
}

void WriteForwarder::propose_here(Writes::node_type write) {
    Write& taken = write.mapped();
    release(taken);
    mvcc::Command command;
    Status proposed = mvcc::decode_command(taken.command, command);
    if (proposed.ok()) {
        unpack_ends(command, shared_.clock.wall_ms());
        proposed = replica_->propose(command, taken.proposal);
    }
    if (!proposed.ok()) {
        report_failure(taken.proposal, taken.span, proposed);
    }
}

// ---- outcomes ----

void WriteForwarder::on_response(const Call& call, ByteView bytes) {
    Batch& batch = call.batch;
    if (call.kind == ForwardKind::kPropose) {
        // Such a leader does not say whether it has refused an earlier command.
        deliver(batch, {.kind = ListedOutcome::Kind::kResults, .body = bytes}, Gap::kPossible);
        end_batch(batch, {});
        return;
    }
    const Result<BatchResponse> response = decode_batch_response(bytes);
    if (!response.ok()) {
        on_call_failed(call, response.status().with_unknown_effect());
        return;
    }
    committed_ = std::max(committed_, response->committed);
    if (call.kind == ForwardKind::kLostOutcomes) {
        end_doubt(batch, *response);
        return;
    }
    Status lost = take_outcomes(batch, *response);
    if (batch.writes.empty()) {
        end_batch(batch, {});
        return;
    }
    if (lost.ok()) {
        encode_request(batch, ForwardKind::kMoreOutcomes);
        lost = start_call(batch, ForwardKind::kMoreOutcomes, batch.leader, kOutcomeTimeout);
    }
    if (!lost.ok()) {
        lose_response(batch, lost);
    }
}

void WriteForwarder::on_call_failed(const Call& call, const Status& why) {
    note_failure_of(call.to, why);
    if (call.kind == ForwardKind::kLostOutcomes) {
        return;  // the timer asks again
    }
    if (call.kind == ForwardKind::kMoreOutcomes ||
        (why.effect() == Effect::kUnknown && !planted_bug(bugs::kRouteRetriesUnknown))) {
        lose_response(call.batch, why);
    } else {
        end_batch(call.batch, why);
    }
}

// Returns: an error if the leader does not know an outcome that its successor may know.
Status WriteForwarder::take_outcomes(Batch& batch, const BatchResponse& response) {
    Status lost;
    Decoder list(response.outcomes);
    while (const std::optional<ListedOutcome> outcome = take_outcome(list)) {
        const std::uint64_t at = outcome->sequence - batch.head.first;
        if (at >= batch.writes.size() || batch.writes[at].empty()) {
            continue;
        }
        if (outcome->kind == ListedOutcome::Kind::kFailure && batch.doubt.ok()) {
            const Status why = outcome->failure();
            note_failure_of(batch.leader, why);
            if (why.code() == Code::kUnavailable && why.effect() == Effect::kUnknown) {
                lost = why;
                continue;
            }
        }
        deliver(batch, *outcome, response.has_gap ? Gap::kPossible : Gap::kNone);
    }
    return lost;
}

// Without a gap, an earlier command that is not applied has waited for a lock in another lane.
void WriteForwarder::deliver(Batch& batch, const ListedOutcome& outcome, Gap gap) {
    Writes::node_type write = batch.take(outcome.sequence - batch.head.first);
    Status why = outcome.kind == ListedOutcome::Kind::kFailure ? outcome.failure() : Status();
    if (!why.ok() && why.effect() == Effect::kNone) {
        retry_or_fail(std::move(write), why);
        return;
    }
    if (gap == Gap::kPossible && !planted_bug(bugs::kRouteRetriesOvertaken)) {
        note_overtaking(write);
    }
    release(write.mapped());
    if (why.ok()) {
        why = outcome.replay(write.mapped().proposal);
    }
    if (!why.ok()) {
        report_failure(write.mapped().proposal, write.mapped().span, why.with_unknown_effect());
    }
}

// The command may have been applied, although earlier ones were not.
void WriteForwarder::note_overtaking(const Writes::node_type& write) {
    if (shared_.level < kWriteBatchLevel) {
        floors_.raise_all(write.key());
        return;
    }
    floors_.raise(write.mapped().lane, write.key());
    if (write.mapped().kind != Kind::kPrograms) {
        return;
    }
    mvcc::Command batch;
    const Status decoded = mvcc::decode_command(write.mapped().command, batch);
    if (!decoded.ok()) {
        return;  // no leader can have run it
    }
    for (const std::uint16_t lane : followed_lanes(batch.operations.front().key)) {
        floors_.raise(lane, write.key());
    }
}

void WriteForwarder::note_failure_of(const KnownLeader& leader, const Status& why) {
    if (why.code() == Code::kNotLeader) {
        finder_.note_refused(leader);
    } else if (why.code() == Code::kUnavailable || why.code() == Code::kDeadlineExceeded) {
        finder_.note_lost(leader);
    }
}

void WriteForwarder::retry_or_fail(Writes::node_type write, const Status& why) {
    const bool is_undone = why.effect() == Effect::kNone || planted_bug(bugs::kRouteRetriesUnknown);
    const bool is_temporary =
        is_undone && (why.code() == Code::kNotLeader || why.code() == Code::kUnavailable);
    if (is_temporary && refusal_.ok() && !floors_.is_overtaken(write.mapped().lane, write.key()) &&
        shared_.env.clock.now() < write.mapped().deadline) {
        waiting_.insert(std::move(write));
        // A leader that is unavailable is not asked again before the next tick.
        if (why.code() == Code::kNotLeader) {
            send_soon();
        }
        return;
    }
    if (why.effect() == Effect::kUnknown) {
        note_overtaking(write);
    }
    fail(std::move(write), is_temporary && !refusal_.ok() ? refusal_ : why);
}

// `why` is for the commands that have no outcome yet.
void WriteForwarder::end_batch(Batch& batch, const Status& why) {
    KVSTORE_ASSERT(batch.writes.empty() || !why.ok());
    Call::detach_from(batch);
    for (std::size_t at = 0; at < batch.writes.size(); ++at) {
        if (!batch.writes[at].empty()) {
            retry_or_fail(batch.take(at), why);
        }
    }
    if (!batch.doubt.ok() && --doubt_count_ == 0) {
        resolve_timer_.cancel();
        send_soon();
    }
    batches_.erase(batches_.find(batch.id));
    if (is_idle()) {
        floors_.forget_lanes();
    }
    if (!refusal_.ok()) {
        progress_.set();
    }
}

// The command leaves the forwarder, so those that have waited for it may go on.
void WriteForwarder::release(const Write& write) {
    shared_.bytes -= write.command.size() + kOverheadBytes;
    send_soon();
}

void WriteForwarder::fail(Writes::node_type write, const Status& why) {
    release(write.mapped());
    report_failure(write.mapped().proposal, write.mapped().span, why);
}

WriteForwarder::Writes::node_type WriteForwarder::Batch::take(std::size_t at) {
    Writes::node_type write = std::move(writes[at]);
    while (!writes.empty() && writes.back().empty()) {
        writes.pop_back();
    }
    return write;
}

// ---- lost responses ----

// A leader that is cut off is silent for seconds, while another has long taken over.
void WriteForwarder::watch_old_leader() {
    const MonotonicTime now = shared_.env.clock.now();
    if (!batches_.empty() && now - first_batch().sent_at > kOldLeaderTimeout) {
        finder_.look_up();
    }
    const std::optional<KnownLeader> leader = batches_.empty() ? std::nullopt : finder_.find();
    if (!leader || leader->term <= first_batch().leader.term) {
        succeeded_at_.reset();
        return;
    }
    succeeded_at_ = succeeded_at_.value_or(now);
    if (now - *succeeded_at_ < kOldLeaderTimeout) {
        return;
    }
    succeeded_at_.reset();
    for (auto next = batches_.begin();
         next != batches_.end() && next->second.leader.term < leader->term;) {
        if (Batch& batch = next++->second; batch.doubt.ok()) {
            lose_response(batch, leader_replaced());
        }
    }
}

void WriteForwarder::lose_response(Batch& batch, const Status& why) {
    KVSTORE_ASSERT(batch.doubt.ok());
    if (!batch.has_head()) {
        end_batch(batch, why.with_unknown_effect());
        return;
    }
    const MonotonicTime now = shared_.env.clock.now();
    Call::detach_from(batch);
    batch.doubt = why.with_unknown_effect();
    batch.doubt_deadline = now + kLeaderTimeout;
    if (doubt_count_++ == 0) {
        resolve_timer_.start(now, [this] { resolve_doubts(); });
    }
}

void WriteForwarder::resolve_doubts() {
    resolve_timer_.start(shared_.env.clock.now() + kResolveInterval, [this] { resolve_doubts(); });
    for (auto next = batches_.begin(); next != batches_.end();) {
        if (Batch& batch = next++->second; !batch.doubt.ok()) {
            resolve(batch);
        }
    }
}

void WriteForwarder::resolve(Batch& batch) {
    const std::optional<KnownLeader> leader = finder_.find();
    const bool leads = leader && leader->node == shared_.self;
    const std::optional<FoundOutcomes> own =
        replica_ != nullptr ? find_past_outcomes(*replica_, batch.leader.term, batch.head)
                            : std::nullopt;
    if (own && (own->is_complete || leads)) {
        end_doubt(
            batch,
            {.has_gap = own->has_gap, .is_complete = own->is_complete, .outcomes = own->list});
    } else if (!refusal_.ok() || shared_.env.clock.now() >= batch.doubt_deadline) {
        end_doubt(batch, {});
    } else if (!leader) {
        finder_.look_up();
    } else if (!leads && (batch.call == nullptr || batch.call->to != *leader)) {
        encode_request(batch, ForwardKind::kLostOutcomes);
        note_failure_of(*leader,
                        start_call(batch, ForwardKind::kLostOutcomes, *leader, kResolveTimeout));
    }
}

void WriteForwarder::end_doubt(Batch& batch, const BatchResponse& response) {
    static_cast<void>(take_outcomes(batch, response));  // these outcomes are final
    const Status why =
        response.is_complete
            ? Status(Code::kUnavailable, "the leader failed before it applied the command")
            : batch.doubt;
    end_batch(batch, why);
}

}  // namespace kvstore::replication
