// Nodes 2 and 3 are restored from older copies, and node 1 returns with the newer history.
#include <string>

#include <gtest/gtest.h>

#include "replication/testing/host_cluster.h"

namespace kvstore::replication {
namespace {

class RestoredMajority : public ::testing::Test {
protected:
    void write(ByteView value, int count) {
        const std::uint64_t leader = cluster_.wait_for_leader();
        ASSERT_NE(leader, 0U);
        for (int i = 0; i < count; ++i) {
            ASSERT_TRUE(cluster_.wait(cluster_.propose(leader, testing::put_of("k", value))));
        }
        cluster_.world().run_for(std::chrono::seconds(15));
    }

    // Both histories begin with one election after the copy, so counted terms would be equal.
    void fork_histories(int writes_after_restore) {
        cluster_.settings.log_bytes_max = 256;
        write("copied", 1);
        for (std::uint64_t node = 1; node <= 3; ++node) {
            cluster_.crash(node);
        }
        const sim::DiskImage two = cluster_.machine(2).disk_image();
        const sim::DiskImage three = cluster_.machine(3).disk_image();
        for (std::uint64_t node = 1; node <= 3; ++node) {
            cluster_.start(node);
        }
        write("newer", 5);
        ASSERT_TRUE(cluster_.run(1, cluster_.host(1).persist_all()).ok());
        for (std::uint64_t node = 1; node <= 3; ++node) {
            cluster_.crash(node);
        }
        cluster_.machine(2).restore_disk(two);
        cluster_.machine(3).restore_disk(three);
        cluster_.start(2);
        cluster_.start(3);
        write("other", writes_after_restore);
    }

    void expect_refusal() {
        cluster_.start(1);
        cluster_.world().run_for(std::chrono::seconds(3));

        EXPECT_FALSE(cluster_.host(1).check_one_history().ok());
        EXPECT_FALSE(
            cluster_.run(1, cluster_.host(1).drop_shard(testing::HostCluster::kShard)).ok());
        EXPECT_EQ(cluster_.local_value(1, "k"), "newer");
        EXPECT_TRUE(cluster_.host(2).check_one_history().ok());
        EXPECT_TRUE(cluster_.host(3).check_one_history().ok());
    }

    testing::HostCluster cluster_{1, 3, 3};
};

TEST_F(RestoredMajority, IsRefusedWithoutAnyWrite) {
    fork_histories(0);
    expect_refusal();
}

TEST_F(RestoredMajority, IsRefusedWithALogOfTheSameLength) {
    fork_histories(5);
    expect_refusal();
}

TEST_F(RestoredMajority, IsRefusedWhenItsLeaderHasChangedAndCouldOnlySendAState) {
    fork_histories(100);
    ASSERT_TRUE(cluster_.transfer(cluster_.wait_for_leader() == 2 ? 3 : 2));
    expect_refusal();
}

}  // namespace
}  // namespace kvstore::replication
