// A leader lease saves the round trip of a read, and must end before another leader can write.
#include <cstdint>

#include <gtest/gtest.h>

#include "replication/planted_bugs.h"
#include "replication/testing/group_cluster.h"

namespace kvstore::replication {
namespace {

class LeaderLeases : public ::testing::Test {
protected:
    static constexpr Duration kTick = RaftTiming().tick;

    enum class Leases : std::uint8_t { kOnAll, kOnLeader };

    // Member 1 leads.
    void start(Leases leases) {
        for (const std::uint64_t member : {1U, 2U, 3U}) {
            cluster_.timing.has_leases = member == 1 || leases == Leases::kOnAll;
            cluster_.start(member);
        }
        while (cluster_.wait_for_leader() != 1) {
            cluster_.world().run_for(kTick);
            transfer(cluster_.wait_for_leader(), 1);
            cluster_.world().run_for(kTick);
        }
        cluster_.put(1, "key", "old");
        cluster_.world().run_for(3 * kTick);
        ASSERT_EQ(cluster_.local_value(2, "key"), "old");
    }

    void transfer(std::uint64_t from, std::uint64_t to) {
        cluster_.on_core(
            from, [&] { static_cast<void>(cluster_.group(from).transfer_leader(NodeId(to))); });
    }

    bool confirms_reads(std::uint64_t member) { return cluster_.read_barrier(member, kTick).ok(); }

    // Pauses member 1 until the others have overwritten the key. It does not hear of that.
    void replace_paused_leader() {
        cluster_.isolate(1);
        cluster_.world().pause(cluster_.machine(1));
        const std::uint64_t next = cluster_.wait_for_leader();
        cluster_.put(next, "key", "new");
        ASSERT_EQ(cluster_.local_value(next, "key"), "new");
        cluster_.world().resume(cluster_.machine(1));
    }

    testing::GroupCluster cluster_{7, 3};
};

TEST_F(LeaderLeases, AReadNeedsNoMessageUntilTheLeaseEnds) {
    start(Leases::kOnAll);
    cluster_.isolate(1);

    EXPECT_TRUE(confirms_reads(1));

    cluster_.world().run_for(3 * kTick);
    EXPECT_TRUE(cluster_.group(1).is_leader());
    EXPECT_FALSE(confirms_reads(1));
}

TEST_F(LeaderLeases, AnIdleGroupKeepsItsLease) {
    cluster_.timing.hibernate_after_ticks = 5;
    start(Leases::kOnAll);
    cluster_.world().run_for(50 * kTick);
    cluster_.isolate(1);

    EXPECT_TRUE(confirms_reads(1));
}

TEST_F(LeaderLeases, ALeaderThatWasPausedHasNone) {
    start(Leases::kOnAll);
    replace_paused_leader();

    EXPECT_FALSE(confirms_reads(1));
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(LeaderLeases, CountingTicksAloneServesAStaleRead) {
    const ScopedPlantedBug planted(bugs::kGroupKeepsLeaseWhenPaused);
    start(Leases::kOnAll);
    replace_paused_leader();

    const auto read = cluster_.read(1, "key");

    ASSERT_TRUE(read.ok());
    EXPECT_EQ(*read, "old");
}
#endif

TEST_F(LeaderLeases, MembersWithoutLeasesGrantNone) {
    start(Leases::kOnLeader);
    EXPECT_TRUE(confirms_reads(1));
    cluster_.isolate(1);

    EXPECT_FALSE(confirms_reads(1));
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(LeaderLeases, WithoutTheCheckOfRepliesSuchMembersWouldGrantOne) {
    const ScopedPlantedBug planted(bugs::kGroupAssumesLeasePromise);
    start(Leases::kOnLeader);
    cluster_.isolate(1);

    EXPECT_TRUE(confirms_reads(1));
}
#endif

TEST_F(LeaderLeases, ALeaderThatHasBegunATransferHasNone) {
    start(Leases::kOnAll);
    cluster_.block(2, 1);
    cluster_.block(3, 1);

    transfer(1, 2);

    EXPECT_FALSE(confirms_reads(1));
}

}  // namespace
}  // namespace kvstore::replication
