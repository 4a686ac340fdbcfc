// Replicas that need a whole state, over whole hosts: that they catch up while others write, when
// they may vote, and that a state on its way holds nothing up.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/landmark.h"
#include "base/log.h"
#include "replication/host/host_shard_actor.h"
#include "replication/planted_bugs.h"
#include "replication/testing/host_cluster.h"

namespace kvstore::replication {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::Ge;
using testing::HostCluster;
using ::testing::IsEmpty;
using ::testing::Le;
using testing::put_of;
using testing::Told;

constexpr std::size_t kLarge = 100'000;
constexpr std::uint64_t kLearner = 4;

// Four nodes, of which three have the shard, and a state of `rows` large values, which takes a
// second for ten of them.
class CatchingUp : public ::testing::Test {
protected:
    CatchingUp() {
        set_log_level(LogLevel::kOff);
        cluster_.state_rate = 10 * kLarge;
        cluster_.settings.kept_log_memory_max = 10 * kLarge;
        restart_all();
    }
    ~CatchingUp() override { set_log_level(LogLevel::kInfo); }

    // With the settings as they are now.
    void restart_all() {
        cluster_.stop_all();
        for (std::uint64_t node = 1; node <= cluster_.size(); ++node) {
            cluster_.start(node);
        }
    }
    bool put(ByteView key, std::size_t size = kLarge) {
        const Told& told = cluster_.propose(leader_, put_of(key, Bytes(size, 'x')));
        return cluster_.wait(told) && told.is_done();
    }
    void fill(int rows) {
        leader_ = cluster_.wait_for_leader();
        for (int i = 0; i < rows; ++i) {
            ASSERT_TRUE(put("row" + std::to_string(i)));
        }
    }
    // More than is kept in memory, for a member that nobody has heard for long.
    void outrun(std::uint64_t away) {
        cluster_.crash(away);
        cluster_.world().run_for(seconds(20));
        for (int i = 0; i < 100; ++i) {
            ASSERT_TRUE(put("hot"));
        }
    }
    void join() {
        ShardDescription newcomer = cluster_.description();
        newcomer.founders.clear();
        newcomer.is_newcomer = true;
        ASSERT_TRUE(cluster_.run(kLearner, cluster_.host(kLearner).create_shard(newcomer)).ok());
        ASSERT_TRUE(cluster_.change(leader_, raft::ConfOperation::kAddLearner, kLearner).ok());
    }
    std::optional<raft::PeerStatus> peer(std::uint64_t node) {
        const auto status = cluster_.group(leader_)->raft_status();
        const auto found = std::ranges::find(status->peers, NodeId(node), &raft::PeerStatus::id);
        return found == status->peers.end() ? std::nullopt : std::optional(*found);
    }
    bool is_sent_state(std::uint64_t node) {
        return cluster_.world().run_until(
            [&] { return peer(node)->state == raft::ProgressState::kSnapshot; }, seconds(10));
    }
    bool has_all(std::uint64_t node) {
        return cluster_.group(node)->shard().applied_index() ==
               cluster_.group(leader_)->shard().applied_index();
    }
    bool catches_up(std::uint64_t node, Duration limit = seconds(60)) {
        return cluster_.world().run_until([&] { return has_all(node); }, limit);
    }
    // Writes two megabytes a second. Returns: whether the member comes to what the leader has.
    bool catches_up_under_load(std::uint64_t node, Duration limit) {
        const MonotonicTime end = cluster_.world().now() + limit;
        while (cluster_.world().now() < end) {
            if (!put("hot")) {
                return false;
            }
            cluster_.world().run_for(milliseconds(50));
            if (peer(node)->state == raft::ProgressState::kReplicate && has_all(node)) {
                return true;
            }
        }
        return false;
    }
    template <typename Work>
    Duration time_of(Work work) {
        const MonotonicTime began = cluster_.world().now();
        work();
        return cluster_.world().now() - began;
    }
    std::vector<NodeId> caught_up() {
        const HostShardActor actor(cluster_.host(leader_));
        return actor.led_shards().at(0).caught_up;
    }
    bool is_reported_as_catching_up() {
        return HostShardActor(cluster_.host(leader_)).led_shards().at(0).is_catching_up;
    }

