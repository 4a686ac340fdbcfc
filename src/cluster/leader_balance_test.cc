// Leaders are spread within each keyspace and over all of them, and then stay where they are.
#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "cluster/placement.h"
#include "cluster/testing/placement_world.h"

namespace kvstore::cluster {
namespace {

using testing::PlacementWorld;

// Its shards are on three consecutive nodes each, and have random leaders.
void add_keyspace(PlacementWorld& world,
                  Random& random,
                  const std::string& name,
                  std::size_t shards) {
    for (std::size_t i = 0; i < shards; ++i) {
        std::vector<NodeId> voters;
        for (std::size_t replica = 0; replica < 3; ++replica) {
            const std::size_t place = (3 * world.input.shards.size()) + replica;
            voters.emplace_back(1 + (place % world.input.nodes.size()));
        }
        PlacementShard& shard = world.add_shard(voters);
        shard.keyspace = name;
        shard.leader = voters[random.below(3)];
    }
}

auto led_in(const PlacementWorld& world, const std::string& keyspace, NodeId node) {
    return std::ranges::count_if(world.input.shards, [&](const PlacementShard& shard) {
        return shard.keyspace == keyspace && shard.leader == node;
    });
}

bool is_pinned(PlacementWorld& world, const PlacementShard& shard) {
    return PlacementWorld::holds(shard.voters, shard.preferred_leader) &&
           world.is_free(shard.preferred_leader);
}

// Adds the nodes to which a chain of transfers within the keyspace leads.
void add_reachable(PlacementWorld& world,
                   const std::string& keyspace,
                   NodeId from,
                   std::set<NodeId>& reached) {
    if (!world.is_free(from) || !reached.insert(from).second) {
        return;
    }
    for (const PlacementShard& shard : world.input.shards) {
        if (shard.keyspace == keyspace && shard.leader == from && !is_pinned(world, shard)) {
            for (const NodeId voter : shard.voters) {
                add_reachable(world, keyspace, voter, reached);
            }
        }
    }
}

void expect_best_leader(PlacementWorld& world, const PlacementShard& shard) {
    EXPECT_TRUE(world.is_free(shard.leader));
    if (is_pinned(world, shard)) {
        EXPECT_EQ(shard.leader, shard.preferred_leader);
        return;
    }
    const auto own = led_in(world, shard.keyspace, shard.leader);
    std::set<NodeId> reached;
    add_reachable(world, shard.keyspace, shard.leader, reached);
    for (const NodeId node : reached) {
        const auto other = led_in(world, shard.keyspace, node);
        EXPECT_LE(own, other + 1);
        if (other < own && PlacementWorld::holds(shard.voters, node)) {
            EXPECT_LE(world.leaders_on(shard.leader), world.leaders_on(node) + 1);
        }
    }
}

TEST(LeaderBalance, SevenNodesLeadFourOf28ShardsEachBesideOtherKeyspaces) {
    for (std::uint64_t seed = 1; seed <= 30; ++seed) {
        Random random(seed);
        PlacementWorld world(seed);
        for (int i = 0; i < 7; ++i) {
            world.add_node();
        }
        add_keyspace(world, random, "", 1);
        add_keyspace(world, random, "default", 1);
        add_keyspace(world, random, "wide", 28);

        ASSERT_NE(world.settle(PlacementWorld::Pace::kAnyPart), 0U);

        for (const PlacementNode& node : world.input.nodes) {
            ASSERT_EQ(led_in(world, "wide", node.id), 4) << "seed " << seed;
            ASSERT_LE(world.leaders_on(node.id), 5U) << "seed " << seed;
        }
    }
}

TEST(LeaderBalance, RandomClustersSettleWhereNoChainOfTransfersHelps) {
    for (std::uint64_t seed = 1; seed <= 300 && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Random random(seed);
        PlacementWorld world(seed);
        const std::uint64_t zones = random.between(1, 3);
        for (std::uint64_t left = random.between(3, 9); left > 0; --left) {
            world.add_node(std::to_string(left % zones));
        }
        for (std::uint64_t left = random.between(1, 6); left > 0; --left) {
            add_keyspace(world, random, std::to_string(left), random.between(1, 14));
        }
        for (PlacementShard& shard : world.input.shards) {
            shard.preferred_leader = random.chance(1, 10) ? shard.voters.front() : NodeId();
        }

        for (const NodeState state :
             {NodeState::kActive, NodeState::kDraining, NodeState::kActive}) {
            world.node(NodeId(2)).state = state;
            ASSERT_NE(world.settle(static_cast<PlacementWorld::Pace>(seed % 3)), 0U);
            for (const PlacementShard& shard : world.input.shards) {
                expect_best_leader(world, shard);
            }
        }
    }
}

TEST(LeaderBalance, APreferredLeaderKeepsItsReplicaWhileReplicasAreBalanced) {
    for (std::uint64_t seed = 1; seed <= 200 && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Random random(seed);
        PlacementWorld world(seed);
        const std::uint64_t zones = random.between(1, 4);
        for (std::uint64_t left = random.between(4, 8); left > 0; --left) {
            world.add_node(std::to_string(left / 3 % zones));
        }
        for (std::uint64_t left = random.between(2, 12); left > 0; --left) {
            PlacementShard& shard = world.add_shard({NodeId(1), NodeId(2), NodeId(3)});
            shard.preferred_leader = NodeId(random.below(4));
            if (random.chance(1, 2)) {
                shard.bytes = random.between(1, 1000);
                shard.load = random.below(2) * random.below(1000);
            }
        }

        // Moves for bytes build on each other, so the first of each plan alone would not end.
        using Pace = PlacementWorld::Pace;
        ASSERT_NE(world.settle(seed % 2 == 0 ? Pace::kWholePlans : Pace::kAnyPart), 0U);

        for (const PlacementShard& shard : world.input.shards) {
            EXPECT_TRUE(shard.preferred_leader == NodeId() ||
                        shard.leader == shard.preferred_leader);
        }
    }
}

TEST(LeaderBalance, AShardStaysWhileItsSiblingIsTransferred) {
    Random random(1);
    PlacementWorld world;
    for (int i = 0; i < 3; ++i) {
        world.add_node();
    }
    add_keyspace(world, random, "pair", 2);
    add_keyspace(world, random, "other", 2);
    for (PlacementShard& shard : world.input.shards) {
        shard.leader = NodeId(std::max<std::uint64_t>(shard.id.value() - 1, 1));
    }
    ASSERT_EQ(world.plan().actions.size(), 1U);

    world.shard(world.plan().actions[0].shard).is_changing = true;

    EXPECT_TRUE(world.plan().actions.empty());
}

}  // namespace
}  // namespace kvstore::cluster
