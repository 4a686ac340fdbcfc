// The writes of one event loop iteration in one log entry: their order, and what each is told.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/log.h"
#include "mvcc/bundle.h"
#include "mvcc/ledger/ledger.h"
#include "replication/testing/group_cluster.h"
#include "replication/testing/host_cluster.h"

namespace kvstore::replication {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;
using testing::increment_of;
using testing::put_of;
using testing::Told;
using testing::ToldRun;

constexpr std::uint64_t kBundledTtlMs = 60'000;

mvcc::Operation put_with_ttl(ByteView key) {
    mvcc::Operation put = put_of(key, "v");
    put.expiry_mode = mvcc::ExpiryMode::kAfter;
    put.expires_at_ms = kBundledTtlMs;
    return put;
}

mvcc::Operation put_if_absent(ByteView key) {
    mvcc::Operation put = put_of(key, "new");
    put.condition.kind = mvcc::ConditionKind::kAbsent;
    return put;
}

mvcc::Command increment_with_request_id(ByteView key) {
    return {.operations = {increment_of(key)},
            .control = mvcc::Control{.request = {.low = 7}, .fingerprint = 1}};
}

// Its prepare locks the key "p".
mvcc::Command step_of_transaction(mvcc::Step step) {
    mvcc::Command command{.control = mvcc::Control{.step = step,
                                                   .id = {.coordinator = 2, .number = 1},
                                                   .deciding = ShardId(9),
                                                   .timeout_ms = mvcc::Ledger::kTimeoutMs}};
    if (step == mvcc::Step::kPrepare) {
        command.operations.push_back(put_of("p", "prepared"));
    }
    return command;
}

async::Task<void> stop_and_note(RaftGroup* group, std::optional<Status>* stopped) {
    const Status status = co_await group->stop();
    *stopped = status;
}

class BundlesOfThree : public ::testing::Test {
protected:
    BundlesOfThree() { set_log_level(LogLevel::kOff); }
    ~BundlesOfThree() override { set_log_level(LogLevel::kInfo); }

    void start(Level level = mvcc::kBundleLevel) {
        cluster_.start_all();
        leader_ = cluster_.wait_for_leader();
        cluster_.shared(leader_).level = level;
        in_one_turn([&] { EXPECT_TRUE(leader().rise_to(level).ok()); });
        EXPECT_TRUE(cluster_.put(leader_, "first", "v").is_done());
        EXPECT_TRUE(cluster_.agree());
        first_index_ = leader().last_index();
        first_revision_ = leader().revision();
    }

    RaftGroup& leader() { return cluster_.group(leader_); }
    [[nodiscard]] std::uint64_t follower() const { return (leader_ % 3) + 1; }
    void in_one_turn(Callback<void()> work) { cluster_.on_core(leader_, std::move(work)); }

    // These three are called inside a turn.
    template <typename Write>
    Told& propose(const Write& write) {
        Told& told = told_.emplace_back();
        told.then = [this, number = told_.size() - 1] {
            order_.push_back(number);
        };
        told.refusal = leader().propose(write, &told);
        return told;
    }
    std::size_t propose_run(const std::vector<mvcc::Operation>& run) {
        const std::size_t count = leader().propose_run(run, &run_);
        run_count_ += count;
        return count;
    }
    void propose_every_kind() {
        propose(put_of("a", "1"));
        propose(put_with_ttl("t"));
        propose(put_if_absent("a"));
        propose(increment_of("n"));
        propose(mvcc::Operation{.kind = mvcc::OperationKind::kDelete, .key = "a"});
        const mvcc::KeyCondition is_gone{.key = "a",
                                         .condition = {.kind = mvcc::ConditionKind::kAbsent}};
        propose(mvcc::Command{.conditions = {is_gone},
                              .operations = {put_of("b", "2"), put_of("c", "3")}});
        propose(increment_with_request_id("n"));
        propose(increment_with_request_id("n"));
    }

