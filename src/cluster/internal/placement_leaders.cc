#include <algorithm>
#include <cstdint>
#include <map>
#include <ranges>
#include <string_view>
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

// The leaders of one keyspace's shards of one kind.
struct KeyspaceLeaders {
    explicit KeyspaceLeaders(std::size_t nodes) : counts(nodes), movable(nodes) {}

    std::vector<std::size_t> counts;               // by node
    std::vector<std::vector<ShardView*>> movable;  // by leader
    bool is_changing = false;                      // so the counts may be out of date
};

// Every path makes a keyspace more even, or makes the totals more even and no keyspace less even.
// So balancing comes to an end.
class LeaderBalancer {
public:
    LeaderBalancer(PlacementState& state, Kind kind, std::vector<Action>& actions)
        : state_(state), actions_(actions), totals_(state.nodes.size()) {
        count_leaders(kind);
        for (ShardView& shard : state_.shards) {
            if (shard.has_action || !shard.is_settled() || kind_of(*shard.shard) != kind) {
                continue;
            }
            const NodeIndex preferred = preferred_leader(shard);
            if (preferred == kNoNode && shard.leader != kNoNode && !shard.shard->is_catching_up) {
                keyspace_of(shard).movable[shard.leader].push_back(&shard);
            } else if (preferred != kNoNode && preferred != shard.leader &&
                       state_.is_heir(shard, preferred)) {
                transfer(shard, preferred, kPreferred);
            }
        }
    }

    void balance(std::size_t transfers_max) {
        const std::size_t actions_max = actions_.size() + transfers_max;
        for (const auto& entry : keyspaces_) {
            const KeyspaceLeaders& keyspace = entry.second;
            if (!keyspace.is_changing) {
                follow_paths(keyspace.counts, actions_max, [&](NodeIndex from) {
                    return path_in_keyspace(keyspace, from);
                });
            }
        }
        follow_paths(totals_, actions_max, [this](NodeIndex from) { return path_over_all(from); });
    }

private:
    KeyspaceLeaders& keyspace_of(const ShardView& shard) {
        return keyspaces_.try_emplace(shard.shard->keyspace, state_.nodes.size()).first->second;
    }

    // Includes the transfers that are planned already.
    void count_leaders(Kind kind) {
        std::map<ShardId, NodeIndex> heirs;
        for (const Action& action : actions_) {
            if (action.kind == ActionKind::kTransferLeader) {
                const auto heir =
                    std::ranges::lower_bound(state_.nodes, action.node, {}, &NodeView::id);
                heirs[action.shard] = static_cast<NodeIndex>(heir - state_.nodes.begin());
            }
        }
        for (const ShardView& shard : state_.shards) {
            const auto heir = heirs.find(shard.shard->id);
            const NodeIndex leader = heir != heirs.end() ? heir->second : shard.leader;
            // Counted at its old leader, one half of a split would be followed by the other, for ever.
            const bool may_be_leaving = kind != Kind::kFixed && shard.shard->is_changing;
            if (leader != kNoNode && kind_of(*shard.shard) == kind && !may_be_leaving) {
                KeyspaceLeaders& keyspace = keyspace_of(shard);
                keyspace.is_changing = keyspace.is_changing || shard.shard->is_changing;
                ++keyspace.counts[leader];
                ++totals_[leader];
            }
        }
    }

    [[nodiscard]] NodeIndex preferred_leader(const ShardView& shard) const {
        for (const NodeIndex voter : shard.voters) {
            if (state_.is_preferred_leader(shard, voter) && state_.nodes[voter].may_lead) {
                return voter;
            }
        }
        return kNoNode;
    }

    void transfer(ShardView& shard, NodeIndex to, std::string_view reason) {
        KeyspaceLeaders& keyspace = keyspace_of(shard);
        std::erase(keyspace.movable[shard.leader], &shard);
        --keyspace.counts[shard.leader];
        ++keyspace.counts[to];
        --totals_[shard.leader];
        ++totals_[to];
        shard.has_action = true;
        actions_.push_back({.kind = ActionKind::kTransferLeader,
                            .shard = shard.shard->id,
                            .epoch = shard.shard->epoch,
                            .node = state_.nodes[to].id,
                            .from = state_.nodes[shard.leader].id,
                            .reason = reason});
    }

    // Takes the shortest path that `path_from` finds, until there is none or the plan is full.
    template <typename PathFrom>
    void follow_paths(const std::vector<std::size_t>& counts,
                      std::size_t actions_max,
                      PathFrom path_from) {
        while (actions_.size() < actions_max) {
            const std::size_t fewest = fewest_of(counts);
            Path shortest;
            for (NodeIndex from = 0; from < counts.size() && shortest.size() != 1; ++from) {
                if (!state_.nodes[from].may_lead || counts[from] - fewest < 2) {
                    continue;
                }
                Path path = path_from(from);
                if (!path.empty() && (shortest.empty() || path.size() < shortest.size())) {
                    shortest = std::move(path);
                }
            }
            if (shortest.empty() || actions_.size() + shortest.size() > actions_max) {
                return;
            }
            // From its end: each node gives before it is given.
            for (const Edge& edge : shortest | std::views::reverse) {
                transfer(*edge.shard, edge.to, kBalance);
            }
        }
    }

    // Among the nodes that may lead.
    [[nodiscard]] std::size_t fewest_of(const std::vector<std::size_t>& counts) const {
        std::size_t fewest = SIZE_MAX;
        for (NodeIndex at = 0; at < counts.size(); ++at) {
            fewest = state_.nodes[at].may_lead ? std::min(fewest, counts[at]) : fewest;
        }
        return fewest;
    }

    [[nodiscard]] Path path_in_keyspace(const KeyspaceLeaders& keyspace, NodeIndex from) const {
        return find_path(
            state_.nodes.size(),
            from,
            [&](NodeIndex at) { return keyspace.counts[at]; },
            [&](NodeIndex at, auto visit) { transfers_from(keyspace, at, visit); });
    }

    // Each transfer goes to a node that leads fewer shards of its keyspace, so path_in_keyspace()
    // never undoes one, even if the rest of the path fails.
    [[nodiscard]] Path path_over_all(NodeIndex from) const {
        const auto edges_of = [this](NodeIndex at, auto visit) {
            for (const auto& entry : keyspaces_) {
                const KeyspaceLeaders& keyspace = entry.second;
                transfers_from(keyspace, at, [&](const Edge& edge) {
                    if (keyspace.counts[edge.to] < keyspace.counts[at]) {
                        visit(edge);
                    }
                });
            }
        };
        return find_path(
            state_.nodes.size(), from, [this](NodeIndex at) { return totals_[at]; }, edges_of);
    }

    template <typename Visit>
    void transfers_from(const KeyspaceLeaders& keyspace, NodeIndex from, Visit visit) const {
        for (ShardView* shard : keyspace.movable[from]) {
            for (const NodeIndex voter : shard->voters) {
                if (state_.nodes[voter].may_lead && state_.is_heir(*shard, voter)) {
                    visit(Edge{.shard = shard, .from = from, .to = voter});
                }
            }
        }
    }

    PlacementState& state_;
    std::vector<Action>& actions_;
    std::vector<std::size_t> totals_;  // by node
    std::map<std::string_view, KeyspaceLeaders> keyspaces_;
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
