// Heartbeats wait behind large values, and that costs a group no leader.
#include <gtest/gtest.h>

#include "replication/testing/host_cluster.h"

namespace kvstore::replication {
namespace {

class LargeValues : public ::testing::Test {
protected:
    testing::HostCluster cluster_{1, 3, 3};
    std::uint64_t leader_ = cluster_.wait_for_leader();
    Bytes value_ = Bytes(5U << 20U, 'v');
};

TEST_F(LargeValues, CostNoLeaderWhenTheyTravelLongerThanAnElectionTimeout) {
    for (std::uint64_t node = 1; node <= 3; ++node) {
        cluster_.world().link(cluster_.machine(leader_), cluster_.machine(node)).bandwidth = 2U
                                                                                             << 20U;
    }
    const Term term = cluster_.group(leader_)->term();
    ASSERT_TRUE(cluster_.falls_asleep());

    const testing::Told& told = cluster_.propose(leader_, testing::put_of("k", value_));

    ASSERT_TRUE(cluster_.wait(told));
    EXPECT_TRUE(told.is_done()) << told.failure.to_string();
    for (std::uint64_t node = 1; node <= 3; ++node) {
        EXPECT_EQ(cluster_.group(node)->term(), term);
    }
}

TEST_F(LargeValues, DelayTheElectionAfterALeadersDeathBySecondsAtMost) {
    ASSERT_TRUE(cluster_.wait(cluster_.propose(leader_, testing::put_of("k", value_))));
    const MonotonicTime began = cluster_.world().now();

    cluster_.crash(leader_);

    EXPECT_NE(cluster_.wait_for_leader(leader_), 0U);
    EXPECT_LT(cluster_.world().now() - began, std::chrono::seconds(6));
}

TEST_F(LargeValues, CostALeaderItsPlaceWhenItsLinksBreakUnderEachOfThem) {
    for (std::uint64_t node = 1; node <= 3; ++node) {
        cluster_.world().link(cluster_.machine(leader_), cluster_.machine(node)).corruption =
            40'000;
    }
    value_.resize(16U << 20U);

    cluster_.propose(leader_, testing::put_of("k", value_));
    cluster_.world().run_for(std::chrono::seconds(6));

    EXPECT_FALSE(cluster_.group(leader_)->is_leader());
}

}  // namespace
}  // namespace kvstore::replication
