#include "replication/cores/placement.h"

#include <algorithm>
#include <map>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::replication {
namespace {

std::uint32_t core_of(const Placement& placement, std::uint64_t shard) {
    return placement.find(ShardId(shard)).value_or(env::CoreId(99)).value();
}

TEST(ShardPlacement, TheNamedShardsStayOnHomeAndTheNextGoesElsewhere) {
    Placement placement(2, {ShardId(1), ShardId(16)});

    placement.place({.id = ShardId(1)});
    placement.place({.id = ShardId(16)});
    EXPECT_FALSE(placement.is_spread());
    placement.place({.id = ShardId(17)});
    placement.place({.id = ShardId(18)});

    EXPECT_EQ(core_of(placement, 16), 0U);
    EXPECT_EQ(core_of(placement, 17), 1U);
    EXPECT_EQ(core_of(placement, 18), 0U);
    placement.remove(ShardId(17));
    EXPECT_FALSE(placement.is_spread());
}

TEST(ShardPlacement, TheHalvesOfASplitGetDifferentCores) {
    Placement placement(2, {});
    placement.deal({{.id = ShardId(20), .bytes = 900}, {.id = ShardId(30), .bytes = 1}});
    placement.place({.id = ShardId(40)});
    placement.place({.id = ShardId(50)});

    placement.place({.id = ShardId(60)});
    placement.place({.id = ShardId(61)});
    placement.remove(ShardId(30));
    placement.place({.id = ShardId(71)});
    placement.place({.id = ShardId(70)});

    EXPECT_NE(core_of(placement, 60), core_of(placement, 61));
    EXPECT_NE(core_of(placement, 70), core_of(placement, 71));
}

TEST(ShardPlacement, OnlyABusyShardAvoidsABusyCore) {
    const auto load_of = [](ShardId shard) {
        return shard.value() % 100 == 0 ? 50'000U : 0U;
    };
    Placement placement(2, {}, load_of);
    placement.place_on(env::CoreId(1), {.id = ShardId(100)});
    placement.place_on(env::CoreId(0), {.id = ShardId(10)});
    placement.place_on(env::CoreId(0), {.id = ShardId(20)});

    EXPECT_EQ(placement.place({.id = ShardId(30)}), env::CoreId(1));
    EXPECT_EQ(placement.place({.id = ShardId(200)}), env::CoreId(0));
}

TEST(ShardPlacement, AStartKeepsTheLargestApart) {
    Placement placement(3, {});

    placement.deal({{.id = ShardId(1), .bytes = 1},
                    {.id = ShardId(2), .bytes = 1},
                    {.id = ShardId(3), .bytes = 900},
                    {.id = ShardId(4), .bytes = 1},
                    {.id = ShardId(5), .bytes = 800},
                    {.id = ShardId(6), .bytes = 700}});

    EXPECT_EQ(core_of(placement, 3), 1U);
    EXPECT_EQ(core_of(placement, 5), 2U);
    EXPECT_EQ(core_of(placement, 6), 0U);
}

TEST(ShardPlacement, NoShardMovesAndReplicasStayEvenWhateverRoutesComeBetween) {
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        Random random(seed);
        const auto cores = static_cast<std::uint32_t>(random.between(1, 9));
        Placement placement(cores, {});
        std::map<ShardId, env::CoreId> known;
        std::vector<int> replicas(cores);
        replicas.front() = 1;
        for (int step = 0; step < 100; ++step) {
            const Placement::Shard shard{.id = ShardId(random.between(1, 60)),
                                         .bytes = random.below(1000),
                                         .has_replica = random.chance(1, 2)};
            const env::CoreId core = placement.place(shard);
            const auto [first, is_new] = known.emplace(shard.id, core);
            replicas[core.value()] += is_new && shard.has_replica ? 1 : 0;

            ASSERT_EQ(first->second, core) << "seed " << seed;
            ASSERT_LE(std::ranges::max(replicas) - std::ranges::min(replicas), 1)
                << "seed " << seed;
        }
    }
}

}  // namespace
}  // namespace kvstore::replication
