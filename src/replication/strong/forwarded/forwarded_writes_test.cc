// Batches of forwarded writes over whole hosts, while responses are lost and leaders change.
#include <chrono>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/log.h"
#include "replication/planted_bugs.h"
#include "replication/replica/forwarded/outcome_list.h"
#include "replication/strong/forward_codec.h"
#include "replication/testing/host_cluster.h"
#include "wire/topics.h"

namespace kvstore::replication {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::HostCluster;
using testing::increment_of;
using testing::put_of;
using testing::Told;

class WriteBatches : public ::testing::Test {
protected:
    static constexpr std::uint64_t kNoReplica = 4;

    WriteBatches() {
        set_log_level(LogLevel::kOff);
        cluster_.set_level(kWriteBatchLevel);
        recover();
    }
    ~WriteBatches() override {
        cluster_.stop_all();
        set_log_level(LogLevel::kInfo);
    }

    sim::World& world() { return cluster_.world(); }
    [[nodiscard]] std::uint64_t follower() const { return (leader_ % 3) + 1; }
    void recover() {
        world().heal_all();
        if (leader_ != 0 && !cluster_.is_up(leader_)) {
            cluster_.start(leader_);
        }
        world().run_for(seconds(6));
        leader_ = cluster_.wait_for_leader();
        ASSERT_TRUE(cluster_.wait(cluster_.propose(kNoReplica, put_of("ready", "1"))));
    }
    // Proposes them in one iteration.
    template <typename Write = mvcc::Operation>
    std::vector<const Told*> send(std::uint64_t node, const std::vector<Write>& writes) {
        std::vector<const Told*> sent;
        cluster_.on_core(node, [&] {
            for (const Write& write : writes) {
                Told& told = told_.emplace_back();
                told.lane = lane_;
                told.refusal = cluster_.route(node).propose(write, &told);
                sent.push_back(&told);
            }
        });
        return sent;
    }
    // The result of an increment, or its error.
    std::string result_of(const Told* told) {
        EXPECT_TRUE(cluster_.wait(*told));
        return told->is_done() ? std::to_string(told->numbers.at(0)) : told->failure.to_string();
    }
    // Injects the fault at ever later moments in the life of two batches.
    template <typename Fault>
    void expect_exact_counts(Fault fault) {
        lane_ = 1;
        int count = 0;
        for (int round = 0; round < 50; ++round) {
            const std::uint64_t node = round % 2 == 0 ? follower() : kNoReplica;
            std::vector<const Told*> sent = send(node, std::vector(3, increment_of("n")));
            world().run_for(microseconds(3 * round * round));
            sent.push_back(send(node, {increment_of("n")}).front());
            fault(node);
            sent.push_back(send(node, {increment_of("n")}).front());
            for (const Told* const told : sent) {
                ASSERT_EQ(result_of(told), std::to_string(++count)) << "round " << round;
            }
            recover();
        }
    }
    void take_step(mvcc::Step step, std::vector<mvcc::Operation> operations = {}) {
        const mvcc::Command command{.operations = std::move(operations),
                                    .control = mvcc::Control{.step = step,
                                                             .id = {.coordinator = 9, .number = 1},
                                                             .deciding = ShardId(99),
                                                             .timeout_ms = 60'000}};
        const std::uint16_t lane = std::exchange(lane_, 0);
        const Told* const told = send(kNoReplica, std::vector{command}).front();
        lane_ = lane;
        ASSERT_TRUE(cluster_.wait(*told) && told->is_done());
    }
    // The leader gets the writes, and their sender hears nothing.
    std::vector<const Told*> send_unanswered(const std::vector<mvcc::Operation>& writes) {
        world().block(cluster_.machine(leader_), cluster_.machine(kNoReplica));
        std::vector<const Told*> sent = send(kNoReplica, writes);
        world().run_for(milliseconds(200));
        return sent;
    }
    void kill_leader() { cluster_.crash(leader_, sim::CrashKind::kKill); }
    // A write is refused, a later one is applied, and both responses are lost.
    const Told* lose_refusal(std::uint16_t refused_lane, std::uint16_t later_lane) {
        take_step(mvcc::Step::kPrepare, {put_of("locked", "0")});
        lane_ = refused_lane;
        const Told* const refused = send_unanswered({increment_of("locked")}).front();
        cluster_.on_core(leader_, [&] {
            cluster_.group(leader_)->lock_queue().refuse_all({Code::kLocked, "timeout"});
        });
        lane_ = later_lane;
        const Told* const later = send_unanswered({increment_of("n")}).front();
        lane_ = 0;
        kill_leader();
        EXPECT_EQ(result_of(later), "1");
        take_step(mvcc::Step::kAbort);
        EXPECT_TRUE(cluster_.wait(*refused));
        return refused;
    }
    Result<rpc::Received> call_leader(ForwardKind kind, ByteView body = {}) {
        Bytes request;
        encode_forward_request({.kind = kind,
                                .shard = HostCluster::kShard,
                                .term = cluster_.group(leader_)->term(),
                                .body = body,
                                .batch = {.sender = 7, .count = 1, .committed = Index(1)}},
                               request);
        return cluster_.run(
            kNoReplica,
            cluster_.transport(kNoReplica)
                .call(NodeId(leader_), wire::kForwardTopic, request, async::Deadline::never()));
    }

    std::uint16_t lane_ = 0;  // of the writes that are sent
    std::deque<Told> told_;
    HostCluster cluster_{1, 4, 3};
    std::uint64_t leader_ = 0;
};

TEST_F(WriteBatches, CountExactlyWheneverTheLeaderIsKilled) {
    expect_exact_counts([&](std::uint64_t) { kill_leader(); });
}

TEST_F(WriteBatches, CountExactlyWheneverTheLeaderIsCutOff) {
    expect_exact_counts([&](std::uint64_t) { world().isolate(cluster_.machine(leader_)); });
}

TEST_F(WriteBatches, CountExactlyWheneverTheConnectionBreaks) {
    expect_exact_counts([&](std::uint64_t node) {
        world().reset_connections(cluster_.machine(node), cluster_.machine(leader_));
    });
}

TEST_F(WriteBatches, ALockDelaysNoOtherWriteOfItsBatch) {
    take_step(mvcc::Step::kPrepare, {put_of("locked", "0")});
    const auto sent = send(kNoReplica, {increment_of("locked"), increment_of("n")});

    EXPECT_TRUE(cluster_.wait(*sent[1], milliseconds(100)));
    EXPECT_FALSE(sent[0]->is_over());
    take_step(mvcc::Step::kAbort);
    EXPECT_EQ(result_of(sent[0]), "1");
}

TEST_F(WriteBatches, OneThatWaitedForALockGoesToTheNextLeader) {
    take_step(mvcc::Step::kPrepare, {put_of("locked", "0")});
    const auto sent = send_unanswered({increment_of("locked"), increment_of("n")});
    ASSERT_EQ(cluster_.local_value(leader_, "n"), "1");
    kill_leader();

    EXPECT_EQ(result_of(sent[1]), "1");
    take_step(mvcc::Step::kAbort);
    EXPECT_EQ(result_of(sent[0]), "1");
}

TEST_F(WriteBatches, OneThatWasRefusedIsNotRetriedAfterALaterOneOfItsLane) {
    const Told* const refused = lose_refusal(5, 5);

    EXPECT_EQ(refused->failure.code(), Code::kUnavailable);
    EXPECT_EQ(refused->failure.effect(), Effect::kNone);
}

TEST_F(WriteBatches, OneWithoutALaneIsRetriedAfterALaterOne) {
    EXPECT_EQ(result_of(lose_refusal(0, 0)), "1");
}

TEST_F(WriteBatches, OneThatWasRefusedIsRetriedAfterALaterOneOfAnotherLane) {
    EXPECT_EQ(result_of(lose_refusal(5, 6)), "1");
}

TEST_F(WriteBatches, OneThatWasRefusedIsRetriedAfterALaterOneWithoutALane) {
    EXPECT_EQ(result_of(lose_refusal(5, 0)), "1");
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(WriteBatches, ARetryAfterALaterWriteIsNoticed) {
    const ScopedPlantedBug planted(bugs::kRouteRetriesOvertaken);

    EXPECT_TRUE(lose_refusal(5, 5)->is_done());
}
#endif

TEST_F(WriteBatches, ABatchThatWasReportedAsLostIsRefusedWhenItArrives) {
    Bytes command;
    mvcc::encode_command(Version(), increment_of("n"), command);
    Bytes body;
    put_length_prefixed(body, command);

    const Result<rpc::Received> lost = call_leader(ForwardKind::kLostOutcomes);
    EXPECT_TRUE(decode_batch_response(lost->bytes)->is_complete);
    EXPECT_EQ(call_leader(ForwardKind::kWrites, body).status().code(), Code::kUnavailable);
    EXPECT_EQ(cluster_.local_value(leader_, "n"), std::nullopt);
}

TEST_F(WriteBatches, LargeResultsTakeSeveralResponsesAndAreUnknownIfLost) {
    const Bytes large(3U << 20U, 'v');
    ASSERT_TRUE(cluster_.wait(cluster_.propose(leader_, put_of("large", large))));
    const mvcc::Operation get{.key = "large"};
    for (const Told* const told : send(kNoReplica, std::vector(3, get))) {
        EXPECT_EQ(result_of(told), "0");
    }

    const auto sent = send_unanswered({get, increment_of("n")});
    kill_leader();

    EXPECT_EQ(result_of(sent[1]), "1");
    EXPECT_EQ(sent[0]->failure.effect(), Effect::kUnknown);
}

TEST_F(WriteBatches, AreUnknownIfNoLeaderFollows) {
    const Told* const sent = send_unanswered({increment_of("n")}).front();
    cluster_.crash(follower());
    kill_leader();

    ASSERT_TRUE(cluster_.wait(*sent));
    EXPECT_EQ(sent->failure.effect(), Effect::kUnknown);
}

// The writes of the leader's own clients.
class OwnWrites : public WriteBatches {
protected:
    OwnWrites() { lane_ = 1; }

    void expect_counts(const std::vector<const Told*>& sent) {
        for (std::size_t i = 0; i < sent.size(); ++i) {
            EXPECT_EQ(result_of(sent[i]), std::to_string(i + 1));
        }
    }
    void begin_transfer() {
        cluster_.on_core(leader_, [&] {
            ASSERT_TRUE(cluster_.group(leader_)->transfer_leader(NodeId(follower())).ok());
        });
    }
    void cut_off_leader() { world().isolate(cluster_.machine(leader_)); }
    void return_to_a_successor() {
        ASSERT_NE(cluster_.wait_for_leader(/*but=*/leader_), 0U);
        world().heal_all();
    }
};

TEST_F(OwnWrites, ThoseThatWaitForALockGoToTheNextLeaderBeforeLaterOnes) {
    take_step(mvcc::Step::kPrepare, {put_of("n", "0")});
    auto sent = send(leader_, std::vector(2, increment_of("n")));
    begin_transfer();
    sent.push_back(send(leader_, {increment_of("n")}).front());
    ASSERT_EQ(cluster_.wait_for_leader(/*but=*/leader_), follower());
    take_step(mvcc::Step::kAbort);

    expect_counts(sent);
}

TEST_F(OwnWrites, ThoseThatALockReleasesDuringAFailedTransferKeepTheirOrder) {
    take_step(mvcc::Step::kPrepare, {put_of("locked", "0")});
    cluster_.on_core(leader_, [&] { cluster_.group(leader_)->lock_queue().hold(); });
    auto sent = send(leader_, {increment_of("n")});
    // Only the first is free after the hold.
    const mvcc::Command both{.operations = {increment_of("n"), increment_of("locked")}};
    sent.push_back(send(leader_, std::vector{both}).front());
    world().isolate(cluster_.machine(follower()));
    begin_transfer();
    cluster_.on_core(leader_, [&] { cluster_.group(leader_)->lock_queue().release_hold(); });
    sent.push_back(send(leader_, {increment_of("n")}).front());
    take_step(mvcc::Step::kAbort);

    expect_counts(sent);
    EXPECT_TRUE(cluster_.group(leader_)->is_leader());
}

TEST_F(OwnWrites, ThoseThatTheNextLeaderOverwritesAreSentToItBeforeLaterOnes) {
    cut_off_leader();
    auto sent = send(leader_, std::vector(2, increment_of("n")));
    // This one is too large to share an entry.
    const Bytes large(100'000, 'v');
    const mvcc::Command alone{.operations = {increment_of("n"), put_of("large", large)}};
    sent.push_back(send(leader_, std::vector{alone}).front());
    ASSERT_TRUE(
        world().run_until([&] { return !cluster_.group(leader_)->is_leader(); }, seconds(5)));
    sent.push_back(send(leader_, {increment_of("n")}).front());
    return_to_a_successor();

    expect_counts(sent);
}

TEST_F(OwnWrites, ARunGetsItsOutcomesInOrder) {
    cut_off_leader();
    const std::vector run{
        increment_of("n"), put_of("text", "x"), increment_of("text"), increment_of("n")};
    testing::ToldRun told;
    told.lane = lane_;
    cluster_.on_core(leader_,
                     [&] { ASSERT_EQ(cluster_.route(leader_).propose_run(run, &told), 4U); });
    return_to_a_successor();

    ASSERT_TRUE(world().run_until([&] { return told.outcomes.size() == 4; }, seconds(10)));
    EXPECT_EQ(told.outcomes[0].number, 1);
    EXPECT_NE(told.outcomes[2].code, Code::kOk);
    EXPECT_EQ(told.outcomes[3].number, 2);
}

TEST_F(OwnWrites, ThoseThatAreSentAgainKeepTheirLifetimes) {
    cut_off_leader();
    const std::uint64_t now_ms = cluster_.route(leader_).now_ms();
    mvcc::Operation span = put_of("span", "v");
    span.expiry_mode = mvcc::ExpiryMode::kAfter;
    span.expires_at_ms = 100'000;
    mvcc::Operation date = put_of("date", "v");
    date.expiry_mode = mvcc::ExpiryMode::kAt;
    date.expires_at_ms = now_ms + 200'000;
    const auto sent = send(leader_, {span, date});
    return_to_a_successor();
    ASSERT_EQ(result_of(sent[1]), "0");

    mvcc::Shard& shard = cluster_.group(cluster_.wait_for_leader(/*but=*/leader_))->shard();
    mvcc::Record record;
    ASSERT_EQ(shard.find("span", now_ms, &record), storage::Lookup::kFound);
    EXPECT_EQ(record.expires_at_ms, sent[0]->command->stamp.milliseconds() + 100'000);
    ASSERT_EQ(shard.find("date", now_ms, &record), storage::Lookup::kFound);
    EXPECT_NEAR(static_cast<double>(record.expires_at_ms - now_ms), 200'000, 100);
}

// The old leader's replica is paused, so it cannot learn what has become of its entries.
TEST_F(OwnWrites, OneThatALaterOneHasOvertakenIsNotSentAgain) {
    cut_off_leader();
    const Told* const first = send(leader_, {increment_of("n")}).front();
    ASSERT_NE(cluster_.wait_for_leader(/*but=*/leader_), 0U);
    ASSERT_TRUE(
        world().run_until([&] { return !cluster_.group(leader_)->is_leader(); }, seconds(5)));
    cluster_.on_core(leader_, [&] { cluster_.group(leader_)->pause(); });
    world().heal_all();
    EXPECT_EQ(result_of(send(leader_, {increment_of("n")}).front()), "1");
    cluster_.on_core(leader_, [&] { cluster_.group(leader_)->resume(); });

    ASSERT_TRUE(cluster_.wait(*first));
    EXPECT_EQ(first->failure.code(), Code::kUnavailable);
    EXPECT_EQ(first->failure.effect(), Effect::kNone);
}

TEST(ForwardedWriteFormats, LookAsTheyAreDocumented) {
    Bytes request;
    encode_forward_request(
        {.kind = ForwardKind::kWrites,
         .shard = ShardId(16),
         .term = Term(7),
         .body = "\3cmd",
         .batch = {.sender = 9, .first = 5, .count = 1, .acknowledged = 4, .committed = Index(2)}},
        request);
    Bytes list;
    add_put_outcome(5, {.revision = Revision(3), .stamp = Version(6)}, /*had_previous=*/true, list);
    Bytes response;
    encode_batch_response({.committed = Index(2), .outcomes = list}, response);
    const SenderProgress sender{.id = 9, .acknowledged = 4};
    EntryOrigins origins;
    origins.add(0, {.sender = &sender, .sequence = 5});
    PayloadArena arena;
    const Bytes zeros(7, '\0');

    EXPECT_EQ(request, "\1\7\x10\7\x09" + zeros + "\5\1\4\2\3cmd");
    EXPECT_EQ(response, '\0' + ("\2\5" + zeros) + "\2\3" + zeros + "\6" + zeros);
    EXPECT_EQ(origins.seal(arena, "cmd").view().substr(kEntryChecksumSize),
              Bytes("\x85\x0d") + '\0' + "\x09" + zeros + '\0' + "\1\5\4" + '\0' + "cmd");
}

}  // namespace
}  // namespace kvstore::replication
