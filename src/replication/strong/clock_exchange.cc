#include "replication/strong/clock_exchange.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "wire/topics.h"

namespace kvstore::replication {
namespace {

constexpr std::uint8_t kFormat = 1;

}  // namespace

void encode_clock(ClockAnswer answer, Bytes& to) {
    put_fixed(to, kFormat);
    put_varint(to, answer.wall_ms);
    put_varint(to, answer.doubted_ms);
}

Result<ClockAnswer> decode_clock(ByteView bytes) {
    Decoder decoder(bytes);
    const auto format = decoder.fixed<std::uint8_t>();
    const std::uint64_t wall_ms = decoder.varint();
    const std::uint64_t doubted_ms = decoder.varint();
    // Later ones add to the end.
    constexpr std::uint64_t kFarthest = std::uint64_t{1} << 62U;
    if (!decoder.ok() || format != kFormat || wall_ms > kFarthest || doubted_ms > wall_ms) {
        return Status(Code::kCorruption, "another node's clock report cannot be read");
    }
    return ClockAnswer{.wall_ms = wall_ms, .doubted_ms = doubted_ms};
}

// Owns itself until it is told.
class ClockExchange::Question final : public rpc::CallSink {
public:
    Question(std::shared_ptr<ClockExchange*> owner, NodeId peer, MonotonicTime asked)
        : owner_(std::move(owner)), peer_(peer), asked_(asked) {}
    virtual ~Question() = default;

    void on_answer(rpc::Received answer) override {
        const std::unique_ptr<Question> self(this);
        if (*owner_ != nullptr) {
            (*owner_)->on_answer(peer_, asked_, answer.bytes);
        }
    }
    void on_failed(const Status& why) override {
        const std::unique_ptr<Question> self(this);
        if (*owner_ != nullptr) {
            (*owner_)->on_failed(peer_, why);
        }
    }

private:
    std::shared_ptr<ClockExchange*> owner_;
    NodeId peer_;
    MonotonicTime asked_;
};

ClockExchange::ClockExchange(env::Env& env, rpc::Messenger& transport, NodeClock& clock)
    : StreamlessService("clocks are not streamed"),
      env_(env),
      transport_(transport),
      clock_(clock),
      self_(std::make_shared<ClockExchange*>(this)) {
    transport_.add_service(wire::kClockTopic, this);
}

ClockExchange::~ClockExchange() {
    *self_ = nullptr;
}

void ClockExchange::tick() {
    const MonotonicTime now = env_.clock.now();
    if (now < look_at_) {
        return;
    }
    std::vector<NodeId> peers;
    for (const rpc::PeerStatus& peer : transport_.peers()) {
        peers.push_back(peer.id);
    }
    if (peers.empty() && next_.empty()) {
        return;  // the transport may not have been told of them yet
    }
    look_at_ = now + kFirstInterval;
    clock_.keep_peers(peers);
    std::erase_if(next_, [&](const auto& entry) {
        return std::ranges::find(peers, entry.first) == peers.end();
    });
    for (const NodeId peer : peers) {
        if (now >= next_[peer]) {
            ask(peer);
        }
    }
}

void ClockExchange::ask(NodeId peer) {
    next_[peer] = env_.clock.now() + (clock_.knows(peer) ? kInterval : kFirstInterval);
    auto question = std::make_unique<Question>(self_, peer, clock_.counted());
    Bytes request;
    put_fixed(request, kFormat);
    const async::Deadline deadline = async::Deadline::after(env_.clock.now(), kTimeout);
    if (transport_.start_call(peer, wire::kClockTopic, request, deadline, question.get()).ok()) {
        static_cast<void>(question.release());
    }
}

void ClockExchange::on_answer(NodeId peer, MonotonicTime asked, ByteView answer) {
    const MonotonicTime now = clock_.counted();
    const Result<ClockAnswer> told = decode_clock(answer);
    if (!told.ok() || now - asked > kTimeout) {
        return;
    }
    const Duration half = (now - asked) / 2;
    // Only at the first word: two nodes would otherwise keep each other in doubt for ever.
    const bool shares_doubt = !clock_.knows(peer) && told->doubted_ms > NodeClock::kDistanceMsMax;
    clock_.note_peer(peer, told->wall_ms, asked + half, half);
    if (shares_doubt) {
        clock_.share_doubt(told->wall_ms - told->doubted_ms, asked + half);
    }
    clock_.publish_date();
}

void ClockExchange::on_failed(NodeId peer, const Status& why) {
    // The peer runs release 0.1.0, or it is still starting.
    if (why.code() == Code::kUnimplemented) {
        next_[peer] = env_.clock.now() + kInterval;
    }
}

void ClockExchange::on_call(NodeId /*from*/, rpc::Received /*request*/, rpc::Responder responder) {
    Bytes answer;
    const std::uint64_t wall_ms = to_unix_ms(env_.clock.wall_now());
    encode_clock({.wall_ms = wall_ms, .doubted_ms = wall_ms - std::min(wall_ms, clock_.wall_ms())},
                 answer);
    responder.answer(answer);
}

}  // namespace kvstore::replication
