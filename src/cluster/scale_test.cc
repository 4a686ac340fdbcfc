// The shard map, the controller and placement in a large cluster, with modelled Raft groups.
// KVSTORE_LONG=1 takes 100 nodes and 10,000 shards, as docs/reference/scaling.md describes.
#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/testing/member_world.h"

namespace kvstore::cluster {
namespace {

using std::chrono::seconds;

class LargeCluster : public ::testing::Test {
protected:
    LargeCluster() {
        if (is_long_) {
            // Every node decodes each new map, so the default of 8 would take far longer to simulate.
            cluster_.placement.filling_max = 100;
        }
        cluster_.bootstrap_spread(node_count_, shard_count_);
        for (std::uint64_t number = 1; number <= node_count_; ++number) {
            cluster_.node(number).directory.add_listener(
                [this](const ClusterView& /*view*/) { ++maps_taken_; });
        }
    }

    // Returns: how many seconds passed before the last step. Ten seconds without one follow it.
    std::int64_t run_until_quiet() {
        constexpr std::int64_t kQuietSeconds = 10;
        constexpr std::int64_t kSecondsMax = 600;
        std::int64_t last = 0;
        for (std::int64_t second = 1; second <= last + kQuietSeconds; ++second) {
            const std::uint64_t before = cluster_.truth.steps;
            cluster_.world.run_for(seconds(1));
            if (cluster_.truth.steps != before && second < kSecondsMax) {
                last = second;
            }
        }
        return last;
    }

    // The largest distance of a node's replica count from the mean, as a share of it.
    [[nodiscard]] double imbalance(std::uint64_t live_count) const {
        std::map<NodeId, double> held;
        for (const auto& [id, group] : cluster_.truth.groups()) {
            for (const NodeId voter : group.led.voters) {
                held[voter] += id == kSystemShardId ? 0 : 1;
            }
        }
        EXPECT_EQ(held.size(), live_count);
        const double mean = 3 * static_cast<double>(shard_count_) / static_cast<double>(live_count);
        double distance = 0;
        for (const auto& [node, count] : held) {
            distance = std::max(distance, std::abs(count - mean));
        }
        return distance / mean;
    }

    [[nodiscard]] std::size_t map_bytes() const {
        std::size_t bytes = 0;
        for (const auto& [key, value] : cluster_.truth.rows().rows) {
            bytes += key.size() + value.size();
        }
        return bytes;
    }

    const bool is_long_ = std::getenv("KVSTORE_LONG") != nullptr;
    const std::uint64_t node_count_ = is_long_ ? 100 : 12;
    const std::uint64_t shard_count_ = is_long_ ? 10'000 : 240;
    std::uint64_t maps_taken_ = 0;
    testing::MemberWorld cluster_{1};
};

TEST_F(LargeCluster, ReplacesTheReplicasOfADeadControllerAndThenMovesNothing) {
    ASSERT_EQ(run_until_quiet(), 0);

    cluster_.crash(cluster_.controller_host());
    cluster_.world.run_for(testing::cluster_record().replace_after);
    const std::int64_t repair_seconds = run_until_quiet();
    const std::uint64_t steps = cluster_.truth.steps;

    EXPECT_TRUE(cluster_.is_settled(3, 5));
    EXPECT_THAT(cluster_.truth.violations, ::testing::IsEmpty());
    EXPECT_LT(imbalance(node_count_ - 1), 0.2);
    // A replica is replaced in at most three changes of its group and three of its record.
    EXPECT_LT(steps, 7 * (3 * shard_count_ / node_count_ + 1));
    RecordProperty("map_bytes", std::to_string(map_bytes()));
    RecordProperty("maps_taken", std::to_string(maps_taken_));
    RecordProperty("repair_seconds", std::to_string(repair_seconds));
    RecordProperty("steps", std::to_string(steps));
    RecordProperty("imbalance", std::to_string(imbalance(node_count_ - 1)));
}

}  // namespace
}  // namespace kvstore::cluster
