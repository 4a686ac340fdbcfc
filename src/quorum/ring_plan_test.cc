#include "quorum/ring_plan.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::quorum {
namespace {

// Returns: how many replicas have moved.
std::size_t adopt_plan(Ring& ring, const std::vector<Seat>& seats) {
    while (ring.partitions.size() < partitions_for(ring, seats.size())) {
        double_partitions(ring);
    }
    auto planned = plan_replicas(ring, seats);
    std::size_t moved = 0;
    for (std::size_t i = 0; i < planned.size(); ++i) {
        Replicas& replicas = ring.partitions[i].replicas;
        for (const NodeId node : planned[i]) {
            moved += replicas.contains(node) ? 0U : 1U;
        }
        replicas = ring.replicas_of(std::move(planned[i]));
    }
    return moved;
}

std::vector<Seat> plain_seats(std::size_t count) {
    std::vector<Seat> seats;
    while (seats.size() < count) {
        seats.push_back({.id = NodeId(seats.size() + 1)});
    }
    return seats;
}

TEST(QuorumRingPlan, EachJoinUpToSixtyFourNodesMovesItsShareAndKeepsTheLoadEven) {
    Ring ring = first_ring({.factor = 3, .settings = kDefaultSettings}, plain_seats(3));
    for (std::size_t count = 4; count <= 64; ++count) {
        const std::size_t moved = adopt_plan(ring, plain_seats(count));

        std::vector<std::size_t> loads(count + 1);
        for (const Partition& partition : ring.partitions) {
            ASSERT_EQ(partition.replicas.size(), 3U);
            for (const NodeId node : partition.replicas.nodes) {
                ++loads[node.value()];
            }
        }
        const std::size_t most = ring.partitions.size() * 3 * 102 / (100 * count);
        EXPECT_LE(moved, most) << count;
        EXPECT_LE(std::ranges::max(loads), most) << count;
    }
}

TEST(QuorumRingPlan, ReplicasLieInAsManyZonesAsThereAreAndComeToRest) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        SCOPED_TRACE(seed);
        Random random(seed);
        std::vector<Seat> seats{{.id = NodeId(1), .zone = "0"}};
        std::set<std::string> zones{"0"};
        Ring ring = first_ring(
            {.factor = 3, .settings = Settings{.virtual_nodes = 8}.over(kDefaultSettings)}, seats);
        while (seats.size() < 9) {
            seats.push_back({.id = NodeId(seats.size() + 1),
                             .zone = std::to_string(random.below(2 + (seed % 3)))});
            zones.insert(seats.back().zone);
            for (int round = 0; adopt_plan(ring, seats) > 0; ++round) {
                ASSERT_LT(round, 3);
            }
            for (const Partition& partition : ring.partitions) {
                std::set<std::string> used;
                for (const NodeId node : partition.replicas.nodes) {
                    used.insert(seats[node.value() - 1].zone);
                }
                ASSERT_EQ(used.size(), std::min<std::size_t>(zones.size(), 3));
            }
        }
    }
}

TEST(QuorumRingPlan, ADeadNodeKeepsOnlyWhatNoOtherCanTake) {
    std::vector<Seat> seats = plain_seats(3);
    Ring ring = first_ring({.factor = 3, .settings = kDefaultSettings}, seats);
    seats[0].use = Seat::Use::kDead;
    seats.push_back({.id = NodeId(4), .use = Seat::Use::kKeeps});
    EXPECT_EQ(adopt_plan(ring, seats), 0U);

    seats.back().use = Seat::Use::kTakes;
    adopt_plan(ring, seats);
    EXPECT_EQ(ring.count_partitions_on(NodeId(1)), 0U);
}

}  // namespace
}  // namespace kvstore::quorum
