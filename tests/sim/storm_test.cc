// Seeds of the storm that once failed, and the proof that it sees: every bug that is planted where
// it looks is found.
#include "storm.h"

#include <cstdint>
#include <ostream>

#include <gtest/gtest.h>

#include "base/log.h"
#include "mvcc/planted_bugs.h"
#include "planted_bugs.h"
#include "replication/planted_bugs.h"
#include "storage/planted_bugs.h"

namespace kvstore::storm {
namespace {

class Quiet : public testing::Test {
protected:
    Quiet() { set_log_level(LogLevel::kOff); }
    ~Quiet() override { set_log_level(LogLevel::kInfo); }
};

using Storm = Quiet;

TEST_F(Storm, SameSeedGivesTheSameTrace) {
    const StormReport once = run_storm(11, {});
    const StormReport again = run_storm(11, {});

    EXPECT_EQ(once.violation, "");
    EXPECT_EQ(once.trace_hash, again.trace_hash);
    EXPECT_NE(once.trace_hash, run_storm(12, {}).trace_hash);
}

// Each found a bug once: names that a kill leaves undurable (20116, 30342, 30831, 30869, 31165,
// 31814), a segment whose only record was read from the page cache and then lost (20754, 20904,
// 21050, 40490), a free segment renamed over while it was prepared (41748), a shard's file that was
// durable before its engine's folder (769092161387).
TEST_F(Storm, SeedsThatOnceFailedHold) {
    for (const std::uint64_t seed : {20116ULL,
                                     20754ULL,
                                     20904ULL,
                                     21050ULL,
                                     30342ULL,
                                     30831ULL,
                                     30869ULL,
                                     31165ULL,
                                     31814ULL,
                                     40490ULL,
                                     41748ULL,
                                     769092161387ULL}) {
        EXPECT_EQ(run_storm(seed, {}).violation, "") << "seed " << seed;
    }
}

#ifdef KVSTORE_PLANTED_BUGS

class PlantedBugs : public testing::TestWithParam<PlantedBug> {
protected:
    PlantedBugs() { set_log_level(LogLevel::kOff); }
    ~PlantedBugs() override { set_log_level(LogLevel::kInfo); }
};

TEST_P(PlantedBugs, IsCaughtByTheStorm) {
    constexpr std::uint64_t kSeedsMax = 60;
    const ScopedPlantedBug planted(GetParam());

    std::uint64_t seed = 1;
    while (seed <= kSeedsMax && run_storm(seed, {}).violation.empty()) {
        ++seed;
    }

    EXPECT_LE(seed, kSeedsMax) << GetParam().name() << " was not found";
}

INSTANTIATE_TEST_SUITE_P(Storm,
                         PlantedBugs,
                         testing::Values(bugs::kWalSkipSync,
                                         bugs::kWalAcknowledgeEarly,
                                         bugs::kWalCutDamagedMiddle,
                                         bugs::kWalAcceptStaleRecords,
                                         bugs::kWalSkipDirectorySync,
                                         bugs::kWalRetryAfterFailure,
                                         bugs::kSnapshotRenameBeforeSync,
                                         bugs::kGroupAcknowledgesBeforeDurable,
                                         bugs::kMemorySnapshotMissesPreimage,
                                         bugs::kMvccDigestNotRolled,
                                         bugs::kMvccRevisionSkipsOnNoop),
                         planted_bug_test_name);

#endif

}  // namespace
}  // namespace kvstore::storm
