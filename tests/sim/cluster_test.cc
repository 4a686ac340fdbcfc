// The proof that simulated clusters see: every bug that is planted where they look is found.
#include <array>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "backup/planted_bugs.h"
#include "base/log.h"
#include "cluster_storm.h"
#include "frontend/resp/planted_bugs.h"
#include "kv/planted_bugs.h"
#include "mvcc/planted_bugs.h"
#include "planted_bugs.h"
#include "replication/planted_bugs.h"
#include "server/planted_bugs.h"
#include "simulation/planted_bugs.h"
#include "simulation/simulation.h"
#include "simulation/workload.h"
#include "storage/planted_bugs.h"

namespace kvstore::storm {
namespace {

class Quiet : public testing::Test {
protected:
    Quiet() { set_log_level(LogLevel::kOff); }
    ~Quiet() override { set_log_level(LogLevel::kInfo); }
};

simulation::Options half_a_minute() {
    simulation::Options options;
    options.nodes = 3;
    options.length = std::chrono::seconds(30);
    options.transactions = simulation::Transactions::kNo;
    options.programs = simulation::Programs::kNo;
    return options;
}

using SimulatedCluster = Quiet;

TEST_F(SimulatedCluster, SameSeedGivesTheSameTrace) {
    const simulation::Report once = simulation::run(11, half_a_minute());
    const simulation::Report again = simulation::run(11, half_a_minute());

    EXPECT_EQ(once.violation, "");
    EXPECT_GT(once.operations_ok, 0U);
    EXPECT_GT(once.digests_compared, 0U);
    EXPECT_EQ(once.trace_hash, again.trace_hash);
    EXPECT_NE(once.trace_hash, simulation::run(12, half_a_minute()).trace_hash);
}

TEST_F(SimulatedCluster, SameSeedGivesTheSameTraceOnSeveralCores) {
    simulation::Options options;
    options.nodes = 3;
    options.cores = 4;
    options.transactions = simulation::Transactions::kYes;
    options.programs = simulation::Programs::kYes;
    options.length = std::chrono::seconds(10);
    options.value_bytes = 100;
    options.faults = {{simulation::FaultKind::kCoreStall, simulation::FaultKind::kRollingRestart}};

    const simulation::Report once = simulation::run(11, options);

    EXPECT_EQ(once.violation, "");
    EXPECT_GT(once.faults[static_cast<std::size_t>(simulation::FaultKind::kCoreStall)], 0U);
    EXPECT_GT(once.transaction_calls, 0U);
    EXPECT_GT(once.watch_deliveries, 0U);
    EXPECT_GT(once.leases, 0U);
    EXPECT_EQ(once.trace_hash, simulation::run(11, options).trace_hash);
}

TEST_F(SimulatedCluster, WithoutFaultsNothingFails) {
    simulation::Options options = half_a_minute();
    options.faults.emplace();

    const simulation::Report report = simulation::run(1, options);

    EXPECT_EQ(report.violation, "");
    EXPECT_EQ(report.starts, 3U);
    EXPECT_EQ(report.faults, (std::array<std::uint64_t, simulation::kFaultKinds>{}));
}

TEST_F(SimulatedCluster, ARecoveryThatTakesTooLongIsAViolation) {
    simulation::Options options = half_a_minute();
    options.recovery_max = Duration(1);

    EXPECT_FALSE(simulation::run(1, options).violation.empty());
}

simulation::Options light_load_with(simulation::FaultKind fault, std::uint32_t joiners) {
    simulation::Options options = half_a_minute();
    options.joiners = joiners;
    options.clients = 2;
    options.pause = std::chrono::milliseconds(200);
    options.value_bytes = 100;
    options.faults = {{fault}};
    return options;
}

SeedRun ends_with_signal(int number) {
    return [number](std::uint64_t) {
        return std::raise(number) == 0;
    };
}

TEST(FirstThatFails, CountsACrashOnlyWhereAsked) {
    EXPECT_EQ(first_that_fails(7, 2, ends_with_signal(SIGABRT)), 7U);
    EXPECT_DEATH(first_that_fails(7, 2, ends_with_signal(SIGABRT), Crash::kEndsTheTests),
                 "seed 7 ended");
}

TEST(FirstThatFails, NeverCountsASanitizersReportOrALackOfMemory) {
    const auto exits_as_a_sanitizer = [](std::uint64_t) -> bool {
        std::_Exit(1);
    };

    EXPECT_DEATH(first_that_fails(7, 2, exits_as_a_sanitizer), "seed 7 ended");
    EXPECT_DEATH(first_that_fails(7, 2, ends_with_signal(SIGKILL)), "seed 7 ended");
}

TEST_F(SimulatedCluster, OutlastsANodeThatJoinsAndIsGoneForGood) {
    EXPECT_EQ(first_that_fails(
                  1, 12, cluster_run(light_load_with(simulation::FaultKind::kJoinRegret, 2))),
              std::nullopt);
}

TEST_F(SimulatedCluster, ARefusedTwinIsNoViolation) {
    simulation::Options options = light_load_with(simulation::FaultKind::kTwin, 0);
    // Too short for a second fault, which could stop the original and so let the twin in.
    options.length = std::chrono::seconds(8);

    EXPECT_EQ(first_that_fails(1, 20, cluster_run(options)), std::nullopt);
}

#if defined(KVSTORE_PLANTED_BUGS)

// A store that lies to its clients is caught at once, whatever else it does right.
class Lie : public testing::TestWithParam<PlantedBug> {
protected:
    Lie() { set_log_level(LogLevel::kOff); }
    ~Lie() override { set_log_level(LogLevel::kInfo); }
};

TEST_P(Lie, IsCaughtAtOnce) {
    constexpr std::uint64_t kSeedsMax = 5;
    const ScopedPlantedBug planted(GetParam());

    EXPECT_TRUE(first_that_fails(1, kSeedsMax, cluster_run(half_a_minute())).has_value())
        << GetParam().name() << " was not found";
}

INSTANTIATE_TEST_SUITE_P(Simulation,
                         Lie,
                         testing::Values(bugs::kAnswerShowsGarbage,
                                         bugs::kAnswerIsForeverOld,
                                         bugs::kAnswerRepeatsRevision,
                                         bugs::kAnswerIsUnknown,
                                         bugs::kAnswerNeverComes),
                         planted_bug_test_name);

#endif

// Without the address sanitizer: it changes nothing about what is found, and takes ten times as
// long.
#if defined(KVSTORE_PLANTED_BUGS) && !__has_feature(address_sanitizer)

// As many as CI runs of fresh seeds: a bug that these do not find would pass it. Which seed finds
// it changes with every change of the program; most are found within ten. What takes hundreds is
// planted nearer by: in the storm of one node (storm_test.cc), or in its module's tests.
constexpr std::uint64_t kSeedsMax = 500;

// A bug, and the workload that finds it.
struct Planted {
    PlantedBug bug;
    std::string_view workload = "ci";
};

std::string planted_name(const testing::TestParamInfo<Planted>& planted) {
    return planted_bug_test_name({planted.param.bug, planted.index});
}

// Without the clients of transactions and of programs, unless the file asks for them.
simulation::Options workload(std::string_view name) {
    const std::string path = KVSTORE_MODULE_DIR "/" + std::string(name) + ".workload";
    std::ifstream file(path);
    const std::string text{std::istreambuf_iterator<char>(file), {}};
    simulation::Options options;
    options.transactions = simulation::Transactions::kNo;
    options.programs = simulation::Programs::kNo;
    const Status applied = simulation::apply_workload(options, text);
    EXPECT_TRUE(!text.empty() && applied.ok()) << path << ": " << applied.to_string();
    return options;
}

TEST_F(SimulatedCluster, AnAllOrNothingTransactionWithAFailingOperationChangesNothing) {
    EXPECT_EQ(first_that_fails(1, 2, cluster_run(workload("all-or-nothing"))), std::nullopt);
}

TEST_F(SimulatedCluster, ReadsByLeaderLeaseStayLinearizableUnderFaults) {
    EXPECT_EQ(first_that_fails(1, 3, cluster_run(workload("leader-leases"))), std::nullopt);
}

TEST_F(SimulatedCluster, RedisPipelinesStayLinearizableUnderFaults) {
    EXPECT_EQ(first_that_fails(1, 3, cluster_run(workload("pipelines"))), std::nullopt);
}

TEST_F(SimulatedCluster, ScriptsAndCollectionsKeepTheirGuaranteesUnderFaults) {
    EXPECT_EQ(first_that_fails(1, 3, cluster_run(workload("programs"))), std::nullopt);
}

TEST_F(SimulatedCluster, AWrongPendingTableGivesNoWrongResult) {
    const ScopedPlantedBug planted(bugs::kProgramMispredicts);

    EXPECT_EQ(first_that_fails(1, 3, cluster_run(workload("programs"))), std::nullopt);
}

// PlantedInACluster takes any violation. This one must come from the check of the final keys.
TEST_F(SimulatedCluster, AnAllOrNothingTransactionThatIgnoresAFailureIsCaughtByItsKeys) {
    const ScopedPlantedBug planted(bugs::kTxnIgnoresFailedPart);
    bool is_caught = false;
    for (std::uint64_t seed = 1; seed <= 10 && !is_caught; ++seed) {
        const std::string violation = simulation::run(seed, workload("all-or-nothing")).violation;
        RecordProperty("seed" + std::to_string(seed), violation);
        is_caught = violation.find("all-or-nothing of ") != std::string::npos;
    }
    EXPECT_TRUE(is_caught);
}

// A change of the program can send these seeds another way. Most have a directed test as well.
TEST_F(SimulatedCluster, SeedsThatOnceFailedHold) {
    for (const std::uint64_t seed : {813'000'010U,
                                     813'000'602U,
                                     815'000'974U,
                                     816'002'031U,
                                     817'009'915U,
                                     819'001'062U,
                                     820'009'395U}) {
        EXPECT_EQ(simulation::run(seed, workload("short")).violation, "") << seed;
    }
    simulation::Options on_two_cores = workload("short");
    on_two_cores.cores_min = 2;
    EXPECT_EQ(simulation::run(92'001'923, on_two_cores).violation, "");
    EXPECT_EQ(simulation::run(5'027, workload("splits-backup")).violation, "");
    EXPECT_EQ(simulation::run(811'001'279, workload("ci")).violation, "");
    EXPECT_EQ(simulation::run(331'768'229'751, workload("ci")).violation, "");
}

class PlantedInACluster : public testing::TestWithParam<Planted> {
protected:
    PlantedInACluster() { set_log_level(LogLevel::kOff); }
    ~PlantedInACluster() override { set_log_level(LogLevel::kInfo); }
};

TEST_P(PlantedInACluster, IsCaught) {
    const auto [bug, name] = GetParam();

    expect_caught(KVSTORE_MODULE_DIR, bug, name, kSeedsMax, cluster_run(workload(name)));
}

INSTANTIATE_TEST_SUITE_P(Simulation,
                         PlantedInACluster,
                         testing::Values(Planted{bugs::kGroupAnswersLostProposal},
                                         Planted{bugs::kGroupDeniesLostProposals, "lost-leaders"},
                                         Planted{bugs::kGroupRecoversUncommitted},
                                         Planted{bugs::kGroupReadsWithoutBarrier},
                                         Planted{bugs::kGroupTrustsItsLeadership, "stale-reads"},
                                         Planted{bugs::kGroupReadsBeforeApplied},
                                         Planted{bugs::kGroupDropsLastRow},
                                         Planted{bugs::kGroupAcknowledgesBeforeDurable,
                                                 "power-losses"},
                                         Planted{bugs::kGroupForgetsAppliedIndex},
                                         Planted{bugs::kRouteRetriesUnknown},
                                         Planted{bugs::kRouteAppliesTwice},
                                         Planted{bugs::kRouteDropsConditions},
                                         Planted{bugs::kKvIgnoresSession},
                                         Planted{bugs::kKvForgetsOwnWrites, "sessions"},
                                         Planted{bugs::kKvBoundedReadsAreEventual},
                                         Planted{bugs::kNodeFoundsAgain},
                                         Planted{bugs::kMvccSkipsConditions},
                                         Planted{bugs::kMvccExpiresRewritten},
                                         Planted{bugs::kRouteIgnoresConditionKeys},
                                         Planted{bugs::kKvScanSkipsBorderKey},
                                         Planted{bugs::kKvReadManyMixesShards},
                                         Planted{bugs::kKvNotesFirstShard, "sessions"},
                                         Planted{bugs::kKvShowsExpired},
                                         Planted{bugs::kMvccDigestNotRolled},
                                         Planted{bugs::kMemorySnapshotMissesPreimage},
                                         Planted{bugs::kMemoryForgetsAppliedIndex},
                                         Planted{bugs::kWalSkipSync, "power-losses"},
                                         Planted{bugs::kGroupTimeFollowsStamps, "far-clocks"}),
                         planted_name);

INSTANTIATE_TEST_SUITE_P(Transactions,
                         PlantedInACluster,
                         testing::Values(Planted{bugs::kTxnDecidesBeforePrepares, "transactions"},
                                         Planted{bugs::kTxnForgetsDecisionEarly, "unsettled-parts"},
                                         Planted{bugs::kTxnSettlesHalf, "transactions"},
                                         Planted{bugs::kTxnRecoversByTime, "transactions"},
                                         Planted{bugs::kTxnRefusesCommitted, "transactions"},
                                         Planted{bugs::kTxnSkipsRangeCheck, "transactions"},
                                         Planted{bugs::kTxnCommitsStaleRead, "transactions"},
                                         Planted{bugs::kTxnQueueOvertakes, "transactions"},
                                         Planted{bugs::kTxnLeavesReadsUnlocked, "transactions"},
                                         Planted{bugs::kTxnReadsPassLocks, "unsettled-parts"},
                                         Planted{bugs::kTxnSkipsSecondLook, "transactions"},
                                         Planted{bugs::kTxnSnapshotIgnoresLocks, "transactions"},
                                         Planted{bugs::kTxnIgnoresFailedPart, "all-or-nothing"},
                                         Planted{bugs::kRequestIsDoneAgain, "transactions"},
                                         Planted{bugs::kWatchSkipsFirstAfterResume, "transactions"},
                                         Planted{bugs::kWatchMarkOvertakesEvent, "transactions"},
                                         Planted{bugs::kWatchSplitsTransaction, "transactions"},
                                         Planted{bugs::kWatchDropsEarlyNote, "transactions"},
                                         Planted{bugs::kLeaseEndsRenewedOne, "transactions"},
                                         Planted{bugs::kLeaseSparesOtherShards, "transactions"},
                                         Planted{bugs::kRequestForgetsAndRepeats, "old-requests"}),
                         planted_name);

INSTANTIATE_TEST_SUITE_P(Reads,
                         PlantedInACluster,
                         testing::Values(Planted{bugs::kConfirmJoinsBegunRound, "reads-partitions"},
                                         Planted{bugs::kConfirmSkipsMajority, "reads-partitions"},
                                         Planted{bugs::kRespReusesReadBarrier, "reads-partitions"},
                                         Planted{bugs::kKvTearsReadOfSeveralKeys, "reads"}),
                         planted_name);

// The other bugs of splits have directed tests, in src/kv/catalog/resharder_test.cc and
// src/simulation/redis_split_test.cc.
INSTANTIATE_TEST_SUITE_P(Splits,
                         PlantedInACluster,
                         testing::Values(Planted{bugs::kSplitWatchIgnoresChild,
                                                 "splits-transactions"},
                                         Planted{bugs::kSplitPublishesTwice, "splits"},
                                         Planted{bugs::kSplitRestoreIgnoresRange, "splits-backup"}),
                         planted_name);

// The other bugs of tables have directed tests, in src/mvcc/table/table_test.cc.
INSTANTIATE_TEST_SUITE_P(Tables,
                         PlantedInACluster,
                         testing::Values(Planted{bugs::kIndexOmitsNewEntry, "tables"}),
                         planted_name);

INSTANTIATE_TEST_SUITE_P(Etcd,
                         PlantedInACluster,
                         testing::Values(Planted{bugs::kGroupReadsWithoutBarrier, "etcd"},
                                         Planted{bugs::kRouteAppliesTwice, "etcd"},
                                         Planted{bugs::kWatchMarkOvertakesEvent, "etcd"}),
                         planted_name);

// The other bugs of programs have directed tests, in src/simulation/redis_cluster_test.cc and
// src/mvcc/programs/workspace_test.cc.
INSTANTIATE_TEST_SUITE_P(Programs,
                         PlantedInACluster,
                         testing::Values(Planted{bugs::kPagesLackDropMarker, "programs"},
                                         Planted{bugs::kProgramSkipsReadConditions, "programs"},
                                         Planted{bugs::kBlockedPopDropsLateReply, "programs"},
                                         Planted{bugs::kProgramIgnoresPending, "programs"}),
                         planted_name);

#endif

}  // namespace
}  // namespace kvstore::storm
