#include "quorum/holding.h"

#include <cstdint>
#include <vector>

#include <gtest/gtest.h>

namespace kvstore::quorum {
namespace {

// Nodes 1 to 3 hold the partition. The first `members` of them are still in the cluster.
bool fills_from(const std::vector<Holding>& holdings, std::uint64_t members = 3) {
    Ring ring{.members = {{.id = NodeId(4)}}};
    for (std::uint64_t id = 1; id <= members; ++id) {
        ring.members.push_back({.id = NodeId(id)});
    }
    std::vector<Source> sources;
    sources.reserve(holdings.size());
    for (const Holding holding : holdings) {
        sources.push_back({.node = NodeId(sources.size() + 1), .holding = holding});
    }
    return is_filled(
        ring, {.replicas = ring.replicas_of({NodeId(1), NodeId(2), NodeId(3)})}, sources);
}

TEST(QuorumHolding, AReadQuorumOfFullReplicasFills) {
    using enum Holding;
    EXPECT_TRUE(fills_from({kFull, kFull}));
    EXPECT_FALSE(fills_from({kFull}));
    EXPECT_FALSE(fills_from({kFull, kDoubted}));
    EXPECT_FALSE(fills_from({kFull, kNone, kNone, kFull}));
    EXPECT_FALSE(fills_from({kFull, kNone, kFull}, 2));
}

TEST(QuorumHolding, AllCopiesThatAreLeftFill) {
    using enum Holding;
    EXPECT_TRUE(fills_from({kDoubted, kDoubted, kFilling}));
    EXPECT_TRUE(fills_from({kFull}, 1));
    EXPECT_TRUE(fills_from({}, 0));
    EXPECT_FALSE(fills_from({kDoubted, kDoubted, kEmptying}));
}

TEST(QuorumHolding, EmptyReplicasDoNotVouchForEachOther) {
    using enum Holding;
    EXPECT_FALSE(fills_from({kFilling, kFilling, kFilling}));
    EXPECT_FALSE(fills_from({kFull, kFilling, kFilling}));
    EXPECT_FALSE(fills_from({kFilling}, 1));
}

TEST(QuorumHolding, ANodeEmptiesAPartitionThatItLostOrWhoseMarkItMissed) {
    using enum Holding;
    const Ring ring{.floor = {.gc_watermark_ms = 10}};
    const Partition partition{.replicas = ring.replicas_of({NodeId(1)})};

    EXPECT_EQ(follow(kFull, ring, partition, NodeId(1), 10), kFull);
    EXPECT_EQ(follow(kFull, ring, partition, NodeId(1), 9), kEmptying);
    EXPECT_EQ(follow(kFull, ring, partition, NodeId(2), 10), kEmptying);
    EXPECT_EQ(follow(kNone, ring, partition, NodeId(1), 0), kFilling);
}

}  // namespace
}  // namespace kvstore::quorum
