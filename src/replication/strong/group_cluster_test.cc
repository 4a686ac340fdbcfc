// One group over three members: who is told what, whatever happens to leaders, messages and
// machines.
#include "replication/testing/group_cluster.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/log.h"
#include "replication/planted_bugs.h"

namespace kvstore::replication {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::GroupCluster;
using ::testing::HasSubstr;
using testing::increment_of;
using testing::put_of;
using testing::Told;

class GroupOfThree : public ::testing::Test {
protected:
    explicit GroupOfThree(std::uint64_t segment_bytes = 1U << 20U) {
        set_log_level(LogLevel::kOff);
        cluster_.segment_bytes = segment_bytes;
        cluster_.start_all();
        leader_ = cluster_.wait_for_leader();
    }
    ~GroupOfThree() override { set_log_level(LogLevel::kInfo); }

    // Another member than these.
    [[nodiscard]] static std::uint64_t other_than(std::uint64_t one, std::uint64_t two = 0) {
        for (std::uint64_t id = 1;; ++id) {
            if (id != one && id != two) {
                return id;
            }
        }
    }

    // Begins a change, and does not wait.
    std::optional<Status>& begin_change(std::uint64_t member,
                                        raft::ConfOperation operation,
                                        std::uint64_t node) {
        raft::ConfChange change;
        change.steps.push_back({.operation = operation, .node = NodeId(node)});
        std::optional<Status>& told = changes_.emplace_back();
        cluster_.machine(member).spawn([](RaftGroup* group,
                                          raft::ConfChange what,
                                          std::optional<Status>* to) -> async::Task<void> {
            *to = co_await group->change_membership(std::move(what));
        }(&cluster_.group(member), change, &told));
        return told;
    }

    // Whether the member's log has room for nothing more, not even for an empty entry.
    bool is_full(std::uint64_t member) { return !cluster_.log(member).check_append(0, 0).ok(); }

    // Writes through `through` until the log of `member` has room for nothing more.
    void fill(std::uint64_t member, std::uint64_t through) {
        cluster_.machine(member).disk_faults().capacity = 1;
        const auto has_all = [&] {
            return cluster_.group(member).last_index() == cluster_.group(through).last_index();
        };
        // Each is a record of its own, and smaller than the room that one takes.
        for (int i = 0; i < 2'000 && !is_full(member); ++i) {
            cluster_.propose(through, put_of("k", "v"));
            cluster_.world().run_until(has_all, milliseconds(20));
            cluster_.world().run_for(milliseconds(2));  // until it is written
        }
        EXPECT_TRUE(is_full(member));
    }

