// The end of TransportPorts on a core other than the main core, and the bytes between the two ends.
//
//     call or note    Envelope, then the request or the messages
//     reply           whether it failed (1 byte), then the answer or a status
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "async/scheduler.h"
#include "base/bytes.h"
#include "env/core_link.h"
#include "env/env.h"
#include "rpc/transport.h"

namespace kvstore::rpc::internal {

struct Envelope {
    NodeId peer;
    MonotonicTime deadline{};  // of a call to the peer
    Topic topic = 0;
};

[[nodiscard]] Received copy_of(ByteView bytes);

// Sends the outcome of a call back to the core that relayed it.
void reply_with_answer(env::CoreLink& link, const env::ReplyPath& path, ByteView answer);
void reply_with_failure(env::CoreLink& link, const env::ReplyPath& path, const Status& why);
// The answer views `reply`.
Result<ByteView> read_reply(ByteView reply);

// Stands for a stream of the main core. Requires: `stream` outlives the posts of its reader.
[[nodiscard]] std::unique_ptr<IncomingStream> read_from_afar(env::Env& env, IncomingStream* stream);

// The messages of all ports that home has not taken yet.
//
// Runs on   Any core.
struct alignas(64) Outflow {
    const std::size_t bytes_max;  // beyond it, ports refuse messages
    std::atomic<std::size_t> waiting_bytes = 0;
    std::atomic<std::uint64_t> dropped_count = 0;  // that home has not counted yet
};

// Runs on   Its core, but where said.
class Port final : public Messenger, private env::CoreServer, private async::TurnEndHook {
public:
    Port(env::Env& env, env::CoreLink& link, Messenger& transport, Outflow& outflow);

    void add_service(Topic topic, Service* service) override { services_.emplace(topic, service); }
    [[nodiscard]] std::vector<PeerStatus> peers() const override { return peers_; }
    [[nodiscard]] Bytes* message_buffer(NodeId peer, Topic topic) override;
    Status start_call(NodeId peer,
                      Topic topic,
                      ByteView request,
                      async::Deadline deadline,
                      CallSink* sink) override;
    async::Task<Result<Received>> call(NodeId peer,
                                       Topic topic,
                                       Bytes request,
                                       async::Deadline deadline) override;
    async::Task<Result<std::unique_ptr<OutgoingStream>>> open_stream(
        NodeId peer, Topic topic, Bytes header, async::Deadline deadline) override;

    // ---- posted by the main core ----
    void set_peers(std::vector<PeerStatus> peers) { peers_ = std::move(peers); }
    void on_peer_state(Topic topic, NodeId peer, bool is_connected);

    // Any core may call these.
    [[nodiscard]] env::Env& env() const { return env_; }
    [[nodiscard]] Service& service(Topic topic) const { return *services_.at(topic); }
    // Of messages that home has sent and this core has not taken yet.
    [[nodiscard]] std::atomic<std::size_t>& waiting_bytes() { return waiting_bytes_; }

private:
    void on_call(ByteView request, const env::ReplyPath& path) override;
    void on_note(ByteView note) override;
    void run_at_turn_end() override;

    env::Env& env_;
    env::CoreLink& link_;
    Messenger& transport_;  // of the main core
    Outflow& outflow_;
    std::map<Topic, Service*> services_;
    std::vector<PeerStatus> peers_;
    Envelope open_;   // of messages_
    Bytes messages_;  // a note that is being written; empty: none
    alignas(64) std::atomic<std::size_t> waiting_bytes_ = 0;
};

}  // namespace kvstore::rpc::internal
