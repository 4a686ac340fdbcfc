#include "replication/reads/read_confirmer.h"

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include <gtest/gtest.h>

#include "replication/planted_bugs.h"
#include "replication/reads/confirm_codec.h"
#include "replication/replica/published_consensus.h"
#include "replication/replica/window.h"
#include "replication/testing/host_cluster.h"
#include "wire/topics.h"

namespace kvstore::replication {
namespace {

// Results by shard.
struct ConfirmResults final : ConfirmWaiter {
    virtual ~ConfirmResults() = default;

    void on_confirmed(std::uint32_t tag, Index index) override {
        EXPECT_TRUE(confirmed.emplace(ShardId(tag), index).second);
    }
    void on_unconfirmed(std::uint32_t tag, const Status& why) override {
        EXPECT_TRUE(failed.emplace(ShardId(tag), why.code()).second);
    }

    std::map<ShardId, Index> confirmed;
    std::map<ShardId, Code> failed;
};

class ReadConfirmation : public ::testing::Test {
protected:
    static constexpr ShardId kShard = testing::HostCluster::kShard;
    static constexpr ShardId kOther{17};
    // Longer than a round trip, and shorter than any timeout.
    static constexpr Duration kMoment = std::chrono::milliseconds(30);
    static constexpr Duration kLong = std::chrono::seconds(5);

    // Node 1 leads.
    void start(std::size_t size, Level level = kConfirmRoundLevel, const RaftTiming* timing = {}) {
        cluster_ = std::make_unique<testing::HostCluster>(11, size, size);
        for (std::uint64_t node = 1; node <= size; ++node) {
            if (timing != nullptr) {
                cluster_->settings.timing = *timing;
                cluster_->stop(node);
                cluster_->start(node);
            }
            cluster_->host(node).set_level(level);
        }
        world().run_for(kLong);
        ASSERT_TRUE(cluster_->wait_for_leader() == 1 || cluster_->transfer(1));
        write(1);
        world().run_for(10 * kMoment);
    }

    // Afterwards, node 1 has measured its peers.
    void start_with_distant_nodes(std::size_t size, const std::set<std::uint64_t>& distant) {
        start(size);
        for (std::uint64_t node = 2; node <= size; ++node) {
            const Duration latency = std::chrono::microseconds(distant.contains(node) ? 2000 : 100);
            world().link(machine(1), machine(node)).latency = {latency, latency};
            world().link(machine(node), machine(1)).latency = {latency, latency};
        }
        ASSERT_TRUE(confirms(1));
        world().run_for(kMoment);
    }

    sim::World& world() { return cluster_->world(); }
    sim::Host& machine(std::uint64_t node) { return cluster_->machine(node); }

    Index write(std::uint64_t leader) {
        const testing::Told& told = cluster_->propose(leader, testing::increment_of("n"));
        EXPECT_TRUE(cluster_->wait(told) && told.is_done());
        return cluster_->route(leader).readable_index();
    }

    ConfirmResults& ask(std::uint64_t node,
                        const std::vector<ShardId>& shards = {kShard},
                        async::Deadline deadline = {}) {
        ConfirmResults& results = results_.emplace_back();
        cluster_->on_core(node, [&] {
            for (const ShardId shard : shards) {
                cluster_->host(node).confirmer().confirm(
                    shard, deadline, &results, static_cast<std::uint32_t>(shard.value()));
            }
            EXPECT_TRUE(results.confirmed.empty() && results.failed.empty());
        });
        return results;
    }
    // Returns: 0 if the shard is not confirmed in time.
    Index wait(const ConfirmResults& results, Duration limit = kMoment) {
        const bool is_done =
            world().run_until([&] { return results.confirmed.contains(kShard); }, limit);
        return is_done ? results.confirmed.at(kShard) : Index();
    }
    bool confirms(std::uint64_t node) { return wait(ask(node)) != Index(); }

