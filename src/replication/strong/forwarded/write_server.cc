#include "replication/strong/forwarded/write_server.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "mvcc/outcome_codec.h"
#include "replication/planted_bugs.h"
#include "replication/replica/expiry_times.h"

namespace kvstore::replication {
namespace {

// A response of this size takes no further outcome, so the largest outcome still fits a frame.
constexpr std::size_t kFullResponseBytes = 2U << 20U;
constexpr Duration kUnfetchedTimeMax = std::chrono::seconds(15);

Status outcome_too_large() {
    return {Code::kTooLarge, Effect::kUnknown, "the outcome is too large to be sent"};
}

// A command with a call of its own, below kWriteBatchLevel. Owns itself until it has its outcome.
class RemoteProposal final : public Proposal {
public:
    explicit RemoteProposal(rpc::Responder responder) : responder_(std::move(responder)) {}
    virtual ~RemoteProposal() = default;

    void on_operation(std::size_t at, const mvcc::OperationResult& result) override {
        writer_.on_operation(at, result);
    }
    void on_command(const mvcc::CommandResult& result) override {
        writer_.on_command(result);
        if (writer_.is_whole()) {
            responder_.answer(writer_.bytes());
        } else {
            responder_.fail(outcome_too_large());
        }
        delete this;
    }
    void on_failed(const Status& why) override {
        responder_.fail(why);
        delete this;
    }

private:
    rpc::Responder responder_;
    mvcc::OutcomeWriter writer_;
};

bool leads_in(const RaftGroup& replica, Term term) {
    return replica.is_leader() && replica.term() == term;
}

Status check_takes_writes(const RaftGroup& replica, Term term) {
    if (!leads_in(replica, term)) {
        return {Code::kNotLeader, "this node does not lead the shard in that term"};
    }
    if (!replica.takes_proposals()) {
        return {Code::kUnavailable, "leadership is being transferred"};
    }
    return {};
}

FoundOutcomes find_cached(RaftGroup& replica, Term term, const BatchHead& head) {
    // A replica without a log records no origins.
    if (!replica.raft_status()) {
        return {};
    }
    return replica.apply_loop().outcomes().find({.sender = head.sender,
                                                 .first = head.first,
                                                 .end = head.first + head.count,
                                                 .term = term,
                                                 .committed = head.committed});
}

void respond_with(rpc::Responder responder, const BatchResponse& response) {
    Bytes encoded;
    encode_batch_response(response, encoded);
    responder.answer(encoded);
}

}  // namespace

// Terms never fall along a log, so all entries of `term` that will ever commit are applied by then.
std::optional<FoundOutcomes> find_past_outcomes(RaftGroup& replica,
                                                Term term,
                                                const BatchHead& head) {
    if (!replica.health().ok() || replica.apply_loop().meta().term <= term) {
        return std::nullopt;
    }
    return find_cached(replica, term, head);
}

struct WriteServer::Sender {
    SenderProgress progress;
    std::uint64_t next = 0;         // lower numbers are refused
    std::uint64_t unknown_end = 0;  // follows the last command that failed with an unknown effect
    bool is_forgotten = false;
    std::map<std::uint64_t, std::unique_ptr<Batch>> batches;  // by their first numbers
};

// The commands of one call, until their sender has all outcomes.
//
// The first response does not wait for commands that wait for a lock. They would delay other
// clients, and perhaps the transaction that holds the lock.
//
// Lifetime  Owned by its sender, which it keeps alive. It removes itself after its last response.
class WriteServer::Batch {
public:
    class Member final : public Proposal {
    public:
        virtual ~Member() = default;

        void on_operation(std::size_t at, const mvcc::OperationResult& result) override {
            writer.add_operation(at, result, mvcc::OutcomeWriter::kBytesMax);
        }
        void on_command(const mvcc::CommandResult& result) override {
            if (!writer.add_command(source.sequence, result, batch->list())) {
                writer.add_failure(source.sequence, outcome_too_large(), batch->list());
            }
            batch->end(*this);
        }
        void on_put(const mvcc::CommandResult& result, bool had_previous) override {
            add_put_outcome(source.sequence, result, had_previous, batch->list());
            batch->end(*this);
        }
        void on_failed(const Status& why) override {
            Sender& sender = *batch->sender_;
            sender.progress.gap_end = std::max(sender.progress.gap_end, source.sequence + 1);
            if (why.effect() == Effect::kUnknown) {
                sender.unknown_end = std::max(sender.unknown_end, source.sequence + 1);
            }
            writer.add_failure(source.sequence, why, batch->list());
            batch->end(*this);
        }

