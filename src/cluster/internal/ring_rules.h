// Whether quorum keyspaces can do without a node that is cut off for good.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "cluster/placement.h"
#include "cluster/records.h"

namespace kvstore::cluster::internal {

// Errors: kConflict: a partition may have acknowledged writes that no living node has.
inline Status check_rings_bear(const Metadata& records, const PlacementInput& input, NodeId lost) {
    const auto is_gone = [&](NodeId id) {
        const auto node = std::ranges::find(input.nodes, id, &PlacementNode::id);
        return id == lost || node == input.nodes.end() || !is_member(node->state) ||
               node->liveness == Liveness::kDead;
    };
    for (const quorum::RingHandle& ring : records.rings) {
        for (const quorum::Partition& partition : ring->partitions) {
            const quorum::Replicas& replicas = partition.readers();
            // W = 1 accepts the loss of single writes, but not that of a whole partition.
            const std::uint32_t fatal = replicas.w > 1 ? replicas.w : replicas.size();
            if (replicas.contains(lost) && replicas.count(is_gone) >= fatal) {
                return {Code::kConflict,
                        "quorum keyspace number " + std::to_string(ring->keyspace.value()) +
                            " may have keys that no live node has; bring a node back, or drop that "
                            "keyspace"};
            }
        }
    }
    return {};
}

}  // namespace kvstore::cluster::internal
