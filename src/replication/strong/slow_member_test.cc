// Groups in which one member applies entries much later than the others.
#include <algorithm>
#include <cstdint>
#include <optional>

#include <gtest/gtest.h>

#include "base/log.h"
#include "replication/testing/group_cluster.h"

namespace kvstore::replication {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::GroupCluster;
using testing::put_of;

class SlowMember : public ::testing::Test {
protected:
    explicit SlowMember(std::size_t size) : cluster_(1, size) {
        set_log_level(LogLevel::kOff);
        cluster_.proposal_bytes_max = 1U << 20U;
        for (std::uint64_t member = 1; member <= size; ++member) {
            cluster_.slow_engines[member] = {};
        }
        cluster_.start_all();
        leader_ = cluster_.wait_for_leader();
        other_ = leader_ == 1 ? 2 : 1;
        EXPECT_TRUE(cluster_.put(leader_, "k", "old").is_done());
    }
    ~SlowMember() override { set_log_level(LogLevel::kInfo); }

    void set_delay(std::uint64_t member, Duration delay) {
        cluster_.slow_engines.at(member).delay = delay;
    }

    GroupCluster cluster_;
    std::uint64_t leader_ = 0;
    std::uint64_t other_ = 0;
};

class OnlyVoterWithALearner : public SlowMember {
protected:
    OnlyVoterWithALearner() : SlowMember(2) {
        raft::ConfChange change;
        change.steps.push_back(
            {.operation = raft::ConfOperation::kAddLearner, .node = NodeId(other_)});
        EXPECT_TRUE(cluster_.run(leader_, cluster_.group(leader_).change_membership(change)).ok());
    }
};

TEST_F(OnlyVoterWithALearner, ShowsNothingOlderThanTheLearnerHasShown) {
    set_delay(leader_, milliseconds(500));
    cluster_.propose(leader_, put_of("k", "new"));
    cluster_.world().run_for(milliseconds(100));
    ASSERT_TRUE(cluster_.read_barrier(other_).ok());
    const Revision shown = cluster_.group(other_).revision();

    ASSERT_TRUE(cluster_.read_barrier(leader_).ok());

    EXPECT_EQ(cluster_.group(leader_).revision().value(), shown.value());
}

class SlowFollower : public SlowMember {
protected:
    SlowFollower() : SlowMember(3) {}
};

TEST_F(SlowFollower, HoldsABoundedPartOfTheLogAndCatchesUpLater) {
    const Bytes value(256U << 10U, 'x');
    set_delay(other_, seconds(5));

    for (int i = 0; i < 60; ++i) {
        ASSERT_TRUE(cluster_.put(leader_, "k", value).is_done());
    }

    // 8 MiB of log and 1 MiB of proposals are 36 of them.
    RaftGroup& slow = cluster_.group(other_);
    EXPECT_LE(slow.last_index().value() - slow.shard().applied_index().value(), 40U);
    set_delay(other_, Duration());
    EXPECT_TRUE(cluster_.agree());
}

async::Task<void> stop_and_tell(RaftGroup* group, std::optional<Status>* stopped) {
    *stopped = co_await group->stop();
}

TEST_F(SlowFollower, StopsWhileItsLeaderGoesOnWriting) {
    set_delay(other_, milliseconds(50));
    ASSERT_TRUE(cluster_.put(leader_, "k", "v").is_done());
    cluster_.world().run_for(milliseconds(20));
    std::optional<Status> stopped;

    cluster_.machine(other_).spawn(stop_and_tell(&cluster_.group(other_), &stopped));
    const MonotonicTime end = cluster_.world().now() + seconds(5);
    while (!stopped && cluster_.world().now() < end) {
        ASSERT_TRUE(cluster_.put(leader_, "k", "v").is_done());
    }

    EXPECT_TRUE(stopped && stopped->ok());
    cluster_.crash(other_);
    set_delay(other_, Duration());
    cluster_.start(other_);
    EXPECT_TRUE(cluster_.agree());
}

}  // namespace
}  // namespace kvstore::replication
