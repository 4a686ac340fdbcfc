#include <algorithm>
#include <map>
#include <ranges>
#include <utility>
#include <vector>

#include "cluster/internal/placement_path.h"
#include "cluster/internal/placement_state.h"

namespace kvstore::cluster::internal {
namespace {

constexpr std::string_view kPreferred = "it is the preferred leader";
constexpr std::string_view kBalance = "to balance leaders";

// The leaders of each kind are spread on their own, so that idle shards do not make up for the
// halves of a busy one. Closed shards have no load, and are not balanced.
enum class Kind : std::uint8_t { kFixed, kSplitting, kBusy, kClosed };

Kind kind_of(const PlacementShard& shard) {
    if (!shard.bytes) {
        return Kind::kFixed;
    }
    return *shard.bytes == 0 ? Kind::kClosed : shard.load != 0 ? Kind::kBusy : Kind::kSplitting;
}

// By node, after the transfers in `actions`.
std::vector<std::size_t> count_leaders(const PlacementState& state,
                                       Kind kind,
                                       const std::vector<Action>& actions) {
    std::map<ShardId, NodeIndex> heirs;
    for (const Action& action : actions) {
        if (action.kind == ActionKind::kTransferLeader) {
            const auto heir = std::ranges::lower_bound(state.nodes, action.node, {}, &NodeView::id);
            heirs[action.shard] = static_cast<NodeIndex>(heir - state.nodes.begin());
        }
    }
    std::vector<std::size_t> counts(state.nodes.size());
    for (const ShardView& shard : state.shards) {
        const auto heir = heirs.find(shard.shard->id);
        const NodeIndex leader = heir != heirs.end() ? heir->second : shard.leader;
        // Counted at its old leader, one half of a split would be followed by the other, for ever.
        const bool may_be_leaving = kind != Kind::kFixed && shard.shard->is_changing;
        if (leader != kNoNode && kind_of(*shard.shard) == kind && !may_be_leaving) {
            ++counts[leader];
        }
    }
    return counts;
}

class LeaderBalancer {
public:
    LeaderBalancer(PlacementState& state, Kind kind, std::vector<Action>& actions)
        : state_(state),
          actions_(actions),
          leaders_(count_leaders(state, kind, actions)),
          movable_(state.nodes.size()) {
        for (ShardView& shard : state_.shards) {
            if (shard.has_action || !shard.is_settled() || kind_of(*shard.shard) != kind) {
                continue;
            }
            const NodeIndex preferred = preferred_leader(shard);
            if (preferred == kNoNode && shard.leader != kNoNode) {
                movable_[shard.leader].push_back(&shard);
            } else if (preferred != kNoNode && preferred != shard.leader &&
                       state_.is_heir(shard, preferred)) {
                transfer(shard, preferred, kPreferred);
            }
        }
    }

    void balance(std::size_t transfers_max) {
        while (transfers_max > 0) {
            const Path path = shortest_path();
            if (path.empty() || path.size() > transfers_max) {
                return;
            }
            transfers_max -= path.size();
            // From its end: each node gives before it is given.
            for (const Edge& edge : path | std::views::reverse) {
                transfer(*edge.shard, edge.to, kBalance);
                std::erase(movable_[edge.from], edge.shard);
            }
        }
    }

private:
    [[nodiscard]] NodeIndex preferred_leader(const ShardView& shard) const {
        for (const NodeIndex voter : shard.voters) {
            const NodeView& node = state_.nodes[voter];
            if (node.id == shard.shard->preferred_leader && node.may_lead) {
                return voter;
            }
        }
        return kNoNode;
    }

    void transfer(ShardView& shard, NodeIndex to, std::string_view reason) {
        --leaders_[shard.leader];
        ++leaders_[to];
        shard.has_action = true;
        actions_.push_back({.kind = ActionKind::kTransferLeader,
                            .shard = shard.shard->id,
                            .epoch = shard.shard->epoch,
                            .node = state_.nodes[to].id,
                            .from = state_.nodes[shard.leader].id,
                            .reason = reason});
    }

    Path shortest_path() {
        const auto load = [this](NodeIndex at) {
            return leaders_[at];
        };
        const auto edges_of = [this](NodeIndex at, auto visit) {
            transfers_from(at, visit);
        };
        Path shortest;
        for (NodeIndex from = 0; from < state_.nodes.size() && shortest.size() != 1; ++from) {
            if (!state_.nodes[from].may_lead || load(from) < 2) {
                continue;
            }
            Path path = find_path(state_.nodes.size(), from, load, edges_of);
            if (!path.empty() && (shortest.empty() || path.size() < shortest.size())) {
                shortest = std::move(path);
            }
        }
        return shortest;
    }

    template <typename Visit>
    void transfers_from(NodeIndex from, Visit visit) const {
        for (ShardView* shard : movable_[from]) {
            for (const NodeIndex voter : shard->voters) {
                if (state_.nodes[voter].may_lead && state_.is_heir(*shard, voter)) {
                    visit(Edge{.shard = shard, .from = from, .to = voter});
                }
            }
        }
    }

    PlacementState& state_;
    std::vector<Action>& actions_;
    std::vector<std::size_t> leaders_;              // by node
    std::vector<std::vector<ShardView*>> movable_;  // by leader
};

}  // namespace

void balance_leaders(PlacementState& state,
                     const PlacementOptions& options,
                     std::vector<Action>& actions) {
    for (const Kind kind : {Kind::kFixed, Kind::kSplitting, Kind::kBusy}) {
        LeaderBalancer(state, kind, actions).balance(options.balancing_transfers_max);
    }
}

}  // namespace kvstore::cluster::internal
