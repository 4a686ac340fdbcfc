// Linked sites in the simulator, and the proof that it finds each rule of links when it is left out.
#include "sim/sites/sites.h"

#include <gtest/gtest.h>

#include "base/log.h"
#include "feeds/planted_bugs.h"
#include "kv/planted_bugs.h"
#include "mvcc/planted_bugs.h"
#include "planted_bugs.h"
#include "sim/sites/collection_sites.h"

namespace kvstore::storm {
namespace {

class Sites : public testing::Test {
protected:
    Sites() { set_log_level(LogLevel::kOff); }
    ~Sites() override { set_log_level(LogLevel::kInfo); }
};

TEST_F(Sites, SameSeedGivesTheSameTrace) {
    const StormReport once = run_sites(11);

    EXPECT_EQ(once.violation, "");
    EXPECT_GT(once.fault_count, 0U);
    EXPECT_EQ(once.trace_hash, run_sites(11).trace_hash);
}

// The suite `seeds` runs many more, but not under the address sanitizer.
TEST_F(Sites, TheFirstSeedsHold) {
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        EXPECT_EQ(run_sites(seed).violation, "") << "seed " << seed;
    }
}

TEST_F(Sites, CollectionsHoldAndTheSameSeedGivesTheSameTrace) {
    const StormReport once = run_collection_sites(11);

    EXPECT_EQ(once.violation, "");
    EXPECT_GT(once.fault_count, 0U);
    EXPECT_EQ(once.trace_hash, run_collection_sites(11).trace_hash);
}

#ifdef KVSTORE_PLANTED_BUGS

TEST_F(Sites, ATornMoveIsCaught) {
    constexpr std::uint64_t kSeedsMax = 50;
    const auto run = [](std::uint64_t seed) {
        return run_collection_sites(seed).violation.empty();
    };

    expect_caught(KVSTORE_MODULE_DIR,
                  bugs::kLinkTearsMove,
                  "collection-sites",
                  kSeedsMax,
                  run,
                  Crash::kEndsTheTests);
}

class PlantedBugsOfSites : public Sites, public testing::WithParamInterface<PlantedBug> {};

TEST_P(PlantedBugsOfSites, IsCaught) {
    constexpr std::uint64_t kSeedsMax = 300;
    const auto run = [](std::uint64_t seed) {
        return run_sites(seed).violation.empty();
    };

    expect_caught(KVSTORE_MODULE_DIR, GetParam(), "sites", kSeedsMax, run, Crash::kEndsTheTests);
}

INSTANTIATE_TEST_SUITE_P(Sites,
                         PlantedBugsOfSites,
                         testing::Values(bugs::kFeedPinIgnored,
                                         bugs::kLinkStampNotRaised,
                                         bugs::kLinkDropsTombstones,
                                         bugs::kLinkOmitsAnswer,
                                         bugs::kLinkSkipsRejoin,
                                         bugs::kLinkRejoinKeepsRecords),
                         planted_bug_test_name);

#endif

}  // namespace
}  // namespace kvstore::storm
