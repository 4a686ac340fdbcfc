#include "server/node/leader_watch.h"

#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvstore::server {
namespace {

using std::chrono::seconds;
using ::testing::HasSubstr;

constexpr NodeId kOne(1);
constexpr NodeId kTwo(2);
constexpr NodeId kThree(3);

class LeaderWatchTest : public ::testing::Test {
protected:
    LeaderWatchTest() : shards_(1) {
        shards_[0].description.id = ShardId(16);
        shards_[0].description.keyspace = "default";
        shards_[0].voters = {kOne, kTwo, kThree};
        shards_[0].leader = kTwo;
    }

    void look() {
        watch_.look(now_, shards_, [this](NodeId node) { return !gone_.contains(node); });
    }
    [[nodiscard]] Status status() const {
        return watch_.status(now_, [](NodeId node) { return "n" + std::to_string(node.value()); });
    }

    MonotonicTime now_{seconds(100)};
    std::vector<replication::ShardStatistics> shards_;
    std::set<NodeId> gone_;
    LeaderWatch watch_;
};

TEST_F(LeaderWatchTest, BearsWithAnElection) {
    look();
    EXPECT_TRUE(status().ok());

    shards_[0].leader = NodeId();
    look();
    EXPECT_EQ(watch_.without_leader(), 1U);
    EXPECT_TRUE(status().ok());

    now_ += LeaderWatch::kTimeout;
    look();
    EXPECT_EQ(status().code(), Code::kUnavailable);

    shards_[0].leader = kThree;
    look();
    EXPECT_EQ(watch_.without_leader(), 0U);
    EXPECT_TRUE(status().ok());
}

TEST_F(LeaderWatchTest, IsNotReadyBeforeTheFirstLeaderIsKnown) {
    shards_[0].leader = NodeId();
    look();
    EXPECT_EQ(status().code(), Code::kUnavailable);
}

// A sleeping group may go on believing in its leader.
TEST_F(LeaderWatchTest, NamesWhoIsMissedWhereAMajorityIsGone) {
    look();
    shards_[0].leader = kOne;
    gone_ = {kTwo, kThree};
    look();
    now_ += LeaderWatch::kTimeout;

    const std::string why(status().message());
    EXPECT_THAT(why, HasSubstr("shard 16 (default): 1 of 3 voters can be reached"));
    EXPECT_THAT(why, HasSubstr("unreachable: n2, n3"));
}

TEST_F(LeaderWatchTest, PassesOverReplicasThatTakeNoPart) {
    shards_[0].leader = NodeId();
    shards_[0].health = Status(Code::kCorruption, "damaged");
    look();
    EXPECT_TRUE(status().ok());
}

}  // namespace
}  // namespace kvstore::server
