// Whether the cluster can do without a node for a while. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cluster/internal/administration_rules.h"

namespace kvstore::cluster::internal {

// A node that is not listed is not known to be behind: older programs tell no positions.
using NodePositions = std::map<NodeId, Positions>;

struct ReplicaFacts {
    NodePositions positions;
    std::vector<NodeId> silent;  // taken for alive, but stopping or out of reach
    Positions goals;             // a replica below the goal of its shard is behind
    std::vector<RingHealth> rings;
};

// The highest position of each shard.
[[nodiscard]] Positions foremost_of(const NodePositions& positions);

// Returns: a line for each shard and quorum keyspace that needs `node` now; at most 20 and a count.
[[nodiscard]] std::vector<std::string> reasons_against_stop(const ClusterState& state,
                                                            const ReplicaFacts& facts,
                                                            NodeId node);

}  // namespace kvstore::cluster::internal
