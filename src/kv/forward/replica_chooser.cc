#include "kv/forward/replica_chooser.h"

#include <algorithm>
#include <cstdint>

namespace kvstore::kv {

std::optional<NodeId> ReplicaChooser::choose(const cluster::ShardRecord& shard,
                                             std::span<const NodeId> called,
                                             MonotonicTime now) {
    if (now >= next_cleanup_) {
        std::erase_if(avoided_until_, [now](const auto& entry) { return entry.second <= now; });
        next_cleanup_ = now + kAvoidTime;
    }
    std::optional<NodeId> best;
    std::pair<bool, std::uint64_t> best_rank;
    for (const NodeId node : shard.voters) {
        if (node == self_ || is_avoided(node, ShardId(), now) || is_avoided(node, shard.id, now)) {
            continue;
        }
        if (node == shard.preferred_leader) {
            return node;
        }
        const std::pair rank(std::ranges::find(called, node) != called.end(), random_.next());
        if (rank >= best_rank) {
            best = node;
            best_rank = rank;
        }
    }
    return best;
}

void ReplicaChooser::avoid(NodeId node, ShardId shard, MonotonicTime now) {
    avoided_until_[{node, shard}] = now + kAvoidTime;
}

Duration ReplicaChooser::response_timeout(NodeId node) const {
    const auto found = peak_latency_.find(node);
    return kResponseTimeoutMin + (found != peak_latency_.end() ? 2 * found->second : Duration());
}

void ReplicaChooser::note_latency(NodeId node, Duration latency) {
    Duration& peak = peak_latency_[node];
    peak = std::max(latency, peak - (peak / 16));
}

bool ReplicaChooser::is_avoided(NodeId node, ShardId shard, MonotonicTime now) const {
    const auto found = avoided_until_.find({node, shard});
    return found != avoided_until_.end() && now < found->second;
}

}  // namespace kvstore::kv
