// Chooses the node to which the reads of a shard are forwarded.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "base/id.h"
#include "base/random.h"
#include "base/time.h"
#include "cluster/records.h"

namespace kvstore::kv {

// Any voter can serve a read. A preferred leader comes first, and then a node that gets a call
// anyway. The choice among equals is random, which keeps the load even.
//
// Runs on  One core.
class ReplicaChooser {
public:
    // Longer than the transport needs to notice a frozen peer.
    static constexpr Duration kAvoidTime = std::chrono::seconds(5);
    static constexpr Duration kResponseTimeoutMin = std::chrono::milliseconds(25);

    explicit ReplicaChooser(NodeId self) : self_(self), random_(self.value()) {}

    // Returns: nullopt if all other voters are avoided.
    [[nodiscard]] std::optional<NodeId> choose(const cluster::ShardRecord& shard,
                                               std::span<const NodeId> called,
                                               MonotonicTime now);
    // Does not choose `node` for `shard` during kAvoidTime. Shard 0: for any shard.
    void avoid(NodeId node, ShardId shard, MonotonicTime now);

    // How long a caller waits for `node` before it asks the shards' leaders instead.
    [[nodiscard]] Duration response_timeout(NodeId node) const;
    // The node has responded, so it is no longer avoided as a whole.
    void note_response(NodeId node) { avoided_until_.erase({node, ShardId()}); }
    void note_latency(NodeId node, Duration latency);

private:
    [[nodiscard]] bool is_avoided(NodeId node, ShardId shard, MonotonicTime now) const;

    NodeId self_;
    Random random_;
    std::map<std::pair<NodeId, ShardId>, MonotonicTime> avoided_until_;
    MonotonicTime next_cleanup_{};
    std::map<NodeId, Duration> peak_latency_;  // falls a little with each faster response
};

}  // namespace kvstore::kv
