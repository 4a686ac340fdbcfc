// Asks other nodes what their wall clocks show, once a second, and tells them the same.
//
// docs/internals/wire.md has the bytes. The other clock is taken to have shown its time halfway
// between question and answer; an answer that took long says too little. Nodes of release 0.1.0
// do not answer, and their clocks are not known.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "env/env.h"
#include "replication/node_clock.h"
#include "rpc/streamless_service.h"

namespace kvstore::replication {

struct ClockAnswer {
    std::uint64_t wall_ms = 0;
    std::uint64_t doubted_ms = 0;  // how far that is ahead of the date that the node believes
};

void encode_clock(ClockAnswer answer, Bytes& to);
// Errors: kCorruption.
Result<ClockAnswer> decode_clock(ByteView bytes);

// Lifetime  Owned by the host. The transport stops before it ends.
// Runs on   One core.
class ClockExchange final : private rpc::StreamlessService {
public:
    // Serves wire::kClockTopic.
    ClockExchange(env::Env& env, rpc::Messenger& transport, NodeClock& clock);
    ClockExchange(const ClockExchange&) = delete;
    ClockExchange& operator=(const ClockExchange&) = delete;
    ~ClockExchange() override;

    // Asks whoever is due.
    void tick();

private:
    class Question;

    static constexpr Duration kInterval = std::chrono::seconds(1);
    // Between two tries to reach a clock that is not known yet.
    static constexpr Duration kFirstInterval = std::chrono::milliseconds(200);

    static constexpr Duration kTimeout = std::chrono::milliseconds(NodeClock::kDistanceMsMax);

    void ask(NodeId peer);
    void on_answer(NodeId peer, MonotonicTime asked, ByteView answer);
    void on_failed(NodeId peer, const Status& why);

    void on_call(NodeId from, rpc::Received request, rpc::Responder responder) override;

    env::Env& env_;
    rpc::Messenger& transport_;
    NodeClock& clock_;
    MonotonicTime look_at_{};
    std::map<NodeId, MonotonicTime> next_;  // when each is asked
    // Questions under way reach this object through it; null once it is gone.
    std::shared_ptr<ClockExchange*> self_;
};

}  // namespace kvstore::replication
