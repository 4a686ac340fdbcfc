#include "cluster/internal/stop_rules.h"

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace kvstore::cluster::internal {
namespace {

constexpr std::size_t kReasonsMax = 20;

// Each `trouble_of` is empty where there is none.
std::string_view trouble_of_node(const ClusterState& state, const ReplicaFacts& facts, NodeId id) {
    const auto node = std::ranges::find(state.input.nodes, id, &PlacementNode::id);
    if (node == state.input.nodes.end() || !is_member(node->state) ||
        node->liveness != Liveness::kAlive) {
        return "does not respond";
    }
    if (std::ranges::count(facts.silent, id) > 0) {
        return "is stopping or does not respond";
    }
    const bool is_stuck = node->disk == DiskState::kFull || node->disk == DiskState::kFailed ||
                          node->disk == DiskState::kHung;
    return is_stuck ? "cannot write to its disk" : "";
}

std::string_view trouble_of_replica(const PlacementShard& shard,
                                    const ReplicaFacts& facts,
                                    NodeId id) {
    if (std::ranges::count(shard.damaged, id) > 0) {
        return "has a damaged replica";
    }
    const auto told = facts.positions.find(id);
    if (told == facts.positions.end()) {
        return {};
    }
    const auto applied = told->second.find(shard.id);
    const auto goal = facts.goals.find(shard.id);
    const bool is_behind = applied == told->second.end() ||
                           (goal != facts.goals.end() && applied->second < goal->second);
    return is_behind ? "is behind" : "";
}

// Returns: the end of a reason; empty: `needed` of `replicas` remain without `stopping`.
template <typename Trouble>
std::string shortfall(const ClusterState& state,
                      const ReplicaFacts& facts,
                      const std::vector<NodeId>& replicas,
                      std::size_t needed,
                      NodeId stopping,
                      Trouble trouble_of) {
    std::size_t left = 0;
    std::string troubles;
    for (const NodeId id : replicas) {
        if (id == stopping) {
            continue;
        }
        std::string_view trouble = trouble_of_node(state, facts, id);
        trouble = trouble.empty() ? trouble_of(id) : trouble;
        if (trouble.empty()) {
            ++left;
            continue;
        }
        const NodeRecord* const record = state.view->metadata.find_node(id);
        troubles += "; " + (record != nullptr ? record->name : std::to_string(id.value())) + " " +
                    std::string(trouble);
    }
    if (left >= needed) {
        return {};
    }
    return "would have " + std::to_string(left) + " of " + std::to_string(replicas.size()) +
           " replicas and needs " + std::to_string(needed) + troubles;
}

std::string need_of_shard(const ClusterState& state,
                          const ReplicaFacts& facts,
                          const PlacementShard& shard,
                          NodeId node) {
    if (std::ranges::count(shard.voters, node) == 0) {
        return {};
    }
    std::string need =
        shortfall(state, facts, shard.voters, (shard.voters.size() / 2) + 1, node, [&](NodeId id) {
            return trouble_of_replica(shard, facts, id);
        });
    if (!need.empty()) {
        return need;
    }
    if (shard.leader == NodeId()) {
        return "has no leader";
    }
    return shard.is_changing ? "is changing its members or its leader" : "";
}

std::string need_of_ring(const ClusterState& state,
                         const ReplicaFacts& facts,
                         const RingHealth& health,
                         NodeId node) {
    const quorum::RingHandle ring = state.view->metadata.find_ring(health.keyspace);
    if (ring == nullptr || ring->is_closed) {
        return {};
    }
    const auto trouble_of = [&health](NodeId id) -> std::string_view {
        return std::ranges::count(health.serving, id) > 0 ? "" : "does not have all its rows yet";
    };
    for (const quorum::Partition& partition : ring->partitions) {
        for (const quorum::Replicas* const replicas : {&partition.replicas, &partition.next}) {
            if (!replicas->contains(node)) {
                continue;
            }
            std::string need = shortfall(state,
                                         facts,
                                         replicas->nodes,
                                         std::max(replicas->r, replicas->w),
                                         node,
                                         trouble_of);
            if (!need.empty()) {
                return need;
            }
        }
    }
    return {};
}

}  // namespace

Positions foremost_of(const NodePositions& positions) {
    Positions foremost;
    for (const auto& [node, told] : positions) {
        for (const auto& [shard, applied] : told) {
            foremost[shard] = std::max(foremost[shard], applied);
        }
    }
    return foremost;
}

std::vector<std::string> reasons_against_stop(const ClusterState& state,
                                              const ReplicaFacts& facts,
                                              NodeId node) {
    std::vector<std::string> reasons;
    for (const RingHealth& ring : facts.rings) {
        if (const std::string need = need_of_ring(state, facts, ring, node); !need.empty()) {
            reasons.push_back("quorum keyspace '" + ring.name + "' " + need);
        }
    }
    for (const PlacementShard& shard : state.input.shards) {
        if (const std::string need = need_of_shard(state, facts, shard, node); !need.empty()) {
            reasons.push_back("shard " + std::to_string(shard.id.value()) + " " + need);
        }
    }
    if (const std::size_t count = reasons.size(); count > kReasonsMax) {
        reasons.resize(kReasonsMax);
        reasons.push_back("and " + std::to_string(count - kReasonsMax) + " more");
    }
    return reasons;
}

}  // namespace kvstore::cluster::internal
