#include "kv/catalog/first_voters.h"

#include "cluster/placement.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::kv {

std::vector<std::vector<NodeId>> choose_voters(CoreContext& core,
                                               std::uint32_t replication_factor,
                                               std::size_t count) {
    struct Candidate {
        bool is_unusable;
        bool is_draining = false;
        std::size_t load;
        NodeId id;
        std::string_view zone;
    };
    const NodeJudge* const judge = core.options().cluster.judge;
    std::vector<Candidate> candidates;
    for (const cluster::NodeRecord& node : core.view()->metadata.nodes) {
        const bool is_draining = node.state == cluster::NodeState::kDraining;
        if ((node.state != cluster::NodeState::kActive && !is_draining) || node.is_learner) {
            continue;
        }
        const auto load = std::ranges::count_if(
            core.view()->map->shards(),
            [&node](const cluster::ShardRecord& shard) { return lists(shard.voters, node.id); });
        const bool is_usable =
            node.id == core.self() || (judge != nullptr && judge->is_usable(node.id));
        candidates.push_back({.is_unusable = !is_usable,
                              .is_draining = is_draining,
                              .load = static_cast<std::size_t>(load),
                              .id = node.id,
                              .zone = node.zone});
    }
    if (candidates.empty()) {
        candidates.push_back({.is_unusable = false, .load = 0, .id = core.self(), .zone = {}});
    }
    const std::size_t factor = cluster::effective_factor(replication_factor, candidates.size());
    std::vector<std::vector<NodeId>> voters(count);
    for (std::vector<NodeId>& of_one : voters) {
        std::map<std::string_view, std::size_t> taken;  // by zone
        const auto cost = [&](const Candidate& node) {
            const bool is_chosen = std::ranges::find(of_one, node.id) != of_one.end();
            return std::tuple(is_chosen,
                              node.is_unusable,
                              node.is_draining,
                              taken[node.zone],
                              node.load,
                              node.id);
        };
        while (of_one.size() < factor) {
            Candidate& best = *std::ranges::min_element(candidates, {}, cost);
            of_one.push_back(best.id);
            ++best.load;
            ++taken[best.zone];
        }
        std::ranges::sort(of_one);
    }
    return voters;
}

}  // namespace kvstore::kv
