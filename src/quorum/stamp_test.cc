#include "quorum/stamp.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::quorum {
namespace {

TEST(QuorumStamp, IsNewAndAboveWhatWasSeenHoweverTheDateJumps) {
    for (std::uint64_t seed = 1; seed <= 50; ++seed) {
        Random random(seed);
        StampClock clock(NodeId(random.between(1, 200)), random.next());
        std::set<Stamp> given;
        for (int i = 0; i < 300; ++i) {
            const std::uint64_t now_ms = 400 * random.between(1, 10);
            const Version above(400 * random.below(15), random.chance(1, 2) ? 0 : UINT16_MAX);
            if (random.chance(1, 5)) {
                clock.correct(now_ms);
            }
            const Version last = clock.last();
            const Stamp stamp = clock.next(now_ms, above);
            ASSERT_GT(stamp.time, std::max({above, last, Version(now_ms, 0)})) << "seed " << seed;
            ASSERT_TRUE(given.insert(stamp).second) << "seed " << seed;
        }
    }
}

TEST(QuorumStamp, AFarStampDoesNotRaiseOtherKeys) {
    StampClock clock(NodeId(1), 7);
    clock.next(1000, Version(9000, 0));

    EXPECT_EQ(clock.next(1000, Version()).time.milliseconds(), 1000U);
}

TEST(QuorumStamp, CorrectionGivesUpOnlyAFarLead) {
    StampClock clock(NodeId(1), 7);
    clock.raise(Version(9000, 0));

    clock.correct(8500);
    EXPECT_EQ(clock.next(8500, Version()).time.milliseconds(), 9000U);
    clock.correct(1000);
    EXPECT_EQ(clock.next(1000, Version()).time.milliseconds(), 1000U);
}

TEST(QuorumStamp, SixtyFourNodesGiveDifferentTimes) {
    std::set<Version> times;
    for (std::uint64_t id = 1; id <= 64; ++id) {
        times.insert(StampClock(NodeId(id), 0).next(1000, Version()).time);
    }
    EXPECT_EQ(times.size(), 64U);
}

}  // namespace
}  // namespace kvstore::quorum
