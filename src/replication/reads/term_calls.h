// Asks peers for the Raft terms of their replicas, and answers such calls from the published states.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "base/time.h"
#include "replication/reads/confirm_codec.h"
#include "replication/reads/replica_directory.h"
#include "replication/replica/group_shared.h"
#include "rpc/streamless_service.h"

namespace kvstore::replication {

class TermReplySink {
public:
    // `tags` and `replies` have the same length. If the call failed, no reply is in its term.
    virtual void on_replies(std::uint64_t round,
                            NodeId peer,
                            std::span<const std::uint32_t> tags,
                            std::span<const TermReply> replies) = 0;

protected:
    ~TermReplySink() = default;
};

// Lifetime    As any service, it ends after the transport has stopped.
// Runs on     One core. Only the main core answers peers.
// Invariants  after a failed call, a peer gets only empty calls until it answers one
class TermCalls final : private rpc::StreamlessService {
public:
    // A peer that needs this long is not relied on to complete a majority.
    static constexpr Duration kSlowRoundTrip = std::chrono::milliseconds(10);

    TermCalls(const GroupShared& shared,
              rpc::Messenger& transport,
              ReplicaDirectory& directory,
              TermReplySink& sink);
    TermCalls(const TermCalls&) = delete;
    TermCalls& operator=(const TermCalls&) = delete;
    ~TermCalls() override;

    // Adds a query to the next call to `node`. Returns: false if that peer is not responding.
    bool try_add(NodeId node, const TermQuery& query, std::uint32_t tag);
    // Adds a query for the `count` fastest of `nodes`, and for those whose speed is due to be
    // measured. A peer that is called anyway counts as twice as fast. Reorders `nodes`.
    // Returns: for how many; 0 if fewer than `count` are known to be fast.
    std::size_t try_add_fastest(std::span<NodeId> nodes,
                                std::size_t count,
                                const TermQuery& query,
                                std::uint32_t tag,
                                MonotonicTime now);
    // Makes one call to each peer that has queries. The sink may be called from inside.
    void send(std::uint64_t round);

private:
    struct Call;
    struct Peer {
        [[nodiscard]] bool takes_calls() const;
        // By which peers are ranked; the maximum for one that is not known to be fast.
        [[nodiscard]] Duration cost() const;

        NodeId node;
        std::size_t call_count = 0;  // in flight
        bool has_failed = false;
        bool is_needed = false;  // by the round that is being built
        MonotonicTime next_probe{};
        Duration round_trip = kSlowRoundTrip;  // smoothed
        std::vector<TermQuery> queries{};
        std::vector<std::uint32_t> tags{};
    };

    Peer& peer_of(NodeId node);
    void call(Peer& peer, std::uint64_t round);
    // `response` is null if the call failed.
    void finish(Call& call, const ByteView* response);
    [[nodiscard]] TermReply reply_to(const TermQuery& query);

    void on_call(NodeId from, rpc::Received request, rpc::Responder responder) override;

    const GroupShared& shared_;
    rpc::Messenger& transport_;
    ReplicaDirectory& directory_;
    TermReplySink& sink_;
    std::vector<Peer> peers_;
    std::vector<std::unique_ptr<Call>> calls_;
    std::vector<Call*> idle_calls_;
    // These are members only to keep their capacity.
    Bytes encoded_;
    std::vector<TermQuery> queries_;
    std::vector<TermReply> replies_;
};

}  // namespace kvstore::replication
