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
    Activity activity({.at = now, .revision = revision});
    std::string states;

    for (const std::uint64_t writes : {1'000U, 1'000U, 999U, 1'000U, 1'000U, 1'000U, 0U, 1U, 2U}) {
        now += std::chrono::seconds(1);
        revision = revision.plus(writes);
        activity.note(options, {.at = now, .revision = revision});
        states += activity.is_busy(options) ? 'b' : activity.is_idle(options) ? 'i' : '.';
    }

    EXPECT_EQ(states, ".....b.i.");
}

TEST(Sizing, FourReadsCountAsOneWriteAndACountThatBeginsAgainAsNone) {
    const SizingOptions options{.split_writes_per_second = 1'000,
                                .split_busy_time = std::chrono::seconds(2)};
    const auto at = [](int second) {
        return MonotonicTime(std::chrono::seconds(second));
    };
    Activity activity({.at = at(0), .revision = Revision(1)});

    activity.note(options, {.at = at(1), .revision = Revision(101), .reads = 4'000});
    EXPECT_EQ(activity.load(), std::nullopt);
    activity.note(options, {.at = at(2), .revision = Revision(201), .reads = 8'000});
    EXPECT_EQ(activity.load(), 1'100U);
    EXPECT_TRUE(activity.is_busy(options) && activity.is_mostly_reads());
    activity.note(options, {.at = at(4), .revision = Revision(401), .reads = 5});
    EXPECT_EQ(activity.load(), 100U);
    EXPECT_FALSE(activity.is_busy(options) || activity.is_mostly_reads());
}

TEST(Sizing, AJumpOfTheRevisionIsNoLoadAndOtherReadsCauseNoSplit) {
    const SizingOptions options{.split_writes_per_second = 1'000,
                                .split_busy_time = std::chrono::seconds(3),
                                .merge_idle_time = std::chrono::seconds(1)};
    Activity::Counts counts;
    Activity activity(counts);

    for (const std::uint64_t writes : {1'000'000U, 0U, 0U}) {
        counts.at += std::chrono::seconds(1);
        counts.revision = counts.revision.plus(writes);
        counts.other_reads += 8'025;
        activity.note(options, counts);
    }

    EXPECT_EQ(activity.load(), 2'000U);
    EXPECT_FALSE(activity.is_busy(options) || activity.is_idle(options));
}

TEST(Sizing, OnlyClearChangesOfLoadAreRecorded) {
    EXPECT_EQ(load_to_record({}, 0, 9'999), 0U);
    EXPECT_EQ(load_to_record({}, 0, 10'000), 10'000U);
    EXPECT_EQ(load_to_record({}, 10'000, 7'000), 10'000U);
    EXPECT_EQ(load_to_record({}, 10'000, 6'000), 6'000U);
    EXPECT_EQ(load_to_record({}, 10'000, 16'000), 16'000U);
    EXPECT_EQ(load_to_record({}, 6'000, 4'999), 0U);
}

TEST(Sizing, MovesBetweenCoresComeToAnEndAndLeaveNoCoreMuchBusier) {
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        Random random(seed);
        const std::size_t cores = random.between(1, 8);
        std::vector<ShardOnCore> shards(random.between(1, 20));
        std::vector<std::uint64_t> sums(cores);
        for (std::size_t i = 0; i < shards.size(); ++i) {
            shards[i] = {ShardId(i), random.below(2) % cores, random.between(30'000, 90'000)};
            sums[shards[i].core] += shards[i].load;
        }

        std::size_t moves = 0;
        while (const std::optional<ShardId> id = choose_shard_to_move({}, shards, cores)) {
            ASSERT_LE(++moves, shards.size()) << seed;
            ShardOnCore& shard = shards[id->value()];
            sums[shard.core] -= shard.load;
            const auto least = std::ranges::min_element(sums);
            ASSERT_NE(std::exchange(shard.core, least - sums.begin()), least - sums.begin());
            *least += shard.load;
        }

        const auto [least, most] = std::ranges::minmax(sums);
        EXPECT_LE(most - least, std::max<std::uint64_t>(most / 3, 90'000 / 4 * 5)) << seed;
    }
}

TEST(Sizing, NoShardMovesOffACoreThatIsNotBusyOrHasOnlyOne) {
    const auto moves = [](std::vector<ShardOnCore> shards) {
        return choose_shard_to_move({}, shards, 2).has_value();
    };

    EXPECT_TRUE(moves({{ShardId(1), 0, 30'000}, {ShardId(2), 0, 30'000}}));
    EXPECT_FALSE(moves({{ShardId(1), 0, 20'000}, {ShardId(2), 0, 20'000}}));
    EXPECT_FALSE(moves({{ShardId(1), 0, 900'000}}));
    EXPECT_FALSE(moves({{ShardId(1), 0, 900'000}, {ShardId(2), 0, 10'000}}));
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

TEST(PlacementByBytes, OneHalfOfASplitStaysWhileTheOtherIsHandedOver) {
    PlacementWorld world = grown_cluster(3, 3, 2);
    world.shard(ShardId(2)).leader = NodeId(1);
    ASSERT_EQ(world.plan().actions.size(), 1U);

    world.shard(world.plan().actions[0].shard).is_changing = true;

    EXPECT_TRUE(world.plan().actions.empty());
}

TEST(PlacementByLoad, SpreadsBusyShardsAndTheirLeadersAndKeepsTheBytesEven) {
    for (const std::uint64_t count : {30U, 60U, 120U}) {
        PlacementWorld world = grown_cluster(6, 6, count);
        for (int i = 0; i < 6; ++i) {
            PlacementShard& busy = world.add_shard({NodeId(1), NodeId(2), NodeId(3)});
            busy.bytes = kGiB;
            busy.load = 50'000;
        }

        ASSERT_NE(world.settle(PlacementWorld::Pace::kAnyPart), 0U);

        std::map<NodeId, int> replicas;
        std::map<NodeId, int> leaders;
        for (const PlacementShard& busy : world.input.shards | std::views::drop(count)) {
            ++leaders[busy.leader];
            for (const NodeId voter : busy.voters) {
                ++replicas[voter];
            }
        }
        EXPECT_EQ(std::ranges::count(replicas | std::views::values, 3), 6) << count;
        EXPECT_EQ(leaders.size(), 6U) << count;
        EXPECT_LT(imbalance_of(world), 0.15) << count;
    }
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