    std::uint64_t frames_of(std::uint64_t node) {
        return cluster_->transport(node).statistics().frames_sent;
    }
    TermReply query(std::uint64_t peer, const TermQuery& query) {
        Bytes request;
        encode_term_queries({&query, 1}, request);
        const auto response = cluster_->run(
            3, cluster_->transport(3).call(NodeId(peer), wire::kConfirmTopic, request, {}));
        std::vector<TermReply> replies;
        EXPECT_TRUE(decode_term_replies(response->bytes, 1, replies).ok());
        return replies.at(0);
    }

    // ---- each returns whether a rule holds ----

    bool sees_a_write_made_during_an_earlier_round() {
        start(3);
        world().link(machine(1), machine(2)).latency = {8 * kMoment, 8 * kMoment};
        ask(2);
        world().run_for(kMoment);
        const Index written = write(1);
        return wait(ask(2), kLong) >= written;
    }
    // Nodes 1 and 2 miss an election and a write.
    bool refuses_a_replaced_leader(std::uint64_t reader, const RaftTiming* timing = {}) {
        start(5, kConfirmRoundLevel, timing);
        for (const std::uint64_t node : {1U, 2U}) {
            world().pause(machine(node));
            world().isolate(machine(node));
        }
        world().heal(machine(1), machine(2));
        write(cluster_->wait_for_leader(/*but=*/1));
        world().resume(machine(1));
        world().resume(machine(2));
        return wait(ask(reader), kLong) == Index();
    }

