#include "quorum/ring_plan.h"

#include <algorithm>
#include <bit>
#include <deque>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "base/hash.h"

namespace kvstore::quorum {
namespace {

class Planner {
public:
    Planner(const Ring& ring, const std::vector<Seat>& seats)
        : wanted_(std::clamp<std::size_t>(seats.size(), 1, ring.factor)) {
        for (const Seat& seat : seats) {
            const auto zone = std::ranges::find(seats, seat.zone, &Seat::zone) - seats.begin();
            nodes_.push_back({.id = seat.id,
                              .zone = zone,
                              .takes = seat.use == Seat::Use::kTakes,
                              .urge = seat.use == Seat::Use::kDead ? 1 : 0});
        }
        for (const Partition& partition : ring.partitions) {
            Deal& deal = deals_.emplace_back();
            deal.salt = mix64(deals_.size());
            for (const NodeId id :
                 (partition.is_moving() ? partition.next : partition.replicas).nodes) {
                give(deal, find_node(id));
            }
            if (!partition.is_moving()) {
                free_.push_back(deals_.size() - 1);
            }
        }
        // So a newcomer's partitions are spread over all slices.
        std::ranges::sort(
            free_, {}, [this](std::size_t partition) { return deals_[partition].salt; });
    }

    std::vector<std::vector<NodeId>> plan() {
        for (const std::size_t partition : free_) {
            repair(deals_[partition]);
        }
        balance();
        std::vector<std::vector<NodeId>> planned(deals_.size());
        for (std::size_t partition = 0; partition < deals_.size(); ++partition) {
            for (const Node* const node : deals_[partition].nodes) {
                planned[partition].push_back(node->id);
            }
        }
        return planned;
    }

private:
    struct Node {
        NodeId id;
        std::int64_t zone = -1;
        bool takes = false;
        int urge = 2;  // to give its partitions away
        std::int64_t load = 0;
    };
    struct Deal {
        std::vector<Node*> nodes;
        std::uint64_t salt = 0;
    };

    Node& find_node(NodeId id) {
        const auto found = std::ranges::find(nodes_, id, &Node::id);
        return found != nodes_.end() ? *found : nodes_.emplace_back(Node{.id = id});
    }

    static void give(Deal& deal, Node& node) {
        deal.nodes.push_back(&node);
        ++node.load;
    }

    static void take(Deal& deal, Node& node) {
        std::erase(deal.nodes, &node);
        --node.load;
    }

    // The partition's replicas in the zone of `node`, once `leaving` has gone.
    static std::int64_t crowd(const Deal& deal, const Node& node, const Node* leaving) {
        return std::ranges::count_if(deal.nodes, [&](const Node* other) {
            return other != leaving && other->zone == node.zone;
        });
    }

    static auto cost(const Deal& deal, const Node& node, const Node* leaving) {
        return std::tuple(
            node.urge, crowd(deal, node, leaving), node.load, mix64(deal.salt + node.id.value()));
    }

    // Null: no node can take the partition.
    Node* find_heir(const Deal& deal, const Node* leaving) {
        Node* best = nullptr;
        for (Node& node : nodes_) {
            if (node.takes && std::ranges::find(deal.nodes, &node) == deal.nodes.end() &&
                (best == nullptr || cost(deal, node, leaving) < cost(deal, *best, leaving))) {
                best = &node;
            }
        }
        return best;
    }

    static Node& worst_of(const Deal& deal) {
        return **std::ranges::max_element(
            deal.nodes, {}, [&deal](const Node* node) { return cost(deal, *node, node); });
    }

