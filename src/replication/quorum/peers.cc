#include "replication/quorum/peers.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "wire/topics.h"

namespace kvstore::replication::slices {

// Lifetime  Keeps itself until the transport has told it, which may be after stop().
class Peers::Call final : public rpc::CallSink {
public:
    explicit Call(async::Scheduler& scheduler) : reply(scheduler) {}
    virtual ~Call() = default;

    void on_answer(rpc::Received answer) override {
        const std::shared_ptr<Call> last = std::move(self);
        Result<Parcel> decoded = decode_parcel(answer.bytes);
        tell(decoded.ok() ? std::move(decoded) : decoded.status().with_unknown_effect());
    }
    void on_failed(const Status& why) override {
        const std::shared_ptr<Call> last = std::move(self);
        tell(why);
    }
    void tell(Result<Parcel> outcome) {
        if (!reply.is_set()) {
            reply.set(std::move(outcome));
        }
    }

    async::OneShot<Result<Parcel>> reply;
    std::shared_ptr<Call> self;
};

bool Peers::send(NodeId node, const Message& message) {
    Bytes* const buffer =
        transport_ != nullptr ? transport_->message_buffer(node, wire::kQuorumTopic) : nullptr;
    if (buffer == nullptr) {
        return false;
    }
    if (message.kind < Message::Kind::kAnswer) {
        Peer& peer = of(node);
        if (!peer.is_connected) {
            return false;
        }
        peer.asked_since = std::min(peer.asked_since, env_.clock.now());
    }
    put_message(*buffer, message);
    return true;
}

async::Task<Result<Parcel>> Peers::call(NodeId node, Bytes question, async::Deadline deadline) {
    if (transport_ == nullptr) {
        co_return Status(Code::kUnavailable, "no other node can be reached");
    }
    const auto pending = std::make_shared<Call>(env_.scheduler);
    KVSTORE_CO_TRY_OK(
        transport_->start_call(node, wire::kQuorumTopic, question, deadline, pending.get()));
    pending->self = pending;
    of(node).asked_since = std::min(of(node).asked_since, env_.clock.now());
    const std::uint64_t number = ++call_count_;
    calls_.emplace(number, pending.get());
    Result<Parcel> reply = co_await pending->reply;
    calls_.erase(number);
    if (reply.ok()) {
        note_heard(node);
    }
    co_return reply;
}

void Peers::stop() {
    transport_ = nullptr;
    for (const auto& [number, pending] : calls_) {
        pending->tell(Status(Code::kUnavailable, Effect::kUnknown, "the server is stopping"));
    }
}

void Peers::note_state(NodeId node, bool is_connected) {
    if (Peer& peer = of(node); peer.is_connected != is_connected) {
        peer = {.is_connected = is_connected, .changed_at = env_.clock.now()};
        return_count_ += is_connected ? 1 : 0;
    }
}

void Peers::refresh() {
    // On other cores than the main core, the list may be older than the last announcement.
    constexpr Duration kListAgeMax = std::chrono::milliseconds(300);
    if (transport_ == nullptr) {
        return;
    }
    for (const rpc::PeerStatus& peer : transport_->peers()) {
        if (env_.clock.now() - changed_at(peer.id) > kListAgeMax) {
            note_state(peer.id, peer.is_connected);
        }
    }
}

bool Peers::is_silent(NodeId node, Duration span) {
    const Peer& peer = of(node);
    return !peer.is_connected || peer.asked_since < env_.clock.now() - span;
}

MonotonicTime Peers::away_until(NodeId node, Duration span) {
    return is_silent(node, span) ? env_.clock.now() : std::max(started_at_, changed_at(node));
}

}  // namespace kvstore::replication::slices