    void wait_for_outcomes() {
        const auto are_all_told = [this] {
            return run_.outcomes.size() >= run_count_ && std::ranges::all_of(told_, &Told::is_over);
        };
        EXPECT_TRUE(cluster_.world().run_until(are_all_told, seconds(20)));
    }

    std::uint64_t new_entries() { return leader().last_index().value() - first_index_.value(); }
    // Of each proposal, counted from start(). A failed one has 0.
    [[nodiscard]] std::vector<std::uint64_t> revisions() const {
        std::vector<std::uint64_t> all;
        all.reserve(told_.size());
        for (const Told& told : told_) {
            all.push_back(told.command ? told.command->revision.value() - first_revision_.value()
                                       : 0);
        }
        return all;
    }
    void expect_outcomes_in_order() const {
        std::vector<std::size_t> rising(told_.size());
        std::iota(rising.begin(), rising.end(), std::size_t{0});
        EXPECT_EQ(order_, rising);
    }
    void expect_no_bytes_counted() {
        EXPECT_EQ(cluster_.shared(leader_).proposal_bytes.value(), 0U);
        EXPECT_EQ(cluster_.shared(leader_).gathered_bytes, 0U);
    }

    // These outlive the groups.
    std::deque<Told> told_;
    std::vector<std::size_t> order_;  // in which `told_` were told
    ToldRun run_;
    std::size_t run_count_ = 0;
    std::optional<Status> stopped_;

