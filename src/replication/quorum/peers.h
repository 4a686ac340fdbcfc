// The other nodes as one core's slices reach them, and how they answer.
#pragma once

#include <cstdint>
#include <map>

#include "async/sync.h"
#include "env/env.h"
#include "replication/quorum/codec.h"
#include "rpc/transport.h"

namespace kvstore::replication::slices {

// Nothing here is a ground for safety. It decides whom to ask first, and when to give up early.
//
// Lifetime  Owned by the core's SliceHost.
class Peers {
public:
    // `transport` is null for a node that is alone.
    Peers(env::Env& env, rpc::Messenger* transport)
        : env_(env), transport_(transport), started_at_(env.clock.now()) {}

    // Returns: false: it was certainly not sent.
    bool send(NodeId node, const Message& message);
    // Errors: those of rpc::Messenger::call().
    async::Task<Result<Parcel>> call(NodeId node, Bytes question, async::Deadline deadline);
    // Fails the calls under way, and all later ones.
    void stop();

    void note_heard(NodeId node) { of(node).asked_since = MonotonicTime::max(); }
    void note_state(NodeId node, bool is_connected);
    // Asks the transport for the states that it has not announced.
    void refresh();

    [[nodiscard]] bool is_connected(NodeId node) { return of(node).is_connected; }
    // When it was last connected or disconnected.
    [[nodiscard]] MonotonicTime changed_at(NodeId node) { return of(node).changed_at; }
    // Whether it is not connected, or has left all requests unanswered for `span`.
    [[nodiscard]] bool is_silent(NodeId node, Duration span);
    // The last time at which it may have been out of reach; now, while it is silent.
    [[nodiscard]] MonotonicTime away_until(NodeId node, Duration span);
    // Rises when a node is connected.
    [[nodiscard]] std::uint64_t return_count() const { return return_count_; }

private:
    struct Peer {
        bool is_connected = true;
        MonotonicTime changed_at{};
        MonotonicTime asked_since = MonotonicTime::max();
    };
    class Call;

    Peer& of(NodeId node) { return peers_[node]; }

    env::Env& env_;
    rpc::Messenger* transport_;
    MonotonicTime started_at_;
    std::map<NodeId, Peer> peers_;
    std::map<std::uint64_t, Call*> calls_;
    std::uint64_t call_count_ = 0;
    std::uint64_t return_count_ = 0;
};

}  // namespace kvstore::replication::slices
