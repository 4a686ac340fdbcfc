// The thresholds of splits and merges, and placement by bytes.
#include "cluster/sizing.h"

#include <algorithm>
#include <map>
#include <ranges>

#include <gtest/gtest.h>

#include "cluster/shard_map.h"
#include "cluster/testing/placement_world.h"

namespace kvstore::cluster {
namespace {

using testing::PlacementWorld;

constexpr std::uint64_t kGiB = 1ULL << 30U;

TEST(Sizing, TheThresholdGrowsWithTheKeyspaceAndMergesStayFarBelowIt) {
    EXPECT_EQ(split_threshold({}, {.bytes = kGiB, .node_count = 3}), 4 * kGiB);
    EXPECT_EQ(split_threshold({}, {.bytes = 480 * kGiB, .node_count = 3}), 10 * kGiB);
    EXPECT_EQ(split_threshold({}, {.bytes = 100'000 * kGiB, .node_count = 3}), 32 * kGiB);

    EXPECT_EQ(merge_threshold({}, {}), 32U << 20U);
    EXPECT_EQ(merge_threshold({.split_bytes = 800}, {}), 100U);
}

TEST(Sizing, AShardIsBusyOrIdleOnlyAfterTheWholeTime) {
    const SizingOptions options{.split_writes_per_second = 1'000,
                                .split_busy_time = std::chrono::seconds(3),
                                .merge_idle_time = std::chrono::seconds(2)};
    MonotonicTime now;
    Revision revision;
    WriteActivity activity(now, revision);
    std::string states;

    for (const std::uint64_t writes : {1'000U, 1'000U, 999U, 1'000U, 1'000U, 1'000U, 0U, 1U, 2U}) {
        now += std::chrono::seconds(1);
        revision = revision.plus(writes);
        activity.note(options, now, revision);
        states += activity.is_busy(options) ? 'b' : activity.is_idle(options) ? 'i' : '.';
    }

    EXPECT_EQ(states, ".....b.i.");
}

// Shards of 1 to 4 GiB, spread over the first `used` of all nodes.
PlacementWorld grown_cluster(std::uint64_t used, std::uint64_t nodes, std::uint64_t shards) {
    PlacementWorld world;
    Random random(shards);
    while (world.input.nodes.size() < nodes) {
        world.add_node();
    }
    for (std::uint64_t at = 0; at < shards; ++at) {
        world
            .add_shard({NodeId(1 + (at % used)),
                        NodeId(1 + ((at + 1) % used)),
                        NodeId(1 + ((at + 2) % used))})
            .bytes = random.between(kGiB, 4 * kGiB);
    }
    return world;
}

// The largest distance of a node's bytes from the mean, as a share of it.
double imbalance_of(const PlacementWorld& world) {
    std::vector<double> bytes(world.input.nodes.size());
    double mean = 0;
    for (const PlacementShard& shard : world.input.shards) {
        for (const NodeId voter : shard.voters) {
            bytes[voter.value() - 1] += static_cast<double>(shard.bytes.value_or(0));
            mean +=
                static_cast<double>(shard.bytes.value_or(0)) / static_cast<double>(bytes.size());
        }
    }
    const auto [least, most] = std::ranges::minmax(bytes);
    return std::max(mean - least, most - mean) / mean;
}

TEST(PlacementByBytes, FillsNewNodesAndThenMovesNothing) {
    for (const std::uint64_t shards : {20U, 33U, 100U}) {
        PlacementWorld world = grown_cluster(3, 5, shards);

        ASSERT_NE(world.settle(PlacementWorld::Pace::kAnyPart), 0U);

        EXPECT_LT(imbalance_of(world), 0.15) << shards;
        EXPECT_LT(world.copies, 3 * shards / 2) << "two fifths of all replicas have to move";
    }
}

TEST(PlacementByBytes, SpreadsTheLeadersOfOpenShardsWhateverElseTheNodesLead) {
    PlacementWorld world = grown_cluster(3, 3, 3);
    for (PlacementShard& shard : world.input.shards) {
        shard.leader = NodeId(1);
    }
    for (const std::uint64_t leader : {2U, 2U, 3U, 3U}) {
        world.add_shard({NodeId(leader), NodeId(1), NodeId(5 - leader)}).bytes = 0;
    }
    world.add_shard({NodeId(2), NodeId(1), NodeId(3)});
    world.add_shard({NodeId(3), NodeId(1), NodeId(2)});

    const std::vector<Action> actions = world.plan().actions;

    ASSERT_EQ(actions.size(), 2U);
    EXPECT_LE(std::max(actions[0].shard, actions[1].shard), ShardId(3));
    EXPECT_NE(actions[0].node, actions[1].node);
}

// It takes over a minute with the address sanitizer.
#if !__has_feature(address_sanitizer)
TEST(PlacementByBytes, FillsANewNodeAmongAHundredWithTenThousandShards) {
    PlacementWorld world = grown_cluster(99, 100, 10'000);
    world.options.filling_max = 100;

    ASSERT_NE(world.settle(PlacementWorld::Pace::kWholePlans), 0U);

    EXPECT_LT(imbalance_of(world), 0.11);
    EXPECT_LT(world.copies, 330U);
}
#endif

}  // namespace
}  // namespace kvstore::cluster
