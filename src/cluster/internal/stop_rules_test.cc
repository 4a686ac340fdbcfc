#include "cluster/internal/stop_rules.h"

#include <memory>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/testing/rows.h"

namespace kvstore::cluster::internal {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Nodes 1 to 3 hold one shard and one ring, and node 4 holds nothing.
class StopRules : public ::testing::Test {
protected:
    static constexpr ShardId kShard{16};

    StopRules() {
        const std::vector<NodeId> replicas{NodeId(1), NodeId(2), NodeId(3)};
        auto view = std::make_shared<ClusterView>();
        for (std::uint64_t number = 1; number <= 4; ++number) {
            view->metadata.nodes.push_back(testing::node_record(number));
            state_.input.nodes.emplace_back().id = NodeId(number);
            facts_.positions[NodeId(number)][kShard] = Index(100);
        }
        PlacementShard& shard = state_.input.shards.emplace_back();
        shard.id = kShard;
        shard.voters = replicas;
        shard.leader = NodeId(1);
        ring_->keyspace = ShardId(17);
        ring_->partitions.push_back({.replicas = {.nodes = replicas, .r = 2, .w = 2}});
        view->metadata.rings.push_back(ring_);
        state_.view = view;
        facts_.goals = foremost_of(facts_.positions);
        facts_.rings.push_back({.keyspace = ring_->keyspace, .name = "carts", .serving = replicas});
    }

    [[nodiscard]] std::vector<std::string> against(std::uint64_t node) const {
        return reasons_against_stop(state_, facts_, NodeId(node));
    }

    std::shared_ptr<quorum::Ring> ring_ = std::make_shared<quorum::Ring>();
    ClusterState state_;
    ReplicaFacts facts_;
};

TEST_F(StopRules, AReplicaThatIsBehindDoesNotCountButMayStop) {
    EXPECT_THAT(against(1), IsEmpty());
    facts_.positions[NodeId(3)][kShard] = Index(99);
    EXPECT_THAT(against(1),
                ElementsAre("shard 16 would have 1 of 3 replicas and needs 2; n3 is behind"));
    EXPECT_THAT(against(3), IsEmpty());
    EXPECT_THAT(against(4), IsEmpty());
}

TEST_F(StopRules, AMissingReplicaIsBehindAndAnOlderProgramIsNot) {
    facts_.positions[NodeId(3)].clear();
    EXPECT_THAT(against(1), ElementsAre(HasSubstr("n3 is behind")));
    facts_.positions.erase(NodeId(3));
    EXPECT_THAT(against(1), IsEmpty());
}

TEST_F(StopRules, AStoppingNodeCountsForNoShardAndNoRing) {
    facts_.silent = {NodeId(3)};
    EXPECT_THAT(against(1), ElementsAre(HasSubstr("'carts'"), HasSubstr("n3 is stopping")));
    EXPECT_THAT(against(3), IsEmpty());
}

TEST_F(StopRules, DamageAndFullDisksDoNotCount) {
    state_.input.shards[0].damaged = {NodeId(2)};
    EXPECT_THAT(against(1), ElementsAre(HasSubstr("n2 has a damaged replica")));
    state_.input.nodes[2].disk = DiskState::kFull;
    EXPECT_THAT(against(2), ElementsAre(HasSubstr("'carts'"), HasSubstr("n3 cannot write")));
}

TEST_F(StopRules, AShardInChangeOrWithoutALeaderNeedsEveryVoter) {
    state_.input.shards[0].is_changing = true;
    EXPECT_THAT(against(2), ElementsAre(HasSubstr("is changing")));
    state_.input.shards[0].leader = NodeId();
    EXPECT_THAT(against(2), ElementsAre(HasSubstr("has no leader")));
}

TEST_F(StopRules, ARingNeedsFullHoldersForItsReadsAndWrites) {
    facts_.rings[0].serving.pop_back();
    EXPECT_THAT(against(1), ElementsAre(HasSubstr("n3 does not have all its rows yet")));
    EXPECT_THAT(against(3), IsEmpty());
    ring_->partitions[0].replicas.w = 3;
    EXPECT_THAT(against(3), ElementsAre(HasSubstr("needs 3")));
}

TEST_F(StopRules, AMovingPartNeedsItsNextHoldersToo) {
    ring_->partitions[0].next = {.nodes = {NodeId(1), NodeId(2), NodeId(4)}, .r = 2, .w = 2};
    EXPECT_THAT(against(1), ElementsAre(HasSubstr("n4 does not have all its rows yet")));
}

}  // namespace
}  // namespace kvstore::cluster::internal