    std::deque<ConfirmResults> results_;
    std::unique_ptr<testing::HostCluster> cluster_;
};

TEST_F(ReadConfirmation, EveryReplicaHasAppliedTheLastWrite) {
    start(5);
    for (std::uint64_t i = 0; i < 50; ++i) {
        const std::uint64_t node = 1 + (i % 5);
        const Index written = write(1);

        EXPECT_GE(wait(ask(node), kLong), written);
        EXPECT_GE(cluster_->route(node).readable_index(), written);
    }
}

TEST_F(ReadConfirmation, ManyShardsTakeOneCallForEachPeerAndStayAsleep) {
    start(3);
    std::vector<ShardId> shards{kShard};
    while (shards.size() < 16) {
        shards.push_back(shards.back().next());
        cluster_->found(shards.back());
    }
    world().run_for(2 * kLong);
    const std::uint64_t before = frames_of(2);

    const ConfirmResults& results = ask(2, shards);

    ASSERT_TRUE(world().run_until([&] { return results.confirmed.size() == 16; }, kMoment));
    EXPECT_EQ(frames_of(2) - before, 2U);
    EXPECT_LT(cluster_->route(2).staleness(), kMoment);
    for (const ShardId shard : shards) {
        EXPECT_TRUE(cluster_->group_of(2, shard)->is_asleep());
    }
}

TEST_F(ReadConfirmation, AnOlderClusterUsesRaft) {
    start(3, Level(3));
    ASSERT_TRUE(cluster_->falls_asleep());

    EXPECT_TRUE(confirms(2));
    EXPECT_FALSE(cluster_->group(1)->is_asleep());
}

TEST_F(ReadConfirmation, AReadDoesNotJoinARoundThatHasBegun) {
    EXPECT_TRUE(sees_a_write_made_during_an_earlier_round());
}

TEST_F(ReadConfirmation, AReplacedLeaderConfirmsNothing) {
    EXPECT_TRUE(refuses_a_replaced_leader(1));
}

TEST_F(ReadConfirmation, TheFollowerOfAReplacedLeaderConfirmsNothing) {
    EXPECT_TRUE(refuses_a_replaced_leader(2));
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(ReadConfirmation, JoiningARoundThatHasBegunMissesAWrite) {
    const ScopedPlantedBug planted(bugs::kConfirmJoinsBegunRound);
    EXPECT_FALSE(sees_a_write_made_during_an_earlier_round());
}

TEST_F(ReadConfirmation, ALeaderWithoutAMajorityMissesAWrite) {
    const ScopedPlantedBug planted(bugs::kConfirmSkipsMajority);
    EXPECT_FALSE(refuses_a_replaced_leader(2));
}
#endif

TEST_F(ReadConfirmation, APeerAnswersOnlyForItsTermAndVoters) {
    start(3);
    const Index written = write(1);
    const Term term = cluster_->group(1)->term();
    const std::uint64_t hash = VoterSet::of(cluster_->group(1)->configuration()).hash;

    EXPECT_EQ(query(1, {kShard, term, hash}).commit, written);
    EXPECT_TRUE(query(2, {kShard, term, hash}).is_in_term);
    EXPECT_EQ(query(2, {kShard, term, hash}).commit, Index());
    EXPECT_FALSE(query(1, {kShard, Term(term.value() - 1), hash}).is_in_term);
    EXPECT_FALSE(query(1, {kOther, term, hash}).is_in_term);

    ASSERT_TRUE(cluster_->change(1, raft::ConfOperation::kAddLearner, 3).ok());
    EXPECT_EQ(query(1, {kShard, term, hash}).commit, Index());
    cluster_->run(2, cluster_->host(2).pause(kShard));
    EXPECT_FALSE(query(2, {kShard, term, hash}).is_in_term);
}

TEST_F(ReadConfirmation, ALearnerDoesNotCountItself) {
    start(3);
    ASSERT_TRUE(cluster_->change(1, raft::ConfOperation::kAddLearner, 3).ok());
    world().run_for(kMoment);
    EXPECT_TRUE(confirms(3));

    world().isolate(machine(2));

    EXPECT_FALSE(confirms(3));
}

TEST_F(ReadConfirmation, AShardWithoutALeaderDelaysNoOther) {
    start(3);
    ShardDescription alone = cluster_->description();
    alone.id = kOther;
    ASSERT_TRUE(cluster_->run(2, cluster_->host(2).create_shard(alone)).ok());

    ConfirmResults& results = ask(2, {kOther, kShard, ShardId(99)});

    EXPECT_NE(wait(results), Index());
    EXPECT_FALSE(results.failed.contains(kOther));
    world().run_for(kLong);
    EXPECT_EQ(results.failed[kOther], Code::kUnavailable);
    EXPECT_EQ(results.failed[ShardId(99)], Code::kUnavailable);
}

TEST_F(ReadConfirmation, AFrozenFollowerDelaysNoRead) {
    start(3);
    world().pause(machine(3));
    for (int i = 0; i < 1000; ++i) {
        EXPECT_TRUE(confirms(1) && confirms(2));
    }
    world().resume(machine(3));
}

TEST_F(ReadConfirmation, ALeaderAsksOnlyTheFastestFollowersThatItNeeds) {
    start_with_distant_nodes(5, {2, 5});
    const std::uint64_t sent = frames_of(1);
    const std::uint64_t distant = frames_of(2) + frames_of(5);

    for (int i = 0; i < 100; ++i) {
        ASSERT_TRUE(confirms(1));
    }

    // The rest are heartbeats and measurements.
    EXPECT_LT(frames_of(1) - sent, 240U);
    EXPECT_LT(frames_of(2) + frames_of(5) - distant, 40U);
}

TEST_F(ReadConfirmation, OtherVotersAreAskedWhenTheChosenOneFreezes) {
    start_with_distant_nodes(3, {3});
    world().pause(machine(2));

    for (int i = 0; i < 1000; ++i) {
        ASSERT_TRUE(confirms(1));
    }
    world().resume(machine(2));
}

TEST_F(ReadConfirmation, OtherVotersAreAskedWhenTheChosenOneHasNoTerm) {
    start_with_distant_nodes(3, {3});
    ASSERT_TRUE(cluster_->falls_asleep());
    ASSERT_TRUE(confirms(1));
    cluster_->run(2, cluster_->host(2).pause(kShard));

    EXPECT_TRUE(confirms(1));
    EXPECT_TRUE(cluster_->group(1)->is_asleep());
}

TEST_F(ReadConfirmation, AReadOutlastsAFrozenLeaderWhichIsAskedAgainLater) {
    start(3);
    world().pause(machine(1));
    EXPECT_NE(wait(ask(2), kLong), Index());
    EXPECT_TRUE(confirms(2));

    world().resume(machine(1));
    world().run_for(kLong);
    ASSERT_TRUE(cluster_->transfer(1));
    EXPECT_NE(wait(ask(2), kLong), Index());
    EXPECT_TRUE(confirms(2));
    ASSERT_TRUE(cluster_->falls_asleep());

    EXPECT_TRUE(confirms(2));
    EXPECT_TRUE(cluster_->group(2)->is_asleep());
}

TEST_F(ReadConfirmation, ALeaseSkipsTheRoundUntilItEnds) {
    const RaftTiming timing{.has_leases = true};
    start(3, kConfirmRoundLevel, &timing);
    world().isolate(machine(1));
    EXPECT_TRUE(confirms(1));

    world().run_for(4 * timing.tick);

    EXPECT_FALSE(confirms(1));
}

TEST_F(ReadConfirmation, ALeaseEndsWhileItsLeaderIsPaused) {
    const RaftTiming timing{.has_leases = true};
    EXPECT_TRUE(refuses_a_replaced_leader(1, &timing));
}

TEST_F(ReadConfirmation, AWaitEndsByItsDeadlineACancellationOrAStop) {
    start(3);
    world().isolate(machine(2));
    ConfirmResults& hurried =
        ask(2, {kShard}, async::Deadline::after(machine(2).env().clock.now(), kMoment));
    const ConfirmResults& cancelled = ask(2);
    ConfirmResults& patient = ask(2);
    cluster_->host(2).confirmer().cancel(&cancelled);

    world().run_for(2 * kMoment);
    EXPECT_EQ(hurried.failed[kShard], Code::kDeadlineExceeded);
    EXPECT_TRUE(patient.failed.empty());

    cluster_->stop(2);
    EXPECT_EQ(patient.failed[kShard], Code::kUnavailable);
    EXPECT_TRUE(cancelled.failed.empty());
}

TEST_F(ReadConfirmation, AReplicaThatIsDroppedDuringARoundIsNotConfirmed) {
    start(3);
    world().block(machine(1), machine(2));
    ConfirmResults& results = ask(2);

    ASSERT_TRUE(cluster_->run(2, cluster_->host(2).drop_shard(kShard)).ok());
    world().heal_all();

    EXPECT_EQ(wait(results, kLong), Index());
    EXPECT_EQ(results.failed[kShard], Code::kUnavailable);
}

TEST_F(ReadConfirmation, TheWindowOfAFollowerIsOpenUntilItIsQuarantined) {
    start(3);
    const auto window = std::make_shared<Window>();
    cluster_->on_core(2, [&] { cluster_->route(2).show_in(window); });
    const Index written = write(1);
    ASSERT_GE(wait(ask(2), kLong), written);

    EXPECT_NE(window->readers.load(), nullptr);
    EXPECT_FALSE(window->can_read_now);
    EXPECT_GE(window->consensus.ready_index(), written);

    cluster_->on_core(2, [&] {
        cluster_->group(2)->quarantine({Code::kCorruption, "a test"});
        VoterSet voters;
        EXPECT_EQ(window->readers.load(), nullptr);
        EXPECT_EQ(window->consensus.ready_index(), Index());
        EXPECT_EQ(window->consensus.read(&voters).term, Term());
    });
}

TEST(ConfirmCodec, RefusesWrongLengths) {
    std::vector<TermQuery> queries;
    std::vector<TermReply> replies;

    EXPECT_EQ(decode_term_queries(Bytes(25, 'x'), queries).code(), Code::kCorruption);
    EXPECT_EQ(decode_term_replies(Bytes(8, 'x'), 2, replies).code(), Code::kCorruption);
}

}  // namespace
}  // namespace kvstore::replication
