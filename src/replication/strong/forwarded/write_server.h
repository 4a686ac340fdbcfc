// The leader's side of forwarded writes (docs/internals/forwarded-writes.md).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "mvcc/command.h"
#include "replication/replica/forwarded/outcome_cache.h"
#include "replication/strong/forward_codec.h"
#include "replication/strong/leader_finder.h"
#include "replication/strong/raft_group.h"
#include "rpc/transport.h"

namespace kvstore::replication {

// What became of a batch that was sent to the leader of `term`.
// Returns: nullopt until the replica has applied an entry of a later term.
[[nodiscard]] std::optional<FoundOutcomes> find_past_outcomes(RaftGroup& replica,
                                                              Term term,
                                                              const BatchHead& head);

// Lifetime    Owned by the shard's route. Batches with pending commands outlive it.
// Runs on     One core.
// Invariants  within a term, it proposes a sender's commands with rising numbers, and none after
//             that command was reported as not applied
class WriteServer {
public:
    WriteServer(RouteShared& shared, ShardId shard) : shared_(shared), shard_(shard) {}
    WriteServer(const WriteServer&) = delete;
    WriteServer& operator=(const WriteServer&) = delete;
    ~WriteServer() { forget_senders(); }

    // Requires: it is a kPropose, or has a BatchHead.
    void serve(RaftGroup& replica, const ForwardRequest& request, rpc::Responder responder);
    // Frees the outcomes that no sender has fetched.
    void tick();

private:
    class Batch;
    struct Sender;

    void serve_command(RaftGroup& replica, const ForwardRequest& request, rpc::Responder responder);
    void serve_batch(RaftGroup& replica, const ForwardRequest& request, rpc::Responder responder);
    void serve_more(const BatchHead& head, rpc::Responder responder);
    Result<FoundOutcomes> find_lost(RaftGroup& replica, const ForwardRequest& request);
    [[nodiscard]] bool is_memory_full();
    Status propose(RaftGroup& replica,
                   mvcc::Command& command,
                   bool is_full,
                   Proposal& proposal) const;
    const std::shared_ptr<Sender>& sender_of(const ForwardRequest& request);
    void forget_senders();

    RouteShared& shared_;
    const ShardId shard_;
    Term term_;  // of `senders_`
    std::map<std::uint64_t, std::shared_ptr<Sender>> senders_;
};

}  // namespace kvstore::replication
