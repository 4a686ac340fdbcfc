#include "replication/reads/term_calls.h"

#include <algorithm>
#include <utility>

#include "async/deadline.h"
#include "base/assert.h"
#include "env/cores.h"
#include "replication/replica/published_consensus.h"
#include "wire/topics.h"

namespace kvstore::replication {
namespace {

// Bounds the calls that pile up for a frozen peer until the first of them times out.
constexpr std::size_t kPeerCallsMax = 256;

}  // namespace

struct TermCalls::Call final : rpc::CallSink {
    explicit Call(TermCalls& calls) : owner(calls) {}
    virtual ~Call() = default;

    void on_answer(rpc::Received answer) override { owner.finish(*this, &answer.bytes); }
    void on_failed(const Status& /*why*/) override { owner.finish(*this, /*response=*/nullptr); }

    TermCalls& owner;
    NodeId node;
    std::uint64_t round = 0;
    MonotonicTime began;
    std::vector<std::uint32_t> tags;
};

TermCalls::TermCalls(const GroupShared& shared,
                     rpc::Messenger& transport,
                     ReplicaDirectory& directory,
                     TermReplySink& sink)
    : StreamlessService("read confirmation accepts no streams"),
      shared_(shared),
      transport_(transport),
      directory_(directory),
      sink_(sink) {
    if (shared.env.cores.self() == env::kHomeCore) {
        transport.add_service(wire::kConfirmTopic, this);
    }
}

TermCalls::~TermCalls() {
    KVSTORE_ASSERT(idle_calls_.size() == calls_.size());
}

// ---- asking ----

inline bool TermCalls::Peer::takes_calls() const {
    return !has_failed && call_count < kPeerCallsMax;
}

inline Duration TermCalls::Peer::cost() const {
    if (!takes_calls() || round_trip >= kSlowRoundTrip) {
        return Duration::max();
    }
    return queries.empty() ? round_trip + Duration(1) : round_trip / 2;
}

inline TermCalls::Peer& TermCalls::peer_of(NodeId node) {
    const auto found = std::ranges::find(peers_, node, &Peer::node);
    return found != peers_.end() ? *found : peers_.emplace_back(Peer{.node = node});
}

bool TermCalls::try_add(NodeId node, const TermQuery& query, std::uint32_t tag) {
    Peer& peer = peer_of(node);
    peer.is_needed = true;
    if (!peer.takes_calls()) {
        return false;
    }
    peer.queries.push_back(query);
    peer.tags.push_back(tag);
    return true;
}

std::size_t TermCalls::try_add_fastest(std::span<NodeId> nodes,
                                       std::size_t count,
                                       const TermQuery& query,
                                       std::uint32_t tag,
                                       MonotonicTime now) {
    KVSTORE_ASSERT(count > 0 && count <= nodes.size());
    const auto cost_of = [this](NodeId node) {
        return peer_of(node).cost();
    };
    for (std::size_t i = 0; i < count; ++i) {
        std::swap(nodes[i], *std::ranges::min_element(nodes.subspan(i), {}, cost_of));
    }
    if (cost_of(nodes[count - 1]) == Duration::max()) {
        return 0;
    }
    std::size_t added = 0;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        const Peer& peer = peer_of(nodes[i]);
        if (i < count || (!peer.is_needed && now >= peer.next_probe)) {
            added += try_add(nodes[i], query, tag) ? 1 : 0;
        }
    }
    return added;
}

void TermCalls::send(std::uint64_t round) {
    for (Peer& peer : peers_) {
        if (!std::exchange(peer.is_needed, false)) {
            continue;
        }
        if (!peer.queries.empty() ||
            (peer.call_count == 0 && shared_.env.clock.now() >= peer.next_probe)) {
            call(peer, round);
        }
    }
}

void TermCalls::call(Peer& peer, std::uint64_t round) {
    if (idle_calls_.empty()) {
        idle_calls_.push_back(calls_.emplace_back(std::make_unique<Call>(*this)).get());
    }
    Call& call = *idle_calls_.back();
    idle_calls_.pop_back();
    call.node = peer.node;
    call.round = round;
    call.tags.swap(peer.tags);
    encode_term_queries(peer.queries, encoded_);
    peer.tags.clear();
    peer.queries.clear();
    ++peer.call_count;
    const MonotonicTime now = shared_.env.clock.now();
    call.began = now;
    peer.next_probe = now + shared_.timing.tick;
    // Reads stop waiting for a frozen leader before its successor can be elected.
    const auto deadline =
        async::Deadline::after(now, shared_.timing.tick * shared_.timing.election_ticks / 2);
    if (!transport_.start_call(peer.node, wire::kConfirmTopic, encoded_, deadline, &call).ok()) {
        finish(call, /*response=*/nullptr);
    }
}

void TermCalls::finish(Call& call, const ByteView* response) {
    Peer& peer = peer_of(call.node);
    KVSTORE_ASSERT(peer.call_count > 0);
    --peer.call_count;
    peer.has_failed =
        response == nullptr || !decode_term_replies(*response, call.tags.size(), replies_).ok();
    if (peer.has_failed) {
        replies_.assign(call.tags.size(), TermReply());
    } else {
        // One delay raises the estimate only a little, but one quick reply shows what is possible.
        const Duration round_trip = shared_.env.clock.now() - call.began;
        peer.round_trip =
            std::min(round_trip, peer.round_trip + ((round_trip - peer.round_trip) / 8));
    }
    sink_.on_replies(call.round, call.node, call.tags, replies_);
    idle_calls_.push_back(&call);
}

// ---- answering ----

inline TermReply TermCalls::reply_to(const TermQuery& query) {
    const ReplicaDirectory::Entry* const entry = directory_.find(query.shard);
    if (entry == nullptr) {
        return {};
    }
    VoterSet voters;
    const RaftState state = entry->consensus->read(&voters);
    if (state.term != query.term || state.term == Term()) {
        return {};
    }
    return {.is_in_term = true,
            .commit = voters.hash == query.voters_hash ? state.commit : Index()};
}

void TermCalls::on_call(NodeId /*from*/, rpc::Received request, rpc::Responder responder) {
    const Status accepted = shared_.contradiction.ok()
                                ? decode_term_queries(request.bytes, queries_)
                                : shared_.contradiction;
    if (!accepted.ok()) {
        responder.fail(accepted);
        return;
    }
    for (const TermQuery& query : queries_) {
        directory_.prefetch(query.shard);
    }
    replies_.resize(queries_.size());
    for (std::size_t i = 0; i < queries_.size(); ++i) {
        replies_[i] = reply_to(queries_[i]);
    }
    encode_term_replies(replies_, encoded_);
    responder.answer(encoded_);
}

}  // namespace kvstore::replication
