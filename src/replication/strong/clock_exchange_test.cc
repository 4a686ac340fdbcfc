#include "replication/strong/clock_exchange.h"

#include <gtest/gtest.h>

#include "base/log.h"
#include "replication/testing/host_cluster.h"
#include "replication/testing/told.h"

namespace kvstore::replication {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::put_of;
using testing::Told;

TEST(ClockExchange, LooksAsItIsDocumented) {
    Bytes bytes;
    encode_clock({.wall_ms = 2'000'000'000'000, .doubted_ms = 5}, bytes);

    EXPECT_EQ(bytes, Bytes("\x01\x80\xc0\xa8\xca\x9a\x3a\x05"));
    EXPECT_EQ(decode_clock(bytes)->wall_ms, 2'000'000'000'000U);
    EXPECT_TRUE(decode_clock(bytes + "more").ok()) << "of a later version";
    EXPECT_EQ(decode_clock("\x01").status().code(), Code::kCorruption);
    EXPECT_EQ(decode_clock("\x02\x05").status().code(), Code::kCorruption);
}

TEST(LoneClock, AJumpRightAfterTheStartIsDoubted) {
    testing::HostCluster cluster(1, 1, 1);
    cluster.stop(1);
    cluster.start(1);
    const std::uint64_t before = cluster.host(1).clock().wall_ms();

    cluster.machine(1).jump_wall_clock(seconds(3'600));
    cluster.world().run_for(seconds(1));

    EXPECT_LT(cluster.host(1).clock().wall_ms(), before + 2'000);
}

// A new node listens before its host serves the question. Until a node knows another clock, the
// first read of each of its new replicas waits for a second.
TEST(ClockExchange, APeerThatWasStillStartingIsSoonAskedAgain) {
    testing::HostCluster cluster(1, 2, 2);
    cluster.stop_all();
    rpc::Options options;
    options.self.cluster = 1;
    options.self.node = NodeId(2);
    options.self.store = 2;
    options.self.name = "n2";
    options.self.address = "n2:7070";
    auto starting = rpc::Transport::make(
        cluster.machine(2).env(), options, [](const auto& /*hello*/) { return Status(); });
    ASSERT_TRUE(starting->listen({.host = "n2", .port = 7070}).ok());
    cluster.start(1);
    cluster.world().run_for(seconds(2));
    ASSERT_TRUE(cluster.transport(1).is_connected(NodeId(2)));
    cluster.run(2, starting->stop());
    starting.reset();

    cluster.start(2);
    cluster.world().run_for(seconds(3));

    EXPECT_TRUE(cluster.host(1).clock().knows_date());
}

// Three nodes that all have the shard.
class WrongClocks : public ::testing::Test {
protected:
    WrongClocks() { set_log_level(LogLevel::kOff); }
    ~WrongClocks() override { set_log_level(LogLevel::kInfo); }

    void SetUp() override { ASSERT_NE(cluster_.wait_for_leader(), 0U); }

    std::uint64_t leader() {
        for (std::uint64_t node = 1; node <= cluster_.size(); ++node) {
            if (cluster_.is_up(node) && cluster_.group(node)->is_leader()) {
                return node;
            }
        }
        return 0;
    }
    // Through `node`, a key that lives for `span`.
    Told& put_for(std::uint64_t node, ByteView key, Duration span) {
        mvcc::Operation operation = put_of(key, "v");
        operation.expiry_mode = mvcc::ExpiryMode::kAfter;
        operation.expires_at_ms = static_cast<std::uint64_t>(span / milliseconds(1));
        Told& told = cluster_.propose(node, operation);
        EXPECT_TRUE(cluster_.wait(told));
        return told;
    }
    // Whether a read at `node` that is as fresh as any finds the key.
    bool finds(std::uint64_t node, ByteView key) {
        RaftGroup& group = *cluster_.group(node);
        EXPECT_TRUE(cluster_.run(node, group.read_barrier(async::Deadline::never())).ok());
        bool found = false;
        cluster_.on_core(node, [&] {
            mvcc::Record record;
            found = group.shard().find(key, group.now_ms(), &record) == storage::Lookup::kFound;
        });
        return found;
    }
    void run_for(Duration span) { cluster_.world().run_for(span); }

    testing::HostCluster cluster_{1, 3, 3};
};

TEST_F(WrongClocks, ALeaderWhoseClockIsFarHandsOverAndIsNoHeir) {
    run_for(seconds(2));
    const std::uint64_t wrong = leader();
    cluster_.machine(wrong).jump_wall_clock(seconds(60));

    run_for(seconds(3));

    const std::uint64_t next = leader();
    ASSERT_NE(next, 0U);
    ASSERT_NE(next, wrong);
    EXPECT_TRUE(cluster_.host(wrong).clock().is_far());
    EXPECT_TRUE(cluster_.host(next).clock().is_far(NodeId(wrong)));
    cluster_.on_core(
        next, [&] { EXPECT_FALSE(cluster_.group(next)->transfer_leader(NodeId(wrong)).ok()); });
    cluster_.machine(wrong).jump_wall_clock(-seconds(60));
    run_for(seconds(15));
    EXPECT_TRUE(cluster_.transfer(wrong));
}

TEST_F(WrongClocks, OneThatCannotHandOverServesOn) {
    run_for(seconds(2));
    const std::uint64_t wrong = leader();
    const std::uint64_t dead = wrong % 3 + 1;
    const std::uint64_t other = dead % 3 + 1;
    cluster_.crash(dead);
    cluster_.machine(other).jump_wall_clock(seconds(60));
    cluster_.machine(wrong).jump_wall_clock(-seconds(60));
    run_for(seconds(5));

    EXPECT_TRUE(put_for(wrong, "k", seconds(10)).is_done());
    EXPECT_TRUE(put_for(other, "l", seconds(10)).is_done());
}

TEST_F(WrongClocks, ASpanLastsThroughJumpsAndChangesOfLeader) {
    run_for(seconds(2));
    put_for(1, "k", seconds(30));
    for (const Duration jump : {seconds(3'600), -seconds(3'600), seconds(86'400)}) {
        const std::uint64_t jumping = leader();
        ASSERT_NE(jumping, 0U);
        cluster_.machine(jumping).jump_wall_clock(jump);
        put_for(jumping, "stamped", seconds(1));
        run_for(seconds(4));
        cluster_.machine(jumping).set_wall_clock_skew(Duration(0));
        run_for(seconds(4));
        for (std::uint64_t node = 1; node <= 3; ++node) {
            EXPECT_TRUE(finds(node, "k")) << node;
        }
    }

    run_for(seconds(4));
    EXPECT_TRUE(finds(1, "k"));
    run_for(seconds(4));

    for (std::uint64_t node = 1; node <= 3; ++node) {
        EXPECT_FALSE(finds(node, "k")) << node;
    }
}

// Clocks that differ by less than half a second are all right, and none of them is the shard's.
TEST_F(WrongClocks, AFollowerWhoseClockIsALittleAheadHidesNoKeyEarly) {
    run_for(seconds(2));
    const std::uint64_t leading = leader();
    ASSERT_NE(leading, 0U);
    const std::uint64_t ahead = leading % 3 + 1;
    cluster_.machine(ahead).jump_wall_clock(milliseconds(400));
    run_for(seconds(2));
    ASSERT_FALSE(cluster_.host(ahead).clock().is_far());

    EXPECT_TRUE(put_for(leading, "lock", milliseconds(300)).is_done());
    EXPECT_TRUE(finds(leading, "lock"));
    EXPECT_TRUE(finds(ahead, "lock"));
}

TEST_F(WrongClocks, ALeaderWhoseClockIsALittleAheadEndsNoKeyEarly) {
    run_for(seconds(2));
    const std::uint64_t before = leader();
    ASSERT_NE(before, 0U);
    put_for(before, "stamped", seconds(1));
    const std::uint64_t ahead = before % 3 + 1;
    cluster_.machine(ahead).jump_wall_clock(milliseconds(400));
    run_for(seconds(2));

    const MonotonicTime began = cluster_.world().now();
    EXPECT_TRUE(put_for(before, "lock", seconds(2)).is_done());
    ASSERT_TRUE(cluster_.transfer(ahead));
    cluster_.world().run_until(
        [&] { return cluster_.world().now() - began >= milliseconds(1'800); }, seconds(2));
    EXPECT_TRUE(finds(ahead, "lock"));
}

// The only voter confirms reads as soon as it starts, before the learner has asked for its clock.
TEST_F(WrongClocks, AReplicaThatJustStartedShowsNoKeyThatRanOutWhileItWasDown) {
    ASSERT_TRUE(leader() == 1 || cluster_.transfer(1));
    run_for(seconds(1));
    ASSERT_TRUE(cluster_.change(1, raft::ConfOperation::kAddLearner, 2).ok());
    ASSERT_TRUE(cluster_.change(1, raft::ConfOperation::kAddLearner, 3).ok());
    for (int delay_ms = 0; delay_ms < 1'000; delay_ms += 50) {
        put_for(1, "lock", seconds(5));
        run_for(seconds(1));
        cluster_.stop_all();
        run_for(seconds(10));
        cluster_.start(2);
        run_for(milliseconds(delay_ms));
        cluster_.start(1);

        EXPECT_FALSE(finds(2, "lock")) << delay_ms;
    }
}

// A month ahead together, and then set right together: nobody's clock is far from the others'.
TEST_F(WrongClocks, AWholeClusterThatWasWrongCountsOn) {
    constexpr Duration kWrong = std::chrono::days(30);
    cluster_.stop_all();
    for (std::uint64_t node = 1; node <= 3; ++node) {
        cluster_.machine(node).jump_wall_clock(kWrong);
        cluster_.start(node);
    }
    ASSERT_NE(cluster_.wait_for_leader(), 0U);
    put_for(1, "k", seconds(30));
    EXPECT_EQ(cluster_.group(1)->ahead_ms(), 0);
    for (std::uint64_t node = 1; node <= 3; ++node) {
        cluster_.machine(node).jump_wall_clock(-kWrong);
    }
    run_for(seconds(5));
    cluster_.crash(leader());
    const std::uint64_t next = cluster_.wait_for_leader();
    ASSERT_NE(next, 0U);
    put_for(next, "l", seconds(2));
    EXPECT_TRUE(finds(next, "k"));
    EXPECT_TRUE(finds(next, "l"));

    run_for(seconds(3));
    EXPECT_FALSE(finds(next, "l"));
    EXPECT_TRUE(finds(next, "k"));
    run_for(seconds(23));
    EXPECT_FALSE(finds(next, "k"));
}

}  // namespace
}  // namespace kvstore::replication