        Batch* batch = nullptr;
        CommandOrigin source;
        OutcomeListWriter writer;
        bool is_awaited = true;  // by the first response
    };

    Batch(std::shared_ptr<Sender> sender, const BatchHead& head, Index committed)
        : sender_(std::move(sender)),
          first_(head.first),
          committed_(committed),
          members_(head.count),
          pending_count_(head.count),
          awaited_count_(head.count) {
        std::uint64_t sequence = first_;
        for (Member& member : members_) {
            member.batch = this;
            member.source = {.sender = &sender_->progress, .sequence = sequence++};
            member.origin = &member.source;
        }
    }

    [[nodiscard]] std::vector<Member>& members() { return members_; }
    [[nodiscard]] bool is_pending() const { return pending_count_ > 0; }
    [[nodiscard]] MonotonicTime last_call() const { return last_call_; }
    void stop_awaiting(Member& member) {
        awaited_count_ -= std::exchange(member.is_awaited, false) ? 1 : 0;
    }
    // May destroy the batch.
    void add_call(rpc::Responder responder, MonotonicTime now) {
        responder_ = std::move(responder);
        last_call_ = now;
        respond_if_due();
    }

private:
    Bytes& list() {
        return lists_.empty() || lists_.back().size() >= kFullResponseBytes ? lists_.emplace_back()
                                                                            : lists_.back();
    }
    void end(Member& member) {
        KVSTORE_ASSERT(pending_count_ > 0);
        --pending_count_;
        stop_awaiting(member);
        respond_if_due();
    }
    void respond_if_due() {
        if (responder_ && awaited_count_ == 0 && !lists_.empty()) {
            respond_with(*std::move(responder_),
                         {.has_gap = sender_->progress.has_gap(),
                          .committed = committed_,
                          .outcomes = lists_.front()});
            responder_.reset();
            lists_.erase(lists_.begin());
        }
        if (!is_pending() && (lists_.empty() || sender_->is_forgotten)) {
            const auto self = sender_->batches.extract(first_);
            KVSTORE_ASSERT(!self.empty());
        }
    }

