// Transactions, snapshots and watches on a keyspace of three shards, with coordinators that the
// test plays itself and lets die.
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "kv/shard/internal/ticket.h"
#include "kv/shard/proposer.h"
#include "kv/shard/transaction_requests.h"
#include "kv/testing/three_shards_fixture.h"
#include "kv/txn/interaction.h"
#include "kv/txn/snapshot.h"
#include "kv/watch/watch.h"
#include "mvcc/ledger/ledger.h"
#include "txn/mark.h"

namespace kvstore::kv {
namespace {

using mvcc::OperationKind;
using mvcc::Step;
using std::chrono::milliseconds;
using testing::put_of;

class KvAcross : public testing::ThreeShardsFixture {
protected:
    [[nodiscard]] const mvcc::Ledger& ledger(ByteView key) const {
        return *keyspace_->shard_of(key)->group().ledger();
    }
    [[nodiscard]] Duration since(MonotonicTime began) const { return world_.now() - began; }

    // ---- watches ----

    std::unique_ptr<Watch> watch(WatchRequest request = {}) {
        return *run(kv_->watches().open({}, keyspace_, std::move(request), [] {}));
    }
    // The next transaction, as "a=1 z=1"; empty: none comes soon.
    std::string next(Watch& from) {
        WatchBatch batch;
        for (int retry = 0; retry < 20 && batch.events.empty(); ++retry) {
            world_.run_for(milliseconds(1));
            on_core([&] { EXPECT_TRUE(from.take(batch).ok()); });
        }
        std::ranges::sort(batch.events, {}, &WatchEvent::key);
        std::string text;
        for (const WatchEvent& event : batch.events) {
            text.append(text.empty() ? "" : " ")
                .append(event.key)
                .append("=")
                .append(event.record.value);
        }
        return text;
    }
};

TEST_F(KvAcross, AReadPassesAnUndecidedTransactionAndFinishesACommittedOne) {
    put("z", "old");
    prepare(1, "z");
    const MonotonicTime began = world_.now();
    EXPECT_EQ(value("z"), "old");
    EXPECT_EQ(keys({}), "z");

    commit(1, "a");

    EXPECT_EQ(value("z"), "1");
    EXPECT_LT(since(began), milliseconds(100));
}

TEST_F(KvAcross, NobodySeesAKeyExpireWhileATransactionThatSawItCanStillCommit) {
    mvcc::Operation brief = put_of("z", "old");
    brief.expiry_mode = mvcc::ExpiryMode::kAfter;
    brief.expires_at_ms = 100;
    ASSERT_TRUE(execute(brief).ok());
    prepare(1, "z");
    world_.run_for(milliseconds(200));

    EXPECT_EQ(keys({}), "");

    EXPECT_EQ(ledger("z").parts.find(id_of(1)), nullptr);
}

TEST_F(KvAcross, KeysExpireBehindManyThatAreLocked) {
    std::vector<Bytes> names(1'100);
    mvcc::Command writes;
    mvcc::Command reads{
        .control = mvcc::Control{
            .step = Step::kPrepare, .id = id_of(1), .deciding = shard("a"), .timeout_ms = 60'000}};
    for (std::size_t i = 0; i < names.size(); ++i) {
        names[i] = "z" + std::to_string(i);
        writes.operations.push_back({.kind = OperationKind::kPut,
                                     .expiry_mode = mvcc::ExpiryMode::kAfter,
                                     .key = names[i],
                                     .expires_at_ms = 500});
        reads.operations.push_back({.kind = OperationKind::kGet, .key = names[i]});
    }
    writes.operations.push_back({.kind = OperationKind::kPut,
                                 .expiry_mode = mvcc::ExpiryMode::kAfter,
                                 .key = "y",
                                 .expires_at_ms = 600});
    ASSERT_TRUE(execute(writes).ok());
    ASSERT_TRUE(run(await_own(kv_.get(), shard("z"), &reads)).ok());
    const auto expiry = watch(
        {.from = "y", .to = "z", .after = keyspace_->shard_of("y")->group().facts().revision});

    world_.run_for(milliseconds(2'000));

    EXPECT_EQ(next(*expiry), "y=");
}

TEST_F(KvAcross, AWriteWaitsUntilTheDeadCoordinatorsPartIsEndedEitherWay) {
    prepare(1, "y");
    prepare(2, "z");
    commit(2, "a");
    const MonotonicTime began = world_.now();

    EXPECT_EQ(done({.kind = OperationKind::kIncrement, .key = "y", .delta = 10}).number, 10);
    EXPECT_EQ(done({.kind = OperationKind::kIncrement, .key = "z", .delta = 10}).number, 12);

    EXPECT_LT(since(began), milliseconds(1'500));
    world_.run_for(milliseconds(1'000));
    EXPECT_FALSE(ledger("a").is_lively() || ledger("z").is_lively());
}

TEST_F(KvAcross, ACommittedTransactionIsWholeAfterAPowerLoss) {
    prepare(1, "k");
    prepare(1, "z");
    commit(1, "a");
    settle(1, "k");

    crash();
    must_open();
    keyspace_ = kv_->keyspaces().find("parts");

    EXPECT_EQ(keys({}), "a k z");
}

// Notes the order in which writes are told.
class Told final : public replication::Proposal {
public:
    Told(std::string& order, char name, std::uint16_t its_lane) : order_(order), name_(name) {
        lane = its_lane;
    }
    virtual ~Told() = default;
    void on_operation(std::size_t /*at*/, const mvcc::OperationResult& /*result*/) override {}
    void on_command(const mvcc::CommandResult& /*result*/) override { order_ += name_; }
    void on_failed(const Status& /*why*/) override { order_ += '!'; }

private:
    std::string& order_;
    char name_;
};

TEST_F(KvAcross, AWriteThatWaitsHoldsUpItsLaneAndItsKeysAndNothingElse) {
    prepare(1, "z");
    std::string order;
    std::array<Told, 4> told{{{order, '1', 7}, {order, '2', 7}, {order, '3', 8}, {order, '4', 9}}};
    on_core([&] {
        for (std::size_t i = 0; i < told.size(); ++i) {
            EXPECT_TRUE(kv_->admission()
                            .submit(*keyspace_, put_of(ByteView("zyyx").substr(i, 1), ""), &told[i])
                            .ok());
        }
    });

    world_.run_for(milliseconds(2'000));

    EXPECT_EQ(order, "4123");
}

TEST_F(KvAcross, MovesAndCopiesBetweenShardsSeeWhatTheTransactionWroteBefore) {
    put("k", "taken");
    const auto move =
        [](OperationKind kind, ByteView from, ByteView to, mvcc::ConditionKind test = {}) {
            return mvcc::Operation{
                .kind = kind, .key = from, .argument = to, .condition = {.kind = test}};
        };
    mvcc::Operation expiring = put_of("a", "v");
    expiring.expiry_mode = mvcc::ExpiryMode::kAfter;
    expiring.expires_at_ms = 60'000;

    const auto outcome = execute(mvcc::Command{
        .operations = {expiring,
                       move(OperationKind::kMove, "a", "z"),
                       move(OperationKind::kMove, "z", "k", mvcc::ConditionKind::kAbsent),
                       move(OperationKind::kCopy, "z", "i"),
                       move(OperationKind::kMove, "a", "y")}});

    ASSERT_TRUE(outcome.ok()) << outcome.status().to_string();
    EXPECT_EQ(outcome->operations[2].code, Code::kConflict);
    EXPECT_EQ(outcome->operations[4].code, Code::kNotFound);
    EXPECT_EQ(keys({}), "i k z");
    EXPECT_EQ(value("i"), "v");
    EXPECT_NEAR(static_cast<double>((*get("i"))->record.expires_at_ms - now_ms()), 60'000, 1'000);
}

TEST_F(KvAcross, ASnapshotHasAllOfACommittedTransaction) {
    prepare(1, "z");
    commit(1, "a");

    const Position position = *run(kv_->snapshots().take({}, keyspace_, "", ""));
    put("b", "later");

    CallContext context;
    context.at = &position;
    EXPECT_EQ(run(kv_->reads().scan(context, keyspace_, {}))->rows.size(), 2U);
    EXPECT_EQ(*Position::parse(position.text()), position);
}

TEST_F(KvAcross, APositionNamesItsClusterInAWayThatOlderNodesIgnore) {
    Position position = watch()->position();
    Position as_older_nodes_read_it = position;
    as_older_nodes_read_it.cluster = 0;
    as_older_nodes_read_it.places.push_back(
        {.shard = ShardId(), .revision = Revision(options_.cluster_id)});
    EXPECT_EQ(position.text(), as_older_nodes_read_it.text());

    position.cluster = 0;  // as version 0.2.0 made it
    put("a", "1");

    EXPECT_EQ(next(*watch({.position = *Position::parse(position.text())})), "a=1");
}

TEST_F(KvAcross, ATransactionThatMeetsALockIsRefusedBeforeItsDeadline) {
    prepare(1, "z");
    CallContext context;
    context.deadline = async::Deadline::after(machine_.env().clock.now(), milliseconds(600));
    const MonotonicTime began = world_.now();

    const Status refused =
        execute(mvcc::Command{.operations = {put_of("a", ""), put_of("z", "")}}, context).status();

    EXPECT_EQ(refused.code(), Code::kLocked);
    EXPECT_EQ(refused.effect(), Effect::kNone);
    EXPECT_LT(since(began), milliseconds(500));
}

TEST_F(KvAcross, ARetriedRequestOutranksOneThatWasMadeLater) {
    const txn::RequestId request{.high = now_ms() << 16U, .low = 1};
    world_.run_for(milliseconds(10));
    const std::uint32_t later = TransactionRetry(kv_->transactions().proposer(), {}).seniority();
    world_.run_for(milliseconds(10));

    EXPECT_GT(TransactionRetry(kv_->transactions().proposer(), {}, request).seniority(), later);
}

// An interaction that has read 200 keys and a range one by one, between unrelated writes.
class KvLongInteraction : public KvAcross {
protected:
    KvLongInteraction() {
        world_.run_for(milliseconds(3'000));  // until the history is in files
        EXPECT_TRUE(run(interaction_.scan({}, "c", "d", 0)).ok());
        for (int i = 0; i < 200; ++i) {
            put("b", std::to_string(i));
            EXPECT_EQ(read("a" + std::to_string(i)), Code::kOk);
        }
    }
    Code read(Bytes key) {
        std::vector<Bytes> keys{std::move(key)};
        return run(interaction_.read({}, std::move(keys))).status().code();
    }

    Interaction interaction_{kv_->transactions(), keyspace_};
};

TEST_F(KvLongInteraction, ChecksNoKeyAgainAfterAnUnrelatedWrite) {
    const std::size_t before = interaction_.recheck_count();
    put("b", "");

    EXPECT_EQ(read("e"), Code::kOk);

    EXPECT_EQ(interaction_.recheck_count(), before);
}

TEST_F(KvLongInteraction, SeesAWriteOfAKeyThatItRead) {
    put("a7", "");
    put("b", "");
    EXPECT_EQ(read("e"), Code::kConflict);
}

TEST_F(KvLongInteraction, SeesAWriteInARangeThatItRead) {
    put("c1", "");
    EXPECT_EQ(read("e"), Code::kConflict);
}

TEST_F(KvLongInteraction, SeesALockOnAKeyThatItRead) {
    prepare(1, "a7");
    EXPECT_EQ(read("e"), Code::kConflict);
}

TEST_F(KvAcross, ASecondLookSeesAKeyThatCameAndWent) {
    const auto is_unchanged = [this](Revision since) {
        return run(kv_->shard_client().read(
                       {}, keyspace_->shard_of("a"), CheckUnchanged{.since = since, .keys = {"a"}}))
            ->is_unchanged;
    };
    put("b", "");
    EXPECT_TRUE(is_unchanged(Revision()));

    put("a", "");
    erase("a");

    EXPECT_FALSE(is_unchanged(Revision(1)));
}

// Each shard has the two transactions in another order, so one part has to be sent early.
TEST_F(KvAcross, AWatchSendsCrossedTransactionsWholeAndResumesBetweenThem) {
    auto first = watch();
    prepare(1, "y");
    prepare(2, "z");
    commit(1, "a");
    commit(2, "b");
    EXPECT_EQ(next(*first), "");
    settle(2, "z");
    settle(1, "y");

    const std::string one = next(*first);
    const auto resumed = watch({.position = *Position::parse(first->position().text())});
    const std::string other = next(*resumed);

    EXPECT_EQ(std::min(one, other), "a=1 y=1");
    EXPECT_EQ(std::max(one, other), "b=2 z=2");
    EXPECT_EQ(next(*resumed), "");
    EXPECT_EQ(next(*first), other);
}

TEST_F(KvAcross, AQuietWatchMovesAlongSoThatItOutlastsTheHistory) {
    ASSERT_TRUE(run(kv_->catalog().change(
                        {}, "parts", {.history = milliseconds(1'000), .replication_factor = {}}))
                    .ok());
    const auto quiet = watch({.from = "b", .to = "c"});
    const Position old = quiet->position();
    EXPECT_EQ(next(*quiet), "");

    put("a", "1");
    world_.run_for(std::chrono::seconds(20));
    put("b", "2");

    EXPECT_EQ(
        run(kv_->watches().open({}, keyspace_, {.from = "b", .to = "c", .position = old}, [] {}))
            .status()
            .code(),
        Code::kCompacted);
    EXPECT_EQ(next(*watch({.from = "b", .to = "c", .position = quiet->position()})), "b=2");
}

}  // namespace
}  // namespace kvstore::kv