    testing::GroupCluster cluster_{1, 3};
    std::uint64_t leader_ = 0;
    Index first_index_;
    Revision first_revision_;
};

// ---- one entry ----

// The parameter is the shard's level.
class WritesOfOneTurn : public BundlesOfThree,
                        public ::testing::WithParamInterface<std::uint32_t> {};

TEST_P(WritesOfOneTurn, KeepTheirOwnOutcomesAndShareAnEntryFromLevelThreeOn) {
    start(Level(GetParam()));

    in_one_turn([&] { propose_every_kind(); });
    wait_for_outcomes();

    EXPECT_EQ(new_entries(), GetParam() >= 3 ? 1 : told_.size());
    ASSERT_THAT(revisions(), ElementsAre(1U, 2U, 2U, 3U, 4U, 5U, 6U, 6U));
    expect_outcomes_in_order();
    EXPECT_THAT(told_[2].codes, ElementsAre(Code::kConflict));
    EXPECT_THAT(told_[5].codes, ElementsAre(Code::kOk, Code::kOk));
    EXPECT_FALSE(told_[6].command->is_repeat);
    EXPECT_TRUE(told_[7].command->is_repeat);
    EXPECT_THAT(told_[7].numbers, ElementsAre(2));
    expect_no_bytes_counted();
    ASSERT_TRUE(cluster_.agree());
    EXPECT_EQ(cluster_.local_value(follower(), "a"), std::nullopt);
    EXPECT_EQ(cluster_.local_value(follower(), "n"), "2");
    mvcc::Record record;
    ASSERT_EQ(cluster_.group(follower()).shard().find("t", 0, &record), storage::Lookup::kFound);
    EXPECT_NEAR(static_cast<double>(record.expires_at_ms - told_[1].command->stamp.milliseconds()),
                static_cast<double>(kBundledTtlMs),
                10);
}

INSTANTIATE_TEST_SUITE_P(Levels, WritesOfOneTurn, ::testing::Values(2U, 3U));

TEST_F(BundlesOfThree, CommandsThatCannotBeBundledKeepTheirPlaceBetweenTheOthers) {
    start();
    const Bytes large(OpenBundle::kAddedBytesMax, 'v');

    in_one_turn([&] {
        propose(put_of("k", "a"));
        propose(put_of("x1", "deleted"));
        propose(mvcc::Operation{.kind = mvcc::OperationKind::kAppend, .key = "k", .argument = "b"});
        propose(put_of("x2", "deleted"));
        propose(mvcc::Operation{
            .kind = mvcc::OperationKind::kDeleteRange, .key = "x", .argument = "y"});
        propose(put_of("x3", "stays"));
        propose(put_of("big", large));
        propose(put_of("big", "small"));
        propose(step_of_transaction(mvcc::Step::kPrepare));
        propose(put_of("q", "1"));
    });
    wait_for_outcomes();

    EXPECT_EQ(new_entries(), told_.size() - 1) << "only the first two are neighbours in a bundle";
    EXPECT_THAT(revisions(), ElementsAre(1U, 2U, 3U, 4U, 5U, 6U, 7U, 8U, 8U, 9U));
    expect_outcomes_in_order();
    EXPECT_THAT(told_[4].numbers, ElementsAre(2));
    ASSERT_TRUE(cluster_.agree());
    EXPECT_EQ(cluster_.local_value(follower(), "k"), "ab");
    EXPECT_EQ(cluster_.local_value(follower(), "x3"), "stays");
    EXPECT_EQ(cluster_.local_value(follower(), "big"), "small");
    expect_no_bytes_counted();
}

TEST_F(BundlesOfThree, AFullBundleIsFollowedByAnother) {
    start();
    const Bytes value(OpenBundle::kBytesMax / 5, 'v');

    in_one_turn([&] {
        for (std::size_t i = 0; i < OpenBundle::kCommandsMax + 1; ++i) {
            propose(increment_of("n"));
        }
    });
    wait_for_outcomes();
    EXPECT_EQ(new_entries(), 2U);
    in_one_turn([&] {
        // More than one chunk of the payload arena holds.
        for (int i = 0; i < 40; ++i) {
            propose(put_of("k", value));
        }
    });
    wait_for_outcomes();

    EXPECT_GE(new_entries(), 2U + 10U);
    EXPECT_LT(new_entries(), 2U + 20U);
    EXPECT_EQ(revisions().back(), told_.size());
    expect_outcomes_in_order();
    expect_no_bytes_counted();
    EXPECT_TRUE(cluster_.agree());
}

TEST_F(BundlesOfThree, ABundleIsReplayedAfterAllMembersLostThePower) {
    start();
    in_one_turn([&] { propose_every_kind(); });
    wait_for_outcomes();
    const mvcc::ShardState before = leader().shard().state();

    for (const std::uint64_t member : {1U, 2U, 3U}) {
        cluster_.crash(member);
    }
    cluster_.start_all();
    leader_ = cluster_.wait_for_leader();
    ASSERT_TRUE(cluster_.read_barrier(leader_).ok());

    EXPECT_EQ(leader().shard().state().revision, before.revision);
    EXPECT_EQ(leader().shard().state().whole_digest(), before.whole_digest());
    in_one_turn([&] { propose(increment_with_request_id("n")); });
    wait_for_outcomes();
    ASSERT_TRUE(told_.back().is_done());
    EXPECT_TRUE(told_.back().command->is_repeat);
    EXPECT_TRUE(cluster_.agree());
}

TEST(ForwardedWrites, ShareOneEntryOfTheLeaderWhenTheyArriveTogether) {
    constexpr std::size_t kCount = 20;
    std::deque<Told> told(kCount);
    testing::HostCluster cluster(1, 3, 3);
    const std::uint64_t leader = cluster.wait_for_leader();
    const std::uint64_t follower = (leader % 3) + 1;
    for (const std::uint64_t node : {1U, 2U, 3U}) {
        cluster.on_core(node, [&] { cluster.host(node).set_level(mvcc::kBundleLevel); });
    }
    RaftGroup& group = *cluster.group(leader);
    ASSERT_TRUE(cluster.world().run_until([&] { return group.shard().allows(mvcc::kBundleLevel); },
                                          seconds(20)));
    ASSERT_TRUE(cluster.wait(cluster.propose(follower, put_of("first", "v"))));
    const Index index = group.last_index();
    const Revision revision = group.revision();

    cluster.world().pause(cluster.machine(leader));
    cluster.on_core(follower, [&] {
        for (Told& each : told) {
            each.refusal = cluster.route(follower).propose(increment_of("n"), &each);
        }
        EXPECT_EQ(cluster.route(follower).propose_run(std::vector(2, increment_of("n")), nullptr),
                  0U);
    });
    cluster.world().run_for(std::chrono::milliseconds(10));
    cluster.world().resume(cluster.machine(leader));

    for (std::size_t i = 0; i < kCount; ++i) {
        ASSERT_TRUE(cluster.wait(told[i]) && told[i].is_done()) << told[i].failure.to_string();
        EXPECT_THAT(told[i].numbers, ElementsAre(static_cast<std::int64_t>(i + 1)));
        EXPECT_EQ(told[i].command->revision, revision.plus(i + 1));
    }
    EXPECT_EQ(group.last_index(), index.next());
}

// ---- runs ----

using ProposedRun = BundlesOfThree;

TEST_F(ProposedRun, GetsOneOutcomeForEachOperationInOrder) {
    start();

    in_one_turn([&] {
        propose(increment_of("n"));
        EXPECT_EQ(propose_run({increment_of("n"),
                               increment_of("first"),
                               put_if_absent("n"),
                               put_with_ttl("t"),
                               increment_of("n")}),
                  5U);
        propose(increment_of("n"));
        EXPECT_TRUE(run_.outcomes.empty());
    });
    wait_for_outcomes();

    std::vector<Code> codes;
    std::vector<std::uint64_t> run_revisions;
    for (const ToldRun::Outcome& outcome : run_.outcomes) {
        codes.push_back(outcome.code);
        run_revisions.push_back(outcome.revision.value() - first_revision_.value());
    }
    ASSERT_THAT(
        codes,
        ElementsAre(Code::kOk, Code::kInvalidArgument, Code::kConflict, Code::kOk, Code::kOk));
    EXPECT_THAT(run_revisions, ElementsAre(2U, 2U, 2U, 3U, 4U));
    EXPECT_EQ(run_.outcomes.back().number, 3);
    EXPECT_THAT(revisions(), ElementsAre(1U, 5U));
    EXPECT_EQ(new_entries(), 1U);
    EXPECT_EQ(leader().shard().state().expiring_key_count, 1U);
    expect_no_bytes_counted();
}

TEST_F(ProposedRun, EndsBeforeTheFirstOperationThatDoesNotFit) {
    start();
    const Bytes large(OpenBundle::kAddedBytesMax, 'v');
    const mvcc::Operation one = increment_of("n");
    const mvcc::Operation append{.kind = mvcc::OperationKind::kAppend, .key = "k", .argument = "b"};

    in_one_turn([&] {
        EXPECT_EQ(propose_run({}), 0U);
        EXPECT_EQ(propose_run({append, one}), 0U);
        EXPECT_EQ(propose_run({one, one, append, one}), 2U);
        EXPECT_EQ(propose_run({one, put_of("k", large), one}), 1U);
        const std::size_t count = propose_run(std::vector(2 * OpenBundle::kCommandsMax, one));
        EXPECT_GT(count, storage::kRunKeysMax);
        EXPECT_LE(count, OpenBundle::kCommandsMax);
    });
    wait_for_outcomes();

    ASSERT_EQ(run_.outcomes.size(), run_count_);
    EXPECT_EQ(run_.outcomes.back().number, static_cast<std::int64_t>(run_count_));
    EXPECT_EQ(cluster_.local_value(leader_, "k"), std::nullopt);
}

TEST_F(ProposedRun, IsNotTakenBelowLevelThree) {
    start(Level(2));

    in_one_turn([&] { EXPECT_EQ(propose_run({increment_of("n")}), 0U); });

    EXPECT_EQ(new_entries(), 0U);
}

TEST_F(ProposedRun, IsNotTakenByAFollower) {
    start();
    const std::vector<mvcc::Operation> run{increment_of("n")};

    cluster_.on_core(follower(),
                     [&] { EXPECT_EQ(cluster_.group(follower()).propose_run(run, &run_), 0U); });

    EXPECT_TRUE(run_.outcomes.empty());
    EXPECT_EQ(cluster_.shared(follower()).proposal_bytes.value(), 0U);
}

TEST_F(ProposedRun, IsNotTakenFromAPrepareUntilItsLocksAreGone) {
    start();

    in_one_turn([&] {
        propose(step_of_transaction(mvcc::Step::kPrepare));
        EXPECT_EQ(propose_run({put_of("p", "overtakes")}), 0U);
    });
    wait_for_outcomes();
    in_one_turn([&] {
        EXPECT_EQ(propose_run({put_of("p", "overtakes")}), 0U);
        propose(step_of_transaction(mvcc::Step::kAbort));
    });
    wait_for_outcomes();
    in_one_turn([&] { EXPECT_EQ(propose_run({put_of("p", "free")}), 1U); });
    wait_for_outcomes();

    EXPECT_EQ(run_.outcomes.size(), 1U);
    EXPECT_EQ(cluster_.local_value(leader_, "p"), "free");
}

TEST_F(ProposedRun, IsNotTakenWhileAnOpenBundleFillsTheBudget) {
    cluster_.proposal_bytes_max = 4'000;
    start();
    const Bytes value(500, 'v');
    const mvcc::Operation put = put_of("k", value);

    in_one_turn([&] {
        for (int i = 0; i < 8; ++i) {
            propose(put);
        }
        EXPECT_EQ(propose_run({put}), 0U);
    });
    wait_for_outcomes();

    EXPECT_TRUE(told_.front().is_done());
    EXPECT_EQ(told_.back().refusal.code(), Code::kOverloaded);
    EXPECT_TRUE(run_.outcomes.empty());
    expect_no_bytes_counted();
    in_one_turn([&] { EXPECT_EQ(propose_run({put}), 1U); });
    wait_for_outcomes();
}

// ---- bundles that are not applied ----

// `Told` ends the test when it is told twice.
class InterruptedBundle : public BundlesOfThree {
protected:
    // Six increments: alone, in a run, without a proposal, and as a command.
    void propose_increments() {
        const mvcc::Operation one = increment_of("n");
        propose(one);
        EXPECT_EQ(propose_run({one, one, one}), 3U);
        EXPECT_TRUE(leader().propose(one, /*proposal=*/nullptr).ok());
        propose(mvcc::Command{.operations = {one}});
        EXPECT_GT(cluster_.shared(leader_).proposal_bytes.value(), 0U);
    }
    void append_without_majority() {
        cluster_.isolate(leader_);
        in_one_turn([&] { propose_increments(); });
        EXPECT_TRUE(cluster_.world().run_until([&] { return new_entries() == 1; }, seconds(1)));
    }

