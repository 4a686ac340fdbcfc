#include "quorum/ring.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::quorum {
namespace {

Ring random_ring(std::uint64_t seed) {
    Random random(seed);
    Ring ring{.keyspace = ShardId(random.next()),
              .epoch = Epoch(random.between(9, 999)),
              .factor = 5,
              .settings = Settings{.r = 2, .w = 3}.over(kDefaultSettings),
              .leaf_bits = 12,
              .evicts = random.chance(1, 2),
              .is_closed = random.chance(1, 2),
              .floor = {.gc_watermark_ms = random.below(500), .flush = Version(random.next())},
              .fence_ms = random.between(500, 999),
              .comparing = Epoch(random.below(9))};
    const auto replicas = [&] {
        std::vector<NodeId> nodes(random.between(1, kReplicasMax));
        std::ranges::generate(nodes, [&random] { return NodeId(random.next()); });
        return ring.replicas_of(nodes);
    };
    for (int i = 0; i < 4; ++i) {
        ring.members.push_back({.id = NodeId(random.next()),
                                .has_slices = random.chance(1, 2),
                                .is_stale = random.chance(1, 2),
                                .is_leaving = random.chance(1, 2)});
        const auto stage = static_cast<Stage>(random.below(3));
        ring.partitions.push_back({.epoch = Epoch(random.between(1, 9)),
                                   .stage = stage,
                                   .replicas = replicas(),
                                   .next = stage == Stage::kSettled ? Replicas() : replicas()});
    }
    return ring;
}

TEST(QuorumRing, KeepsItsLayout) {
    const Ring ring{.keyspace = ShardId(2),
                    .epoch = Epoch(3),
                    .factor = 4,
                    .settings = {.r = 5, .w = 6, .virtual_nodes = 7, .slices = 8, .grace_ms = 300},
                    .leaf_bits = 9,
                    .floor = {.gc_watermark_ms = 10, .flush = Version(11)},
                    .fence_ms = 12,
                    .comparing = Epoch(13),
                    .members = {{.id = NodeId(14), .has_slices = true}},
                    .partitions = {{.epoch = Epoch(15),
                                    .stage = Stage::kCopy,
                                    .replicas = {.nodes = {NodeId(16), NodeId(17)}, .r = 1, .w = 2},
                                    .next = {.nodes = {NodeId(18)}, .r = 1, .w = 1}}}};

    EXPECT_EQ(encode_ring(ring),
              Bytes("\1\2\3\4\5\6\7\10\254\2\11\1\0\12\13\14\15"
                    "\1\16\1\0\0"
                    "\1\17\1\2\20\21\1\2\1\22\1\1",
                    34));
}

TEST(QuorumRing, IsReadAsWritten) {
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        const Ring ring = random_ring(seed);
        const Result<RingHandle> read = decode_ring(encode_ring(ring));
        ASSERT_TRUE(read.ok() && **read == ring) << "seed " << seed;
    }
}

TEST(QuorumRing, IsRefusedWhenCutOrLengthened) {
    const Bytes stored = encode_ring(random_ring(1));
    for (std::size_t size = 0; size < stored.size(); ++size) {
        ASSERT_FALSE(decode_ring(stored.substr(0, size)).ok()) << size;
    }
    EXPECT_EQ(decode_ring(stored + "x").status().code(), Code::kCorruption);
}

TEST(QuorumRing, IsRefusedWhenItBreaksAnInvariant) {
    std::vector<Ring> rings(9, random_ring(1));
    rings[0].partitions.push_back(rings[0].partitions[0]);
    rings[1].settings.slices = 8;
    rings[2].floor.gc_watermark_ms = 1000;
    rings[3].leaf_bits = 1;
    rings[4].factor = 0;
    rings[5].partitions[0].epoch = Epoch(1000);
    rings[6].partitions[0].replicas.r = 0;
    rings[7].partitions[0].replicas.w = 8;
    rings[8].partitions[0].replicas.nodes.assign(3, NodeId(1));

    for (std::size_t i = 0; i < rings.size(); ++i) {
        EXPECT_FALSE(decode_ring(encode_ring(rings[i])).ok()) << i;
    }
}

}  // namespace
}  // namespace kvstore::quorum