    HostCluster cluster_{1, 4, 3};
    std::uint64_t leader_ = 0;
};

TEST_F(CatchingUp, AMemberIsSentOneStateHoweverMuchIsWrittenMeanwhile) {
    fill(100);
    const std::uint64_t away = leader_ == 1 ? 2 : 1;
    outrun(away);

    cluster_.start(away);
    ASSERT_TRUE(is_sent_state(away));
    EXPECT_TRUE(catches_up_under_load(away, seconds(20))) << "ten seconds for the state";
}

TEST_F(CatchingUp, ANodeAboveItsBudgetShortensLogsButKeepsWhatAPeerLacks) {
    cluster_.settings.node_log_bytes_max = 20 * kLarge;
    restart_all();
    fill(1);
    const std::uint64_t away = (leader_ % 3) + 1;
    const std::uint64_t follower = (away % 3) + 1;
    const auto entry_count = [this](std::uint64_t node) {
        const auto status = cluster_.group(node)->raft_status();
        return status->last_index.value() + 1 - status->first_index.value();
    };
    cluster_.crash(away);

    fill(60);
    cluster_.world().run_for(seconds(2));

    EXPECT_THAT(entry_count(follower), AllOf(Ge(15U), Le(20U)));
    EXPECT_GE(entry_count(leader_), 60U);
    cluster_.start(away);
    EXPECT_TRUE(catches_up(away, seconds(3))) << "a state would take six seconds";
}

TEST_F(CatchingUp, ALeaderReportsThatOnlyItHasWhatAPeerLacks) {
    fill(1);
    const std::uint64_t away = (leader_ % 3) + 1;
    cluster_.crash(away);
    fill(10);
    EXPECT_FALSE(is_reported_as_catching_up()) << "every member still has these entries";

    fill(85);
    EXPECT_TRUE(is_reported_as_catching_up());

    cluster_.start(away);
    ASSERT_TRUE(catches_up(away, seconds(3)));
    cluster_.world().run_for(seconds(1));
    EXPECT_FALSE(is_reported_as_catching_up());
}

TEST_F(CatchingUp, ALeaderReportsAStateOnItsWayButNoPeerThatIsLongGone) {
    fill(50);
    const std::uint64_t away = (leader_ % 3) + 1;
    outrun(away);
    EXPECT_FALSE(is_reported_as_catching_up());

    cluster_.start(away);
    ASSERT_TRUE(is_sent_state(away));
    EXPECT_TRUE(is_reported_as_catching_up());
}

// The former leader's log reaches beyond the state that it receives, with entries of its own.
TEST_F(CatchingUp, ACrashRightAfterAStateArrivedRevivesNoUncommittedEntry) {
    fill(1);
    const std::uint64_t former = leader_;
    const std::vector<std::uint64_t> others{former % 3 + 1, (former + 1) % 3 + 1};
    std::ranges::for_each(others, [&](std::uint64_t node) { cluster_.crash(node); });
    for (int i = 0; i < 200; ++i) {
        cluster_.propose(former, put_of("uncommitted", "v"));
    }
    cluster_.world().run_for(seconds(10));
    cluster_.crash(former);
    std::ranges::for_each(others, [&](std::uint64_t node) { cluster_.start(node); });
    fill(1);
    cluster_.world().run_for(seconds(20));
    for (int i = 0; i < 100; ++i) {
        ASSERT_TRUE(put("hot"));
    }
    const std::uint64_t before = times_reached(Landmark::kLogNotContinued);

    cluster_.start(former);
    sim::DiskFaults& faults = cluster_.machine(former).disk_faults();
    faults.path_prefix = "wal";  // so that the log does not yet say where it begins
    faults.stall_chance = 1'000'000;
    faults.stall = milliseconds(200);
    ASSERT_TRUE(catches_up(former));
    cluster_.crash(former);
    faults = {};
    cluster_.start(former);

    EXPECT_EQ(times_reached(Landmark::kLogNotContinued), before + 1);
    EXPECT_EQ(cluster_.group(former)->last_index(), cluster_.group(leader_)->last_index());
    ASSERT_TRUE(put("later"));
    EXPECT_TRUE(catches_up(former));
    EXPECT_EQ(cluster_.local_value(former, "uncommitted"), std::nullopt);
}

// Nothing is written afterwards, so there is no newer state.
TEST_F(CatchingUp, AStateIsNotSentForEverBecauseItsArrivalWasNotHeardOf) {
    fill(10);
    const std::uint64_t away = leader_ == 1 ? 2 : 1;
    outrun(away);
    cluster_.start(away);
    const Index last = cluster_.group(leader_)->raft_status()->last_index;
    ASSERT_TRUE(cluster_.world().run_until(
        [&] { return cluster_.group(away)->shard().applied_index() == last; }, seconds(30)));
    cluster_.world().isolate(cluster_.machine(away));
    cluster_.world().run_for(seconds(5));
    cluster_.world().heal_all();
    cluster_.world().run_for(seconds(10));

    leader_ = cluster_.wait_for_leader();
    ASSERT_NE(leader_, away);
    EXPECT_EQ(peer(away)->match, cluster_.group(leader_)->raft_status()->last_index);
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(CatchingUp, WithoutTheLogBehindAStateNeverEnds) {
    const ScopedPlantedBug bug(bugs::kGroupCutsLogUnderState);
    fill(100);
    const std::uint64_t away = leader_ == 1 ? 2 : 1;
    outrun(away);

    cluster_.start(away);
    ASSERT_TRUE(is_sent_state(away));
    EXPECT_FALSE(catches_up_under_load(away, seconds(40)));
}
#endif

TEST_F(CatchingUp, TheLogThatIsKeptForAMemberHasABound) {
    cluster_.settings.kept_log_bytes_max = 50 * kLarge;
    restart_all();
    fill(100);
    const std::uint64_t away = leader_ == 1 ? 2 : 1;
    outrun(away);
    cluster_.start(away);
    ASSERT_TRUE(is_sent_state(away));

    EXPECT_FALSE(catches_up_under_load(away, seconds(15))) << "its log was given up";
    EXPECT_TRUE(catches_up(away)) << "another state, when less is written";
}

// Few entries, and none of them in the log any more.
TEST_F(CatchingUp, ALearnerThatNeedsAStateMayNotVote) {
    fill(50);
    join();
    ASSERT_TRUE(catches_up(kLearner));
    cluster_.world().run_for(seconds(1));
    ASSERT_THAT(caught_up(), ElementsAre(NodeId(kLearner)));
    outrun(kLearner);
    cluster_.start(kLearner);
    ASSERT_TRUE(is_sent_state(kLearner));
    cluster_.world().run_for(seconds(1));

    EXPECT_THAT(caught_up(), IsEmpty());
#ifdef KVSTORE_PLANTED_BUGS
    {
        const ScopedPlantedBug bug(bugs::kLearnerVotesWithoutLog);
        EXPECT_THAT(caught_up(), ElementsAre(NodeId(kLearner)));
    }
#endif
    EXPECT_FALSE(cluster_.group(leader_)->transfer_leader(NodeId(kLearner)).ok());

    ASSERT_TRUE(catches_up(kLearner));
    cluster_.world().run_for(seconds(1));
    EXPECT_THAT(caught_up(), ElementsAre(NodeId(kLearner)));
}

// One of three is dead and a fourth takes its place: from its promotion on every write needs it.
TEST_F(CatchingUp, AMemberInThePlaceOfADeadOneHoldsNoWriteUp) {
    fill(100);
    cluster_.crash(leader_ == 1 ? 2 : 1);
    join();

    HostShardActor actor(cluster_.host(leader_));
    bool is_promoted = false;
    Duration slowest{};
    for (int i = 0; i < 600 && !is_promoted; ++i) {
        slowest = std::max(slowest, time_of([&] { ASSERT_TRUE(put("hot")); }));
        cluster_.world().run_for(milliseconds(50));
        is_promoted =
            !caught_up().empty() &&
            cluster_
                .run(leader_,
                     actor.act(cluster::ActionKind::kPromoteLearner,
                               HostCluster::kShard,
                               NodeId(kLearner),
                               async::Deadline::after(cluster_.world().now(), seconds(10))))
                .ok();
    }
    ASSERT_TRUE(is_promoted);
    for (int i = 0; i < 20; ++i) {
        slowest = std::max(slowest, time_of([&] { ASSERT_TRUE(put("hot")); }));
    }
    EXPECT_LT(slowest, seconds(1));
}

// ---- a state on its way ----

TEST_F(CatchingUp, NeitherEndOfAStateWaitsForItToStop) {
    fill(300);
    join();
    ASSERT_TRUE(is_sent_state(kLearner));
    cluster_.world().run_for(seconds(2));
    EXPECT_LT(time_of([&] { cluster_.stop(kLearner); }), seconds(3)) << "the one that receives";

    cluster_.start(kLearner);
    cluster_.world().run_for(seconds(3));
    ASSERT_TRUE(is_sent_state(kLearner));
    cluster_.world().run_for(seconds(2));
    EXPECT_LT(time_of([&] { cluster_.stop(leader_); }), seconds(3)) << "the one that sends";
}

TEST_F(CatchingUp, NeitherEndOfAStateWaitsForItToDropTheShard) {
    fill(300);
    join();
    ASSERT_TRUE(is_sent_state(kLearner));
    for (const std::uint64_t node : {kLearner, leader_}) {
        cluster_.world().run_for(seconds(2));
        const Duration taken = time_of([&] {
            EXPECT_TRUE(
                cluster_.run(node, cluster_.host(node).drop_shard(HostCluster::kShard)).ok());
        });
        EXPECT_LT(taken, seconds(3)) << node;
    }
}

// Another leader cannot send a member anything before the one before it has ended.
TEST_F(CatchingUp, AStateFromADeposedLeaderEndsAtOnce) {
    fill(100);
    join();
    ASSERT_TRUE(is_sent_state(kLearner));
    cluster_.world().run_for(seconds(5));
    const std::uint64_t heir = leader_ == 1 ? 2 : 1;
    ASSERT_TRUE(cluster_.transfer(heir));
    leader_ = heir;

    EXPECT_TRUE(catches_up(kLearner, seconds(13))) << "ten seconds for the state";
}

// It cannot say that it has ended, and its connection is given up after four seconds.
TEST_F(CatchingUp, AStateFromADeadLeaderMakesWayForTheNextOne) {
    fill(10);
    join();
    ASSERT_TRUE(is_sent_state(kLearner));
    cluster_.world().run_for(milliseconds(500));
    cluster_.crash(leader_);
    const Duration taken = time_of([&] {
        leader_ = cluster_.wait_for_leader();
        EXPECT_TRUE(catches_up(kLearner));
    });
    EXPECT_LT(taken, seconds(4)) << "an election, and a second for the state";
}

}  // namespace
}  // namespace kvstore::replication
