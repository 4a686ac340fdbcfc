// Shards that rise to the level of their cluster, through their own logs.
#include <chrono>
#include <string>

#include <gtest/gtest.h>

#include "base/log.h"
#include "replication/host.h"
#include "replication/strong/raft_group.h"
#include "replication/testing/host_cluster.h"

namespace kvstore::replication {
namespace {

using std::chrono::seconds;
using testing::put_of;

// Four nodes; the first three have the shard.
class HostLevels : public ::testing::Test {
protected:
    HostLevels() { set_log_level(LogLevel::kOff); }
    ~HostLevels() override { set_log_level(LogLevel::kInfo); }

    [[nodiscard]] Level level_of(std::uint64_t node) {
        return cluster_.group(node)->shard().state().level;
    }
    void set_level(std::uint64_t node) {
        cluster_.on_core(node, [&] { cluster_.host(node).set_level(kNewestLevel); });
    }
    bool rises(std::uint64_t node) {
        return cluster_.world().run_until(
            [&] { return cluster_.group(node) != nullptr && level_of(node) == kNewestLevel; },
            seconds(20));
    }

    testing::HostCluster cluster_{1, 4, 3};
};

TEST_F(HostLevels, AShardStaysWhereItsClusterIs) {
    const std::uint64_t leader = cluster_.wait_for_leader();
    ASSERT_NE(leader, 0U);

    Status refused;
    cluster_.on_core(leader, [&] { refused = cluster_.group(leader)->rise_to(kNewestLevel); });
    cluster_.world().run_for(seconds(5));

    EXPECT_EQ(refused.code(), Code::kUnimplemented);
    EXPECT_EQ(refused.effect(), Effect::kNone);
    for (const std::uint64_t node : {1U, 2U, 3U}) {
        EXPECT_EQ(level_of(node), kFirstLevel);
    }
}

TEST_F(HostLevels, ALeaderTakesAllReplicasWithItAndTheyStay) {
    const std::uint64_t leader = cluster_.wait_for_leader();
    ASSERT_NE(leader, 0U);

    set_level(leader);

    for (const std::uint64_t node : {1U, 2U, 3U}) {
        ASSERT_TRUE(rises(node)) << node;
    }
    cluster_.crash(2);
    cluster_.start(2);
    EXPECT_TRUE(rises(2)) << "by its log or its engine";
}

TEST_F(HostLevels, AFlushDoesNotWaitForTheTimerThatRaisesItsShard) {
    const std::uint64_t leader = cluster_.wait_for_leader();
    ASSERT_TRUE(cluster_.wait(cluster_.propose(leader, put_of("k", "v"))));
    set_level(leader);

    ASSERT_TRUE(cluster_.wait(
        cluster_.propose(leader, mvcc::Operation{.kind = mvcc::OperationKind::kDeleteRange})));

    EXPECT_EQ(level_of(leader), kNewestLevel);
}

// While others receive it they hear no heartbeat.
TEST_F(HostLevels, AClusterRefusesALongCommand) {
    const std::uint64_t leader = cluster_.wait_for_leader();
    const Bytes value(15U << 20U, 'v');
    mvcc::Command command;
    command.operations = {put_of("a", value), put_of("b", value)};
    Status refused;
    cluster_.on_core(
        leader, [&] { refused = cluster_.group(leader)->propose(command, /*proposal=*/nullptr); });
    EXPECT_EQ(refused.code(), Code::kTooLarge);
    EXPECT_EQ(refused.effect(), Effect::kNone);
}

TEST_F(HostLevels, AMemberThatIsSentTheStateIsAtItsLevel) {
    const std::uint64_t leader = cluster_.wait_for_leader();
    set_level(leader);
    ASSERT_TRUE(rises(leader));
    ASSERT_TRUE(cluster_.wait(cluster_.propose(leader, put_of("k", "v"))));
    ShardDescription newcomer = cluster_.description();
    newcomer.founders.clear();
    newcomer.is_newcomer = true;
    ASSERT_TRUE(cluster_.run(4, cluster_.host(4).create_shard(newcomer)).ok());

    ASSERT_TRUE(cluster_.change(leader, raft::ConfOperation::kAddLearner, 4).ok());

    EXPECT_TRUE(rises(4));
    EXPECT_EQ(cluster_.local_value(4, "k"), "v");
}

}  // namespace
}  // namespace kvstore::replication