    const std::shared_ptr<Sender> sender_;
    const std::uint64_t first_;
    const Index committed_;
    std::vector<Member> members_;
    std::size_t pending_count_;
    std::size_t awaited_count_;
    std::vector<Bytes> lists_;  // of outcomes, one for each further response
    std::optional<rpc::Responder> responder_;
    MonotonicTime last_call_;
};

void WriteServer::serve(RaftGroup& replica,
                        const ForwardRequest& request,
                        rpc::Responder responder) {
    if (request.kind == ForwardKind::kMoreOutcomes) {
        serve_more(request.batch, std::move(responder));
    } else if (request.kind == ForwardKind::kLostOutcomes) {
        if (const Result<FoundOutcomes> found = find_lost(replica, request); found.ok()) {
            respond_with(std::move(responder),
                         {.has_gap = found->has_gap,
                          .is_complete = found->is_complete,
                          .committed = replica.apply_loop().applied(),
                          .outcomes = found->list});
        } else {
            responder.fail(found.status());
        }
    } else if (const Status leads = check_takes_writes(replica, request.term); !leads.ok()) {
        responder.fail(leads);
    } else if (request.kind == ForwardKind::kWrites) {
        serve_batch(replica, request, std::move(responder));
    } else {
        serve_command(replica, request, std::move(responder));
    }
}

void WriteServer::serve_command(RaftGroup& replica,
                                const ForwardRequest& request,
                                rpc::Responder responder) {
    Proposal& proposal = *std::make_unique<RemoteProposal>(std::move(responder)).release();
    proposal.trace = request.trace;
    mvcc::Command command;
    Status taken = mvcc::decode_command(request.body, command);
    taken = taken.ok() ? propose(replica, command, is_memory_full(), proposal) : taken;
    if (!taken.ok()) {
        proposal.on_failed(taken);
    }
}

void WriteServer::serve_batch(RaftGroup& replica,
                              const ForwardRequest& request,
                              rpc::Responder responder) {
    const BatchHead& head = request.batch;
    const std::shared_ptr<Sender>& sender = sender_of(request);
    if (head.first < sender->next) {
        responder.fail({Code::kUnavailable, "the commands have arrived too late"});
        return;
    }
    if (std::exchange(sender->next, head.first + head.count) < head.first) {
        sender->progress.gap_end = head.first;
    }
    sender->progress.acknowledged = head.acknowledged;
    auto created = std::make_unique<Batch>(sender, head, replica.apply_loop().applied());
    Batch& batch = *sender->batches.emplace(head.first, std::move(created)).first->second;
    batch.members().front().trace = request.trace;

    const bool is_full = is_memory_full();
    mvcc::Command command;
    Decoder commands(request.body);
    for (Batch::Member& member : batch.members()) {
        const std::uint64_t last_waiting = replica.lock_queue().last_number();
        Status taken = mvcc::decode_command(commands.length_prefixed(), command);
        if (taken.ok()) {
            member.source.is_program = mvcc::is_batch(command);
            taken = propose(replica, command, is_full, member);
        }
        if (!taken.ok()) {
            member.on_failed(taken);
        } else if (replica.lock_queue().last_number() != last_waiting) {
            batch.stop_awaiting(member);
        }
    }
    batch.add_call(std::move(responder), shared_.env.clock.now());
}

void WriteServer::serve_more(const BatchHead& head, rpc::Responder responder) {
    const auto sender = senders_.find(head.sender);
    if (sender == senders_.end() || !sender->second->batches.contains(head.first)) {
        responder.fail({Code::kUnavailable, "the leader was replaced before it responded"});
        return;
    }
    sender->second->batches.at(head.first)->add_call(std::move(responder), shared_.env.clock.now());
}

Result<FoundOutcomes> WriteServer::find_lost(RaftGroup& replica, const ForwardRequest& request) {
    const BatchHead& head = request.batch;
    if (std::optional<FoundOutcomes> past = find_past_outcomes(replica, request.term, head)) {
        return *std::move(past);
    }
    const Status undecided(Code::kUnavailable, "the outcomes are not known yet");
    if (!leads_in(replica, request.term) || !replica.takes_proposals() ||
        replica.apply_loop().meta().term != request.term) {
        return undecided;
    }
    // Only the connection has broken. The batch may still arrive, and is then refused.
    Sender& sender = *sender_of(request);
    if (const std::uint64_t end = head.first + head.count; sender.next < end) {
        sender.next = sender.progress.gap_end = end;
    }
    if (const auto batch = sender.batches.find(head.first);
        batch != sender.batches.end() && batch->second->is_pending()) {
        return undecided;
    }
    FoundOutcomes found = find_cached(replica, request.term, head);
    found.is_complete = found.is_complete && head.first >= sender.unknown_end;
    return found;
}

bool WriteServer::is_memory_full() {
    return shared_.is_memory_full && shared_.is_memory_full(shard_);
}

Status WriteServer::propose(RaftGroup& replica,
                            mvcc::Command& command,
                            bool is_full,
                            Proposal& proposal) const {
    if (is_full && mvcc::adds_data(command)) {
        return {Code::kMemoryFull,
                "memory is full on node " + std::to_string(shared_.self.value()) +
                    ", which leads the shard (limits.memory_bytes_max); delete keys or raise the "
                    "limit"};
    }
    proposal.lane = lane_of(command);
    if (std::ranges::any_of(command.operations, names_end) ||
        std::ranges::any_of(command.else_operations, names_end)) {
        unpack_ends(command, replica.clock().wall_ms());
    }
    if (planted_bug(bugs::kRouteDropsConditions)) {
        for (mvcc::Operation& operation : command.operations) {
            operation.condition = {};
        }
    }
    Status taken = replica.propose(command, &proposal);
    if (planted_bug(bugs::kRouteAppliesTwice)) {
        static_cast<void>(replica.propose(command, /*proposal=*/nullptr));
    }
    return taken;
}

// Requires: the replica leads in the request's term.
const std::shared_ptr<WriteServer::Sender>& WriteServer::sender_of(const ForwardRequest& request) {
    if (std::exchange(term_, request.term) != request.term) {
        forget_senders();
    }
    std::shared_ptr<Sender>& sender = senders_[request.batch.sender];
    if (sender == nullptr) {
        sender = std::make_shared<Sender>();
        sender->progress.id = request.batch.sender;
    }
    return sender;
}

void WriteServer::forget_senders() {
    for (const auto& [id, sender] : std::exchange(senders_, {})) {
        sender->is_forgotten = true;
        std::erase_if(sender->batches,
                      [](const auto& batch) { return !batch.second->is_pending(); });
    }
}

void WriteServer::tick() {
    const MonotonicTime old = shared_.env.clock.now() - kUnfetchedTimeMax;
    for (const auto& [id, sender] : senders_) {
        std::erase_if(sender->batches, [old](const auto& batch) {
            return !batch.second->is_pending() && batch.second->last_call() < old;
        });
    }
}

}  // namespace kvstore::replication