    std::deque<std::optional<Status>> changes_;
    GroupCluster cluster_{1, 3};
    std::uint64_t leader_ = 0;
};

TEST_F(GroupOfThree, ElectsALeaderThatTakesWritesForAll) {
    ASSERT_NE(leader_, 0U);
    EXPECT_TRUE(cluster_.put(leader_, "k", "v").is_done());
    EXPECT_TRUE(cluster_.agree());
    for (std::uint64_t member = 1; member <= 3; ++member) {
        EXPECT_EQ(cluster_.local_value(member, "k"), "v") << member;
    }
}

TEST_F(GroupOfThree, AFollowerRefusesWritesAndSaysWhoLeads) {
    ASSERT_TRUE(cluster_.put(leader_, "k", "v").is_done());
    cluster_.world().run_for(seconds(1));
    const Told& told = cluster_.propose(other_than(leader_), put_of("k", "w"));
    EXPECT_EQ(told.refusal.code(), Code::kNotLeader);
    EXPECT_EQ(told.refusal.effect(), Effect::kNone);
    EXPECT_THAT(told.refusal.message(), HasSubstr("node " + std::to_string(leader_) + " leads"));
}

TEST_F(GroupOfThree, EveryMemberReadsWhatWasAcknowledged) {
    for (int i = 0; i < 20; ++i) {
        const std::string value = std::to_string(i);
        ASSERT_TRUE(cluster_.put(leader_, "k", value).is_done());
        const std::uint64_t member = 1 + static_cast<std::uint64_t>(i) % 3;
        const auto read = cluster_.read(member, "k");
        ASSERT_TRUE(read.ok()) << read.status().to_string();
        EXPECT_EQ(*read, value);
    }
}

TEST_F(GroupOfThree, KeepsWhatWasAcknowledgedWhenTheLeaderDies) {
    ASSERT_TRUE(cluster_.put(leader_, "k", "v").is_done());
    const MonotonicTime died = cluster_.world().now();
    cluster_.crash(leader_);
    const std::uint64_t next = cluster_.wait_for_leader();
    ASSERT_NE(next, 0U);
    EXPECT_NE(next, leader_);
    EXPECT_EQ(*cluster_.read(next, "k"), "v");
    EXPECT_TRUE(cluster_.put(next, "k", "w").is_done());
    EXPECT_LT(cluster_.world().now() - died, seconds(4));

    cluster_.start(leader_);
    EXPECT_TRUE(cluster_.agree());
    EXPECT_EQ(cluster_.local_value(leader_, "k"), "w");
}

TEST_F(GroupOfThree, KeepsWhatWasAcknowledgedWhenAllLoseThePower) {
    for (int i = 0; i < 50; ++i) {
        ASSERT_TRUE(cluster_.put(leader_, "k" + std::to_string(i), "v").is_done());
    }
    for (std::uint64_t member = 1; member <= 3; ++member) {
        cluster_.crash(member);
    }
    cluster_.start_all();
    const std::uint64_t next = cluster_.wait_for_leader();
    ASSERT_NE(next, 0U);
    for (int i = 0; i < 50; ++i) {
        EXPECT_EQ(*cluster_.read(next, "k" + std::to_string(i)), "v") << i;
    }
    EXPECT_TRUE(cluster_.agree());
}

TEST_F(GroupOfThree, ALeaderThatIsCutOffAcknowledgesNothingAndServesNoRead) {
    ASSERT_TRUE(cluster_.put(leader_, "k", "old").is_done());
    cluster_.isolate(leader_);
    Told& lost = cluster_.propose(leader_, put_of("k", "lost"));
    const std::uint64_t next = cluster_.wait_for_leader();
    ASSERT_NE(next, 0U);
    ASSERT_TRUE(cluster_.put(next, "k", "new").is_done());

    const auto stale = cluster_.read(leader_, "k");
    EXPECT_FALSE(stale.ok());
    cluster_.wait(lost);
    EXPECT_EQ(lost.failure.code(), Code::kUnavailable);
    EXPECT_EQ(lost.failure.effect(), Effect::kUnknown);

    cluster_.heal();
    EXPECT_TRUE(cluster_.agree());
    EXPECT_EQ(cluster_.local_value(leader_, "k"), "new");
}

TEST_F(GroupOfThree, ACommandInWhosePlaceAnotherWasCommittedIsToldAsNotDone) {
    cluster_.isolate(leader_);
    Told& lost = cluster_.propose(leader_, put_of("k", "lost"));
    const std::uint64_t next = cluster_.wait_for_leader();
    ASSERT_NE(next, 0U);
    ASSERT_TRUE(cluster_.put(next, "k", "new").is_done());
    cluster_.heal();
    cluster_.wait(lost);
    EXPECT_EQ(lost.failure.code(), Code::kUnavailable);
    EXPECT_EQ(lost.failure.effect(), Effect::kNone);
}

TEST_F(GroupOfThree, AMinorityRefusesReadsWithinItsPatienceAndSaysWhy) {
    cluster_.crash(other_than(leader_));
    cluster_.crash(other_than(leader_, other_than(leader_)));
    const MonotonicTime began = cluster_.world().now();
    const Status refused = cluster_.read_barrier(leader_, seconds(60));
    EXPECT_EQ(refused.code(), Code::kUnavailable);
    EXPECT_THAT(refused.message(), HasSubstr("no majority"));
    EXPECT_LT(cluster_.world().now() - began, seconds(5));
    EXPECT_EQ(cluster_.read_barrier(leader_, milliseconds(300)).code(), Code::kDeadlineExceeded);
}

TEST_F(GroupOfThree, AMemberThatWasAwayCatchesUpFromTheLog) {
    const std::uint64_t away = other_than(leader_);
    cluster_.crash(away);
    for (int i = 0; i < 200; ++i) {
        ASSERT_TRUE(
            cluster_.put(leader_, "k" + std::to_string(i), std::string(100, 'x')).is_done());
    }
    cluster_.start(away);
    EXPECT_TRUE(cluster_.agree());
    EXPECT_EQ(cluster_.local_value(away, "k199"), std::string(100, 'x'));
}

TEST_F(GroupOfThree, GoesOnWhileAFifthOfTheMessagesIsLost) {
    cluster_.lose(200'000);
    for (int i = 0; i < 30; ++i) {
        const std::uint64_t leader = cluster_.wait_for_leader();
        ASSERT_NE(leader, 0U);
        cluster_.put(leader, "k", std::to_string(i));
    }
    cluster_.lose(0);
    EXPECT_TRUE(cluster_.agree());
}

TEST_F(GroupOfThree, HandsLeadershipOverWithoutLosingAWrite) {
    const std::uint64_t heir = other_than(leader_);
    std::vector<Told*> told;
    for (int i = 0; i < 20; ++i) {
        told.push_back(&cluster_.propose(leader_, increment_of("n")));
    }
    ASSERT_TRUE(cluster_.group(leader_).transfer_leader(NodeId(heir)).ok());
    ASSERT_TRUE(
        cluster_.world().run_until([&] { return cluster_.group(heir).is_leader(); }, seconds(5)));
    for (Told* const each : told) {
        cluster_.wait(*each);
        EXPECT_TRUE(each->is_done()) << each->failure.to_string();
    }
    ASSERT_TRUE(cluster_.put(heir, "k", "v").is_done());
    EXPECT_EQ(*cluster_.read(leader_, "n"), "20");
}

// Three members; the leader's disk takes nothing more, and then has room again.
TEST_F(GroupOfThree, ALeaderWithAFullDiskHandsOverAndCatchesUpOnceThereIsRoom) {
    const Bytes large(20'000, 'x');
    cluster_.machine(leader_).disk_faults().capacity = 1;
    Told* last = nullptr;
    for (int i = 0; i < 400; ++i) {
        last = &cluster_.propose(leader_, put_of("k" + std::to_string(i), large));
        cluster_.world().run_for(milliseconds(20));
        if (!last->refusal.ok()) {
            break;
        }
    }
    ASSERT_FALSE(last->refusal.ok());
    EXPECT_EQ(last->refusal.effect(), Effect::kNone);

    ASSERT_TRUE(cluster_.world().run_until(
        [&] { return cluster_.leader() != leader_ && cluster_.leader() != 0; }, seconds(3)));
    const std::uint64_t heir = cluster_.leader();
    for (int i = 0; i < 300; ++i) {
        ASSERT_TRUE(cluster_.put(heir, "after", large).is_done());
    }
    EXPECT_EQ(cluster_.group(heir).transfer_leader(NodeId(leader_)).code(), Code::kUnavailable)
        << "it lags behind, and nobody would take writes meanwhile";

    cluster_.machine(leader_).disk_faults().capacity = sim::DiskFaults().capacity;
    EXPECT_TRUE(cluster_.agree());
    EXPECT_EQ(cluster_.local_value(leader_, "after"), large);
}

// ---- leaders that come back ----

// The first leader is cut off with writes under way. Another one replaces the first of them and
// hands leadership back, before the first leader has given up on the rest.
class LeaderThatReturns : public GroupOfThree {
protected:
    Told& write_after_return() {
        cluster_.isolate(leader_);
        for (int i = 0; i < 20; ++i) {
            lost_.push_back(&cluster_.propose(leader_, put_of("lost", std::to_string(i))));
        }
        const std::uint64_t next = cluster_.wait_for_leader();
        cluster_.heal();
        const auto has_returned = [&] {
            return cluster_.group(leader_).last_index() == cluster_.group(next).last_index();
        };
        EXPECT_TRUE(cluster_.world().run_until(has_returned, seconds(2)));
        EXPECT_TRUE(cluster_.group(next).transfer_leader(NodeId(leader_)).ok());
        EXPECT_TRUE(cluster_.world().run_until([&] { return cluster_.group(leader_).is_leader(); },
                                               seconds(1)));
        Told& told = cluster_.propose(leader_, put_of("k", "v"));
        cluster_.wait(told, seconds(2));
        return told;
    }

    std::vector<Told*> lost_;
};

TEST_F(LeaderThatReturns, AnswersWhatItTakesFromThenOn) {
    EXPECT_TRUE(write_after_return().is_done());
    for (const Told* const lost : lost_) {
        EXPECT_EQ(lost->failure.code(), Code::kUnavailable);
        EXPECT_EQ(lost->failure.effect(), Effect::kNone) << "no later entry can be of that term";
    }
    EXPECT_TRUE(cluster_.agree());
    EXPECT_EQ(cluster_.local_value(leader_, "lost"), std::nullopt);
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(LeaderThatReturns, OldProposalsInFrontOfNewOnesAreCaught) {
    const ScopedPlantedBug planted(bugs::kGroupKeepsProposalsOfLostTerms);
    EXPECT_FALSE(write_after_return().is_over());
}
#endif

// A leader that is cut off wants to let a member go. The next one makes another change.
class LostChange : public GroupOfThree {
protected:
    Status outcome() {
        EXPECT_TRUE(cluster_.put(leader_, "k", "v").is_done());
        cluster_.isolate(leader_);
        const std::optional<Status>& lost =
            begin_change(leader_, raft::ConfOperation::kRemove, other_than(leader_));
        const std::uint64_t next = cluster_.wait_for_leader();
        EXPECT_TRUE(cluster_.put(next, "k", "w").is_done());
        const std::optional<Status>& made = begin_change(next, raft::ConfOperation::kAddLearner, 4);
        cluster_.world().run_until([&] { return made.has_value(); }, seconds(1));
        EXPECT_TRUE(made.has_value() && made->ok());
        cluster_.heal();
        EXPECT_TRUE(cluster_.world().run_until([&] { return lost.has_value(); }, seconds(5)));
        EXPECT_EQ(cluster_.group(leader_).configuration().voters.size(), 3U);
        return lost.value_or(Status());
    }
};

TEST_F(LostChange, IsToldAsNotMadeWhateverElseChanges) {
    const Status lost = outcome();
    EXPECT_EQ(lost.code(), Code::kUnavailable);
    EXPECT_EQ(lost.effect(), Effect::kNone);
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(LostChange, ToldAsDoneIsCaught) {
    const ScopedPlantedBug planted(bugs::kGroupTakesAnyChangeForItsOwn);
    EXPECT_TRUE(outcome().ok());
}
#endif

// ---- disks that are full to the last byte ----

// A leader is cut off, takes writes until its disk is full, and returns to a new leader that has
// nothing but its empty first entry. Then it starts anew.
class FullLeaderThatReturns : public GroupOfThree {
protected:
    FullLeaderThatReturns() : GroupOfThree(128U << 10U) {}

    // Whether the leader would hand over, if its disk were full.
    bool has_heir() {
        const raft::NodeStatus status = *cluster_.group(leader_).raft_status();
        return std::ranges::any_of(status.peers, [this](const raft::PeerStatus& peer) {
            return peer.id != NodeId(leader_) && peer.recently_active;
        });
    }
    void crash_after_return() {
        EXPECT_TRUE(cluster_.put(leader_, "k", "v").is_done());
        cluster_.isolate(leader_);
        cluster_.propose(leader_, put_of("lost", "v"));
        EXPECT_TRUE(cluster_.world().run_until([this] { return !has_heir(); }, seconds(2)));
        fill(leader_, leader_);
        EXPECT_NE(cluster_.wait_for_leader(), 0U);
        cluster_.heal();
        cluster_.world().run_for(seconds(1));

        cluster_.isolate(leader_);
        cluster_.crash(leader_);
        cluster_.machine(leader_).disk_faults() = {};
    }
    // What the replica shows of the writes that were never committed.
    std::optional<Bytes> lost_value_after_start() {
        cluster_.start(leader_);
        return cluster_.local_value(leader_, "lost");
    }
};

TEST_F(FullLeaderThatReturns, AppliesNothingThatWasNeverCommitted) {
    crash_after_return();
    EXPECT_EQ(lost_value_after_start(), std::nullopt);
    cluster_.heal();
    EXPECT_TRUE(cluster_.agree());
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(FullLeaderThatReturns, ACommitIndexAheadOfItsEntriesIsCaught) {
    const ScopedPlantedBug planted(bugs::kGroupCommitsBeforeEntries);
    crash_after_return();
    EXPECT_EQ(lost_value_after_start(), "v");
}

TEST_F(FullLeaderThatReturns, ACommitIndexThatTheFirstReleaseWroteAheadIsNotBelieved) {
    {
        const ScopedPlantedBug as_released(bugs::kGroupCommitsBeforeEntries);
        crash_after_return();
    }
    EXPECT_EQ(lost_value_after_start(), std::nullopt);
    cluster_.heal();
    EXPECT_TRUE(cluster_.agree());
}
#endif

// One member has everything and room for nothing more. The leader changes, and the new one dies.
class FullMember : public GroupOfThree {
protected:
    FullMember() : GroupOfThree(128U << 10U) {}

    std::uint64_t leader_after_death() {
        const std::uint64_t full = other_than(leader_);
        const std::uint64_t next = other_than(leader_, full);
        fill(full, leader_);
        EXPECT_EQ(cluster_.group(full).last_index(), cluster_.group(leader_).last_index());
        EXPECT_TRUE(cluster_.group(leader_).transfer_leader(NodeId(next)).ok());
        EXPECT_TRUE(cluster_.world().run_until([&] { return cluster_.group(next).is_leader(); },
                                               seconds(2)));
        cluster_.world().run_for(seconds(1));
        cluster_.crash(next);
        const std::uint64_t last = cluster_.wait_for_leader();
        cluster_.machine(full).disk_faults() = {};
        return last;
    }
};

TEST_F(FullMember, VotesWhateverItsDiskRefuses) {
    const std::uint64_t last = leader_after_death();
    ASSERT_NE(last, 0U);
    EXPECT_TRUE(cluster_.put(last, "k", "after").is_done()) << "there is room again";
}

#ifdef KVSTORE_PLANTED_BUGS
// The first release wrote the commit index of an entry that the disk then refused.
TEST_F(FullMember, GoesOnFromItsLastEntryWithDurabilityInterval) {
    const std::uint64_t full = other_than(leader_);
    {
        const ScopedPlantedBug as_released(bugs::kGroupCommitsBeforeEntries);
        fill(full, leader_);
        const std::uint64_t next = other_than(leader_, full);
        ASSERT_TRUE(cluster_.group(leader_).transfer_leader(NodeId(next)).ok());
        cluster_.world().run_for(seconds(3));
        cluster_.crash(full);
    }
    cluster_.machine(full).disk_faults() = {};
    cluster_.durability = storage::Durability::kInterval;
    cluster_.start(full);
    EXPECT_TRUE(cluster_.agree());
}

TEST_F(FullMember, VotesThatWaitForRefusedEntriesAreCaught) {
    const ScopedPlantedBug planted(bugs::kGroupVotesWaitForEntries);
    EXPECT_EQ(leader_after_death(), 0U);
}
#endif

// A member votes and loses power. Then another candidate asks it in the same term.
class VoterThatRestarts : public GroupOfThree {
protected:
    NodeId vote_after_second_request() {
        const std::uint64_t voter = other_than(leader_);
        EXPECT_TRUE(cluster_.agree());
        cluster_.isolate(voter);
        const Term last = cluster_.group(voter).term();
        EXPECT_EQ(ask(voter, leader_, last), NodeId(leader_));
        cluster_.crash(voter);
        cluster_.start(voter);
        return ask(voter, other_than(leader_, voter), last);
    }

private:
    // Asks for a vote in the term after `last`. Returns: the member's vote afterwards.
    NodeId ask(std::uint64_t voter, std::uint64_t candidate, Term last) {
        RaftGroup& asked = cluster_.group(voter);
        raft::Message request;
        request.kind = raft::MessageKind::kVote;
        request.group = asked.id();
        request.from = NodeId(candidate);
        request.to = NodeId(voter);
        request.term = Term(last.value() + 1);
        request.log_term = last;
        request.index = asked.last_index();
        request.transfer = true;
        cluster_.machine(voter).spawn(
            [](RaftGroup* group, raft::Message what) -> async::Task<void> {
                group->step(std::move(what));
                co_return;
            }(&asked, request));
        cluster_.world().run_for(milliseconds(200));
        return asked.raft_status()->hard.vote;
    }
};

TEST_F(VoterThatRestarts, KeepsItsVote) {
    EXPECT_EQ(vote_after_second_request(), NodeId(leader_));
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(VoterThatRestarts, ASecondVoteInOneTermIsCaught) {
    const ScopedPlantedBug planted(bugs::kGroupForgetsVote);
    EXPECT_NE(vote_after_second_request(), NodeId(leader_));
}

TEST_F(VoterThatRestarts, AVoteThatNeverReachedTheLogIsCaught) {
    const ScopedPlantedBug planted(bugs::kGroupTermNotPersisted);
    EXPECT_NE(vote_after_second_request(), NodeId(leader_));
}
#endif

TEST_F(GroupOfThree, LetsAMemberGo) {
    ASSERT_TRUE(cluster_.put(leader_, "k", "u").is_done());
    const std::uint64_t gone = other_than(leader_);
    raft::ConfChange change;
    change.steps.push_back({.operation = raft::ConfOperation::kRemove, .node = NodeId(gone)});
    ASSERT_TRUE(cluster_.run(leader_, cluster_.group(leader_).change_membership(change)).ok());
    EXPECT_EQ(cluster_.group(leader_).configuration().voters.size(), 2U);
    cluster_.crash(gone);
    EXPECT_TRUE(cluster_.put(leader_, "k", "v").is_done());
}

// Each of them has acknowledged entries that the power then took, and the leader remembers that.
TEST(GroupWithDurabilityInterval, ServesOnAfterTwoMembersLostThePowerOneAfterTheOther) {
    set_log_level(LogLevel::kOff);
    GroupCluster cluster(/*seed=*/1, 3);
    cluster.durability = storage::Durability::kInterval;
    cluster.start_all();
    const std::uint64_t leader = cluster.wait_for_leader();
    ASSERT_NE(leader, 0U);
    for (std::uint64_t member = 1; member <= 3; ++member) {
        if (member == leader) {
            continue;
        }
        for (int i = 0; i < 20; ++i) {
            ASSERT_TRUE(cluster.put(leader, "k", std::to_string(i)).is_done());
        }
        cluster.crash(member);
        cluster.start(member);
        cluster.world().run_for(seconds(3));
        EXPECT_TRUE(cluster.group(member).health().ok())
            << cluster.group(member).health().to_string();
    }

    EXPECT_TRUE(cluster.put(leader, "k", "after").is_done());
    EXPECT_TRUE(cluster.agree());
    set_log_level(LogLevel::kInfo);
}

// Increments with unknown outcomes may count once or not at all; those acknowledged, exactly once.
class GroupStorm : public ::testing::Test {
protected:
    static constexpr std::uint64_t kSeeds = 100;

    GroupStorm() { set_log_level(LogLevel::kOff); }
    ~GroupStorm() override { set_log_level(LogLevel::kInfo); }

    void start(std::uint64_t member) {
        // A log makes room for its first record, or does not open.
        cluster_->machine(member).disk_faults() = {};
        cluster_->start(member);
    }
    void propose(std::uint64_t member) {
        open_.push_back(&cluster_->propose(member, increment_of("n")));
    }
    void settle(std::size_t left) {
        while (open_.size() > left) {
            Told& told = *open_.front();
            open_.pop_front();
            cluster_->wait(told);
            const bool is_none = !told.refusal.ok() ||
                                 (!told.failure.ok() && told.failure.effect() == Effect::kNone);
            done_ += told.is_done() ? 1 : 0;
            unknown_ += told.is_done() || is_none ? 0 : 1;
        }
    }
    void step(Random& random, bool fills_disks) {
        const std::uint64_t member = 1 + random.below(3);
        const std::uint64_t what = random.below(20);
        if (what == 0 && cluster_->is_up(member)) {
            settle(8);
            cluster_->crash(
                member, random.below(2) == 0 ? sim::CrashKind::kKill : sim::CrashKind::kPowerLoss);
        } else if (what == 1 && !cluster_->is_up(member)) {
            start(member);
        } else if (what == 2) {
            cluster_->isolate(member);
        } else if (what == 3) {
            cluster_->heal();
        } else if (what == 4 && fills_disks) {
            cluster_->machine(member).disk_faults().capacity = 1;
        } else if (what == 5 && fills_disks) {
            cluster_->machine(member).disk_faults() = {};
        } else if (cluster_->is_up(member) && cluster_->group(member).is_leader()) {
            propose(member);
        }
        cluster_->world().run_for(milliseconds(random.below(150)));
    }
    void expect_true_count() {
        cluster_->heal();
        for (std::uint64_t member = 1; member <= 3; ++member) {
            cluster_->machine(member).disk_faults() = {};
            if (!cluster_->is_up(member)) {
                start(member);
            }
        }
        const std::uint64_t leader = cluster_->wait_for_leader();
        ASSERT_NE(leader, 0U);
        settle(0);
        ASSERT_TRUE(cluster_->agree());
        const auto read = cluster_->read(leader, "n");
        ASSERT_TRUE(read.ok());
        const std::int64_t value = read->has_value() ? std::stoll(**read) : 0;
        EXPECT_GE(value, done_);
        EXPECT_LE(value, done_ + unknown_);
    }
    void run(bool fills_disks) {
        for (std::uint64_t seed = 1; seed <= kSeeds && !HasFailure(); ++seed) {
            SCOPED_TRACE("seed " + std::to_string(seed));
            done_ = 0;
            unknown_ = 0;
            open_.clear();
            cluster_ = std::make_unique<GroupCluster>(seed, 3);
            cluster_->segment_bytes = fills_disks ? 128U << 10U : 1U << 20U;
            cluster_->start_all();
            Random random(seed);
            for (int i = 0; i < 150; ++i) {
                step(random, fills_disks);
            }
            expect_true_count();
        }
    }

    std::unique_ptr<GroupCluster> cluster_;
    std::deque<Told*> open_;
    std::int64_t done_ = 0;
    std::int64_t unknown_ = 0;
};

TEST_F(GroupStorm, NoIncrementIsLostOrCountedTwice) {
    run(/*fills_disks=*/false);
}

TEST_F(GroupStorm, NoIncrementIsLostOrCountedTwiceWhileDisksFillUp) {
    run(/*fills_disks=*/true);
}

// ---- reads of a replica that may be behind ----

TEST_F(GroupOfThree, AReplicaIsAsOldAsItsLastConfirmedReadWhateverItsLeaderSays) {
    const std::uint64_t follower = other_than(leader_);
    cluster_.world().run_for(seconds(2));
    EXPECT_EQ(cluster_.group(follower).staleness(), Duration::max())
        << "heartbeats confirm nothing";

    const MonotonicTime asked = cluster_.world().now();
    ASSERT_TRUE(cluster_.read_barrier(follower).ok());
    EXPECT_LE(cluster_.group(follower).staleness(), cluster_.world().now() - asked);
    EXPECT_GT(cluster_.group(follower).staleness(), Duration(0)) << "counted from the question";

    const Duration before = cluster_.group(follower).staleness();
    cluster_.world().run_for(seconds(7));
    EXPECT_EQ(cluster_.group(follower).staleness(), before + seconds(7));
}

TEST_F(GroupOfThree, AReplicaThatIsCutOffGrowsOldAndSoDoesItsLeader) {
    for (const std::uint64_t member : {leader_, other_than(leader_)}) {
        ASSERT_TRUE(cluster_.read_barrier(member).ok());
        cluster_.isolate(member);
        cluster_.world().run_for(seconds(20));
        EXPECT_FALSE(cluster_.read_barrier(member).ok());
        EXPECT_GE(cluster_.group(member).staleness(), seconds(20)) << member;
        cluster_.heal();
    }
}

TEST_F(GroupOfThree, AReadWaitsUntilItsReplicaHasAppliedWhatTheSessionHasSeen) {
    const std::uint64_t follower = other_than(leader_);
    cluster_.isolate(follower);
    const Told& told = cluster_.put(leader_, "k", "v");
    ASSERT_TRUE(told.is_done());
    const Revision seen = told.command->revision;
    EXPECT_LT(cluster_.group(follower).shard().state().revision, seen);
    const auto in = [this](Duration span) {
        return async::Deadline::after(cluster_.world().now(), span);
    };

    EXPECT_EQ(
        cluster_.run(follower, cluster_.group(follower).wait_applied(seen, in(seconds(1)))).code(),
        Code::kDeadlineExceeded);
    const Status given_up = cluster_.run(
        follower, cluster_.group(follower).wait_applied(seen, async::Deadline::never()));
    EXPECT_EQ(given_up.code(), Code::kUnavailable) << "patience without a deadline ends too";
    EXPECT_EQ(given_up.effect(), Effect::kNone);

    cluster_.heal();
    const Status caught_up =
        cluster_.run(follower, cluster_.group(follower).wait_applied(seen, in(seconds(3))));
    EXPECT_TRUE(caught_up.ok()) << caught_up.to_string();
    EXPECT_EQ(cluster_.local_value(follower, "k"), "v");
}

TEST_F(GroupOfThree, AReadThatWaitsIsToldWhenTheGroupGoes) {
    const std::uint64_t follower = other_than(leader_);
    std::optional<Status> told;
    async::spawn([](RaftGroup* group, std::optional<Status>* to) -> async::Task<void> {
        *to = co_await group->wait_applied(Revision(1'000), async::Deadline::never());
    }(&cluster_.group(follower), &told));
    EXPECT_FALSE(told.has_value());
    cluster_.stop(follower);
    ASSERT_TRUE(told.has_value());
    EXPECT_EQ(told->code(), Code::kUnavailable);
}

}  // namespace
}  // namespace kvstore::replication
