#include "kv/forward/replica_chooser.h"

#include <vector>

#include <gtest/gtest.h>

namespace kvstore::kv {
namespace {

class ReplicaChoice : public ::testing::Test {
protected:
    ReplicaChoice() {
        shard_.id = ShardId(9);
        shard_.voters = {NodeId(1), NodeId(2), NodeId(3)};
    }

    std::optional<NodeId> choose(const std::vector<NodeId>& called = {}) {
        return chooser_.choose(shard_, called, now_);
    }

    ReplicaChooser chooser_{NodeId(1)};
    cluster::ShardRecord shard_;
    MonotonicTime now_{};
};

TEST_F(ReplicaChoice, IsEvenAmongTheOtherVoters) {
    std::map<NodeId, int> counts;
    for (int i = 0; i < 1'000; ++i) {
        ++counts[choose().value()];
    }

    EXPECT_EQ(counts.size(), 2U);
    EXPECT_NEAR(counts[NodeId(2)], counts[NodeId(3)], 100);
}

TEST_F(ReplicaChoice, IsThePreferredLeaderOrElseANodeThatIsCalledAnyway) {
    for (int i = 0; i < 20; ++i) {
        EXPECT_EQ(choose({NodeId(5), NodeId(3)}), NodeId(3));
    }
    shard_.preferred_leader = NodeId(2);
    EXPECT_EQ(choose({NodeId(3)}), NodeId(2));
}

TEST_F(ReplicaChoice, AvoidsAFailedNodeOrReplicaForAWhile) {
    chooser_.avoid(NodeId(2), ShardId(), now_);
    chooser_.avoid(NodeId(3), ShardId(8), now_);
    EXPECT_EQ(choose({NodeId(2)}), NodeId(3));

    chooser_.avoid(NodeId(3), shard_.id, now_);
    EXPECT_EQ(choose(), std::nullopt);

    now_ += ReplicaChooser::kAvoidTime;
    EXPECT_EQ(choose({NodeId(2)}), NodeId(2));
}

TEST_F(ReplicaChoice, WaitsLongerForANodeWhileItIsSlow) {
    using std::chrono::milliseconds;
    chooser_.avoid(NodeId(2), ShardId(), now_);
    chooser_.note_response(NodeId(2));
    chooser_.note_latency(NodeId(2), milliseconds(80));

    EXPECT_EQ(choose({NodeId(2)}), NodeId(2));
    EXPECT_GT(chooser_.response_timeout(NodeId(2)), milliseconds(160));
    EXPECT_EQ(chooser_.response_timeout(NodeId(3)), ReplicaChooser::kResponseTimeoutMin);

    for (int i = 0; i < 100; ++i) {
        chooser_.note_latency(NodeId(2), milliseconds(1));
    }
    EXPECT_LT(chooser_.response_timeout(NodeId(2)), milliseconds(30));
}

}  // namespace
}  // namespace kvstore::kv