    void quarantine() { leader().quarantine({Code::kCorruption, "for a test"}); }
    void begin_stop() { async::spawn(stop_and_note(&leader(), &stopped_)); }
    // The cluster would stop the member a second time.
    void end_stop() {
        EXPECT_TRUE(cluster_.world().run_until([&] { return stopped_.has_value(); }, seconds(20)));
        EXPECT_TRUE(stopped_ && stopped_->ok());
        cluster_.crash(leader_);
    }

    void expect_all_failed(Effect effect) {
        wait_for_outcomes();
        std::vector<Status> failures{told_.front().failure, told_.back().failure};
        for (const ToldRun::Outcome& outcome : run_.outcomes) {
            failures.push_back(outcome.failure);
        }
        EXPECT_EQ(failures.size(), 5U);
        for (const Status& failure : failures) {
            EXPECT_FALSE(failure.ok());
            EXPECT_EQ(failure.effect(), effect) << failure.to_string();
        }
        expect_no_bytes_counted();
    }
};

TEST_F(InterruptedBundle, AnOpenOneHasNoEffectWhenLeadershipIsLost) {
    start();
    raft::Message newer;
    newer.kind = raft::MessageKind::kHeartbeat;
    newer.group = leader().id();
    newer.from = NodeId(follower());
    newer.to = NodeId(leader_);
    newer.term = leader().term().next();

    in_one_turn([&] {
        propose_increments();
        leader().step(newer);
    });

    expect_all_failed(Effect::kNone);
    EXPECT_EQ(new_entries(), 0U);
}

TEST_F(InterruptedBundle, AnOpenOneHasNoEffectWhenTheReplicaIsQuarantined) {
    start();

    in_one_turn([&] {
        propose_increments();
        quarantine();
    });

    expect_all_failed(Effect::kNone);
    EXPECT_EQ(new_entries(), 0U);
}

TEST_F(InterruptedBundle, AnOpenOneIsFinishedByAStop) {
    start();

    in_one_turn([&] {
        propose_increments();
        begin_stop();
        EXPECT_EQ(propose_run({increment_of("n")}), 0U);
    });
    wait_for_outcomes();

    EXPECT_THAT(revisions(), ElementsAre(1U, 6U));
    EXPECT_EQ(run_.outcomes.size(), 3U);
    expect_no_bytes_counted();
    end_stop();
}

TEST_F(InterruptedBundle, AnUncommittedOneHasAnUnknownEffectWhenLeadershipIsLost) {
    start();

    append_without_majority();

    expect_all_failed(Effect::kUnknown);
}

TEST_F(InterruptedBundle, AnUncommittedOneHasNoEffectOnceAnotherEntryTookItsPlace) {
    start();
    append_without_majority();

    const std::uint64_t next = cluster_.wait_for_leader();
    ASSERT_TRUE(cluster_.put(next, "k", "new").is_done());
    cluster_.heal();

    expect_all_failed(Effect::kNone);
    EXPECT_TRUE(cluster_.agree());
    EXPECT_EQ(cluster_.local_value(leader_, "n"), std::nullopt);
}

TEST_F(InterruptedBundle, AnUncommittedOneHasAnUnknownEffectWhenTheReplicaIsQuarantined) {
    start();
    append_without_majority();

    in_one_turn([&] { quarantine(); });

    expect_all_failed(Effect::kUnknown);
}

TEST_F(InterruptedBundle, AnUncommittedOneHasAnUnknownEffectAfterAStop) {
    start();
    append_without_majority();

    in_one_turn([&] { begin_stop(); });

    expect_all_failed(Effect::kUnknown);
    end_stop();
}

TEST_F(InterruptedBundle, AQuarantineBetweenTwoSlicesFailsOnlyTheRemainingCommands) {
    constexpr std::size_t kCount = 40;
    for (const std::uint64_t member : {1U, 2U, 3U}) {
        cluster_.slow_engines[member].value_bytes = ApplyLoop::kPrefetchBytesMax;
    }
    start();
    in_one_turn([&] { EXPECT_EQ(propose_run(std::vector(kCount, increment_of("n"))), kCount); });
    ASSERT_TRUE(cluster_.world().run_until([&] { return !run_.outcomes.empty(); }, seconds(20)));

    in_one_turn([&] { quarantine(); });
    wait_for_outcomes();

    ASSERT_EQ(run_.outcomes.size(), kCount);
    const auto is_applied = [](const ToldRun::Outcome& outcome) {
        return outcome.failure.ok();
    };
    EXPECT_TRUE(std::ranges::is_partitioned(run_.outcomes, is_applied));
    EXPECT_TRUE(is_applied(run_.outcomes.front()));
    EXPECT_FALSE(is_applied(run_.outcomes.back()));
    EXPECT_EQ(run_.outcomes.back().failure.effect(), Effect::kUnknown);
    expect_no_bytes_counted();
}

}  // namespace
}  // namespace kvstore::replication