    void repair(Deal& deal) {
        while (deal.nodes.size() > wanted_) {
            take(deal, worst_of(deal));
        }
        while (Node* const heir =
                   deal.nodes.size() < wanted_ ? find_heir(deal, /*leaving=*/nullptr) : nullptr) {
            give(deal, *heir);
        }
        const bool has_zones =
            std::ranges::any_of(nodes_, [](const Node& node) { return node.zone > 0; });
        while (!deal.nodes.empty()) {
            Node& worst = worst_of(deal);
            const std::int64_t beside = has_zones ? crowd(deal, worst, &worst) : 0;
            Node* const heir = worst.urge > 0 || beside > 0 ? find_heir(deal, &worst) : nullptr;
            if (heir == nullptr || (worst.urge == 0 && crowd(deal, *heir, &worst) >= beside)) {
                return;
            }
            take(deal, worst);
            give(deal, *heir);
        }
    }

    // `from` is where the search in free_ goes on.
    bool try_relieve(Node& full, std::size_t& from) {
        for (; from < free_.size(); ++from) {
            Deal& deal = deals_[free_[from]];
            if (std::ranges::find(deal.nodes, &full) == deal.nodes.end()) {
                continue;
            }
            Node* const heir = find_heir(deal, &full);
            if (heir != nullptr && heir->load + 1 < full.load &&
                crowd(deal, *heir, &full) <= crowd(deal, full, &full) && is_emptiest(*heir)) {
                take(deal, full);
                give(deal, *heir);
                return true;
            }
        }
        return false;
    }

    // In its zone. A partition that went to a fuller node would make that one give another away.
    [[nodiscard]] bool is_emptiest(const Node& heir) const {
        return std::ranges::none_of(nodes_, [&heir](const Node& node) {
            return node.takes && node.zone == heir.zone && node.load < heir.load;
        });
    }

    void balance() {
        std::vector<std::pair<Node*, std::size_t>> givers;
        for (Node& node : nodes_) {
            if (node.takes) {
                givers.emplace_back(&node, 0);
            }
        }
        while (!givers.empty()) {
            const auto [least, most] = std::ranges::minmax_element(
                givers, {}, [](const auto& giver) { return giver.first->load; });
            if (most->first->load <= least->first->load + 1) {
                return;
            }
            if (!try_relieve(*most->first, most->second)) {
                givers.erase(most);
            }
        }
    }

    std::size_t wanted_;
    std::deque<Node> nodes_;
    std::vector<Deal> deals_;
    std::vector<std::size_t> free_;  // the partitions that do not move now
};

}  // namespace

std::vector<std::vector<NodeId>> plan_replicas(const Ring& ring, const std::vector<Seat>& seats) {
    return Planner(ring, seats).plan();
}

std::size_t partitions_for(const Ring& ring, std::size_t node_count) {
    const std::size_t each = ring.settings.virtual_nodes;
    const std::size_t least = std::max<std::size_t>(
        {2 * each, ring.settings.slices, ((each * node_count) + ring.factor - 1) / ring.factor});
    return std::min({std::bit_ceil(least), kPartitionsMax, std::size_t{1} << ring.leaf_bits});
}

void double_partitions(Ring& ring) {
    KVSTORE_ASSERT(ring.partition_bits() < ring.leaf_bits);
    for (const Partition& partition : std::exchange(ring.partitions, {})) {
        ring.partitions.insert(ring.partitions.end(), 2, partition);
    }
    ring.renew_partitions();
}

Ring first_ring(Ring ring, const std::vector<Seat>& seats) {
    KVSTORE_ASSERT(ring.settings.check(ring.factor).ok());
    ring.epoch = Epoch(1);
    ring.leaf_bits = kLeafBitsMax;
    ring.partitions.resize(partitions_for(ring, seats.size()));
    ring.leaf_bits = std::min(ring.partition_bits() + kLeafBitsOfPartition, kLeafBitsMax);
    std::vector<std::vector<NodeId>> planned = plan_replicas(ring, seats);
    for (std::size_t i = 0; i < planned.size(); ++i) {
        ring.partitions[i] = {.epoch = ring.epoch,
                              .replicas = ring.replicas_of(std::move(planned[i]))};
    }
    for (const Seat& seat : seats) {
        ring.members.push_back({.id = seat.id});
    }
    return ring;
}

}  // namespace kvstore::quorum
