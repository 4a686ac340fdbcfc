// Transactions over shards, request ids and leases, as one shard applies them.
#include "mvcc/ledger/ledger.h"

#include <array>
#include <string>

#include <gtest/gtest.h>

#include "base/random.h"
#include "mvcc/internal_operations.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/testing/shard_fixture.h"
#include "txn/mark.h"
#include "txn/range_sum.h"

namespace kvstore::mvcc {
namespace {

using testing::Outcome;
using enum OperationKind;

class Ledgered : public ::testing::Test, public testing::ShardFixture {
protected:
    Ledgered() { run_one({.kind = kRaiseLevel, .delta = 2}); }

    // Everything in memory comes back from the rows.
    void restart() {
        const std::uint64_t digest = state().whole_digest();
        reopen();
        ASSERT_EQ(state().whole_digest(), digest);
    }
    const Ledger& ledger() { return shard().ledger(); }
};

TEST_F(Ledgered, TheReadFloorOnlyRisesAndFreesNothing) {
    run_one({.kind = kRaiseLevel, .delta = 3});
    for (const char* const value : {"1", "2", "3"}) {
        put("a", value);
    }

    EXPECT_EQ(run_one({.kind = kLimitReads, .delta = 4}).result.code, Code::kFutureRevision);
    EXPECT_EQ(run_one({.kind = kLimitReads, .delta = 2}).result.code, Code::kOk);
    restart();

    EXPECT_EQ(run_one({.kind = kLimitReads, .delta = 2}).result.code, Code::kCompacted);
    EXPECT_EQ(ledger().read_floor, Revision(2));
    EXPECT_EQ(value_at("a", Revision(1)), "1");
}

class LedgerTransactions : public Ledgered {
protected:
    static Control control(Step step, std::uint64_t number, std::uint64_t open_from = 0) {
        return {.step = step,
                .id = {.coordinator = 1, .number = number},
                .open_from = open_from,
                .deciding = ShardId(9)};
    }
    Outcome step(Step step, std::uint64_t number, std::uint64_t open_from = 0) {
        return run(Command{.control = control(step, number, open_from)});
    }
    Outcome prepare(std::uint64_t number,
                    std::vector<Operation> operations,
                    std::vector<KeyCondition> conditions = {}) {
        return run(Command{.conditions = std::move(conditions),
                           .operations = std::move(operations),
                           .control = control(Step::kPrepare, number)});
    }
    Outcome commit(std::uint64_t number) {
        const Bytes mark =
            txn::encode_mark({.id = control(Step::kCommit, number).id,
                              .parts = {{.shard = ShardId(3), .before = {}, .is_prepared = true}}});
        Command command{.operations = {{.kind = kIncrement, .key = "n", .delta = 1}},
                        .control = control(Step::kCommit, number)};
        command.control->mark = mark;
        return run(command);
    }
    Code try_put(ByteView key) { return run(Operation{.kind = kPut, .key = key}).refusal.code(); }
};

TEST_F(LedgerTransactions, APrepareShowsNothingUntilItSettlesAtOneRevision) {
    put("a", "1");
    put("gone", "x");

    const Outcome prepared = prepare(1,
                                     {{.kind = kIncrement, .key = "a", .delta = 2},
                                      {.kind = kAppend, .key = "a", .argument = "0"},
                                      {.kind = kMove, .key = "gone", .argument = "b"},
                                      {.kind = kGet, .key = "gone"}});
    restart();

    EXPECT_EQ(prepared.operations[0].result.number, 3);
    EXPECT_FALSE(prepared.operations[3].has_record);
    EXPECT_EQ(revision(), Revision(2));
    Record record;
    EXPECT_EQ(shard().find("a", 0, &record), storage::Lookup::kMustWait);
    EXPECT_EQ(value("a"), "1");
    EXPECT_EQ(step(Step::kSettle, 1).command.revision, Revision(3));
    EXPECT_EQ(value("a"), "30");
    EXPECT_EQ(find("a")->version_count, 3U);
    EXPECT_EQ(value("b"), "x");
    EXPECT_EQ(value("gone"), std::nullopt);
    EXPECT_TRUE(verify().ok());
}

TEST_F(LedgerTransactions, ASecondSettleDoesNothingAndTellsTheRevisionOfTheFirst) {
    prepare(1, {{.kind = kIncrement, .key = "a", .delta = 1}});
    step(Step::kSettle, 1);
    put("b", "");

    const Outcome again = step(Step::kSettle, 1);

    EXPECT_FALSE(again.command.conditions_held);
    EXPECT_EQ(again.command.revision, Revision(1));
    EXPECT_EQ(value("a"), "1");
}

TEST_F(LedgerTransactions, RowsReachTheEngineOnlyWhenTheBatchEnds) {
    const auto rows_before = engine().rows(storage::Table::kMeta);

    run_in_batch({.operations = {{.kind = kPut, .key = "a"}},
                  .control = control(Step::kPrepare, 1, /*open_from=*/1)});
    run_in_batch({.control = control(Step::kAbort, 1, /*open_from=*/1)});
    EXPECT_EQ(engine().rows(storage::Table::kMeta), rows_before);

    ASSERT_TRUE(shard().finish_batch().ok());
    restart();
    EXPECT_TRUE(ledger().decisions.is_over(control(Step::kAbort, 1).id));
}

// Replicas end their batches at different entries, and must still agree.
TEST_F(LedgerTransactions, TheStoredRowsDoNotDependOnTheBatches) {
    constexpr std::array kSteps{
        Step::kPrepare, Step::kCommit, Step::kSettle, Step::kAbort, Step::kRefuse};
    testing::ShardFixture batched;
    batched.run_one({.kind = kRaiseLevel, .delta = 2});
    Random random(67);

    for (std::uint64_t count = 0; count < 3000; ++count) {
        const std::uint64_t floor = 1 + (count / 8);
        Command command{
            .control =
                control(kSteps.at(random.below(kSteps.size())), floor + random.below(4), floor)};
        const Bytes key = std::to_string(random.below(8));
        const Bytes mark = txn::encode_mark(
            {.id = command.control->id, .parts = {{.shard = ShardId(3), .before = {}}}});
        Bytes settled;
        txn::put_id(settled, control(Step::kSettle, floor + 2 - random.below(3)).id);
        command.control->mark = mark;
        command.control->settled = settled;
        if (command.control->step == Step::kPrepare || command.control->step == Step::kCommit) {
            command.operations.push_back({.kind = kIncrement, .key = key, .delta = 1});
        }
        run(command);
        batched.run_in_batch(command);
        ASSERT_EQ(batched.state().whole_digest(), state().whole_digest()) << count;
        if (random.below(12) == 0) {
            ASSERT_TRUE(batched.shard().finish_batch().ok());
            ASSERT_EQ(batched.engine().tables(), engine().tables()) << count;
            batched.reopen();  // computes the digest from the rows
        }
    }
}

TEST_F(LedgerTransactions, LocksKeepOutWhatConflictsAndNothingElse) {
    put_until("w", "", now_ms() + 1);
    prepare(
        1,
        {{.kind = kDelete, .key = "w"}},
        {{.key = "r"}, {.key = "s", .condition = {.kind = ConditionKind::kRange, .value = "t"}}});
    set_now_ms(now_ms() + 10);

    for (const char* key : {"w", "r", "s1"}) {
        EXPECT_EQ(try_put(key), Code::kLocked) << key;
    }
    EXPECT_EQ(run(Operation{.kind = kDeleteRange}).refusal.code(), Code::kLocked);
    EXPECT_EQ(run_plain_in_batch(Version(now_ms(), 0), {.kind = kGet, .key = "w"}).refusal.code(),
              Code::kLocked);
    EXPECT_EQ(
        run_one({.kind = kExpire, .key = "w", .condition = {.revision = Revision(1)}}).result.code,
        Code::kConflict);
    EXPECT_EQ(try_put("t"), Code::kOk);
    EXPECT_TRUE(prepare(2, {{.kind = kGet, .key = "r"}}).refusal.ok());
    step(Step::kAbort, 1);
    EXPECT_EQ(try_put("w"), Code::kOk);
}

TEST_F(LedgerTransactions, APrepareThatComesLateLocksNothing) {
    step(Step::kAbort, 5);
    restart();
    EXPECT_EQ(prepare(5, {{.kind = kPut, .key = "a"}}).refusal.code(), Code::kLocked);

    step(Step::kAbort, 7, /*open_from=*/7);
    restart();

    EXPECT_EQ(ledger().decisions.find(control(Step::kAbort, 5).id), nullptr);
    EXPECT_EQ(prepare(5, {{.kind = kPut, .key = "a"}}).refusal.code(), Code::kLocked);
    EXPECT_TRUE(ledger().parts.locks().empty());
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(LedgerTransactions, ALatePrepareLocksItsKeysWithoutTheCheck) {
    const ScopedPlantedBug bug(bugs::kTxnLatePrepareLocks);
    step(Step::kAbort, 5);

    EXPECT_TRUE(prepare(5, {{.kind = kPut, .key = "a"}}).refusal.ok());
    EXPECT_FALSE(ledger().parts.locks().empty());
}
#endif

TEST_F(LedgerTransactions, OfCommitAndRefuseTheFirstDecides) {
    EXPECT_EQ(step(Step::kRefuse, 1).refusal.code(), Code::kConflict);
    EXPECT_EQ(commit(1).refusal.code(), Code::kLocked);
    const Outcome committed = commit(2);
    restart();

    const Outcome told = step(Step::kRefuse, 2);

    ASSERT_EQ(told.operations.size(), 2U);
    EXPECT_EQ(told.operations[0].result.number, 1);
    EXPECT_EQ(told.operations[1].text, committed.operations[1].text);
    EXPECT_EQ(commit(2).refusal.code(), Code::kLocked);
    EXPECT_EQ(value("n"), "1");
}

TEST_F(LedgerTransactions, ADecisionOutlivesItsCoordinatorUntilThePartsHaveSettled) {
    commit(1);
    step(Step::kAbort, 8, /*open_from=*/8);
    set_now_ms(now_ms() + (2 * CommitDecisions::kKeptMs));
    step(Step::kForget, 0);
    EXPECT_TRUE(step(Step::kRefuse, 1).refusal.ok());

    Bytes settled;
    txn::put_id(settled, control(Step::kCommit, 1).id);
    run(Command{.control = Control{.step = Step::kForget, .settled = settled}});

    EXPECT_EQ(step(Step::kRefuse, 1).refusal.code(), Code::kCompacted);
    EXPECT_FALSE(ledger().is_lively() || ledger().has_old(now_ms()));
}

TEST_F(LedgerTransactions, ARangeConditionFailsWhenAKeyAppears) {
    put("a", "");
    txn::RangeSum sum;
    sum.add("a", revision());
    const Command guarded{.conditions = {{.key = "",
                                          .condition = {.kind = ConditionKind::kRange,
                                                        .revision = Revision(sum.value()),
                                                        .value = "c"}}}};
    put("c", "");
    EXPECT_TRUE(run(guarded).command.conditions_held);

    put("b", "");

    EXPECT_FALSE(run(guarded).command.conditions_held);
}

TEST_F(LedgerTransactions, AKeyThatIsNamedOftenIsLockedOnce) {
    std::vector<Operation> operations(100, {.kind = kGet, .key = "a"});
    operations[50].kind = kPut;
    prepare(1, operations);

    EXPECT_EQ(ledger().parts.all().begin()->second.claims.size(), 1U);
    EXPECT_TRUE(ledger().parts.is_written("a"));
}

TEST_F(LedgerTransactions, APartKnowsWhenTheFirstKeyThatItReadExpires) {
    for (const ByteView key : {"a", "q"}) {
        run_one({.kind = kPut,
                 .expiry_mode = ExpiryMode::kAt,
                 .key = key,
                 .expires_at_ms = now_ms() + (key == "a" ? 900 : 500)});
    }
    txn::RangeSum sum;
    sum.add("q", revision());
    prepare(
        1,
        {{.kind = kGet, .key = "a"}, {.kind = kGet, .key = "b"}},
        {{.key = "p",
          .condition = {
              .kind = ConditionKind::kRange, .revision = Revision(sum.value()), .value = "r"}}});
    restart();

    EXPECT_EQ(ledger().parts.all().begin()->second.head.lapses_ms, now_ms() + 500);
    EXPECT_TRUE(ledger().parts.is_written("a"));
    EXPECT_TRUE(ledger().parts.is_written("q"));
    EXPECT_FALSE(ledger().parts.is_written("b"));
}

TEST_F(LedgerTransactions, APartLargerThanARowComesBackAndOneTooLargeIsRefused) {
    const Bytes large(15U << 20U, 'x');
    const Operation write{.kind = kPut, .key = "a", .argument = large};

    EXPECT_EQ(prepare(1, {write, write, write}).refusal.code(), Code::kTooLarge);
    prepare(2, {write});
    restart();
    step(Step::kSettle, 2);

    EXPECT_TRUE(value("a") == large);
}

class LedgerRequests : public Ledgered {
protected:
    Outcome increment(txn::RequestId id, std::uint64_t fingerprint = 0) {
        return run(Command{.operations = {{.kind = kIncrement, .key = "n", .delta = 1}},
                           .control = Control{.request = id, .fingerprint = fingerprint}});
    }
    static txn::RequestId made_at(std::uint64_t ms) { return {.high = ms << 16U, .low = 1}; }
    void wait_and_forget(std::uint64_t ms) {
        set_now_ms(now_ms() + ms);
        run(Command{.control = Control{.step = Step::kForget}});
        restart();
    }
};

TEST_F(LedgerRequests, ARepeatGetsTheFirstOutcomeAndLaterARefusal) {
    const txn::RequestId id = made_at(now_ms());
    increment(id);
    wait_and_forget(Requests::kKeptMs - 1);

    const Outcome again = increment(id);
    EXPECT_TRUE(again.command.is_repeat);
    EXPECT_EQ(again.only().result.number, 1);
    EXPECT_EQ(increment(id, 2).refusal.code(), Code::kInvalidArgument);

    wait_and_forget(1);
    EXPECT_EQ(increment(id).refusal.code(), Code::kOutOfRange);
    EXPECT_EQ(value("n"), "1");
}

TEST_F(LedgerRequests, AClientWhoseClockIsAheadShutsNobodyOut) {
    increment(made_at(now_ms() + 3'600'000));
    for (int round = 0; round < 20; ++round) {
        wait_and_forget(Requests::kKeptMs);
        EXPECT_TRUE(increment(made_at(now_ms() - 1'000)).refusal.ok());
    }
}

TEST_F(LedgerRequests, AnOutcomeTooLargeToKeepIsNotDoneAgain) {
    put("a", Bytes(Requests::kOutcomeBytesMax, 'x'));
    const Command command{
        .operations = {{.kind = kAppend, .wants_previous = true, .key = "a", .argument = "y"}},
        .control = Control{.request = made_at(now_ms())}};
    run(command);

    EXPECT_EQ(run(command).refusal.code(), Code::kAlreadyExists);
    EXPECT_EQ(value("a")->size(), Requests::kOutcomeBytesMax + 1);
}

TEST_F(LedgerRequests, TheOldestGoWhenThereIsNoRoom) {
    constexpr std::size_t kValueBytes = 950;
    put("a", Bytes(kValueBytes, 'x'));
    const std::uint64_t began = now_ms();
    for (std::size_t i = 0; i < Requests::kBytesMax / kValueBytes; ++i) {
        set_now_ms(now_ms() + 1);
        ASSERT_TRUE(run(Command{.operations = {{.kind = kGet, .key = "a"}},
                                .control = Control{.request = made_at(now_ms())}})
                        .refusal.ok());
    }
    EXPECT_EQ(increment(made_at(began + 10)).refusal.code(), Code::kOutOfRange);
}

TEST_F(LedgerRequests, LargeOutcomesAndIdsFromTheFutureLeaveRoomForOthers) {
    put("a", Bytes(Requests::kOutcomeBytesMax / 2, 'x'));
    const txn::RequestId first = made_at(now_ms());
    increment(first);
    for (const std::uint64_t ahead_ms : {3'600'000U, 0U}) {
        for (std::size_t i = 0; i < 3 * Requests::kBytesMax / Requests::kOutcomeBytesMax; ++i) {
            set_now_ms(now_ms() + 10);
            run(Command{.operations = {{.kind = kGet, .key = "a"}},
                        .control = Control{.request = made_at(now_ms() + ahead_ms)}});
        }
    }
    EXPECT_EQ(increment(made_at(now_ms() + 3'600'000)).refusal.code(), Code::kOutOfRange);
    EXPECT_TRUE(increment(made_at(now_ms() + 1)).refusal.ok());
    EXPECT_TRUE(increment(first).command.is_repeat);
}

class LedgerNodeRequests : public LedgerRequests {
protected:
    LedgerNodeRequests() { run_one({.kind = kRaiseLevel, .delta = kNodeRequestLevel.value()}); }

    Control batch_of(std::uint64_t sender, std::uint64_t number = 1) {
        return {.request = make_node_request(kNodeRequestLevel, now_ms(), 2 * sender),
                .fingerprint = number,
                .is_of_programs = true,
                .is_numbered = true};
    }
    Outcome send(Control control, ByteView replies = {}) {
        control.note = replies;
        return run(Command{.operations = {{.kind = kIncrement, .key = "n", .delta = 1}},
                           .control = control});
    }
};

TEST_F(LedgerNodeRequests, RepliesOutlastAFloodOfClientRequests) {
    const Bytes job(2000, 'j');
    const Control early = batch_of(1);
    const Control late = batch_of(2);
    const Control of_client{.id = {.coordinator = 7, .number = 1},
                            .request = made_at(now_ms()),
                            .fingerprint = 99,
                            .is_of_programs = true};
    const Control commit{.request = make_node_request(kNodeRequestLevel, 0, 9)};
    send(early, job);
    send(of_client, job);
    send(commit);

    // Large replies fill most of the table, and small ones then evict the oldest.
    set_now_ms(now_ms() + 3'000);
    constexpr std::size_t kLargeBytes = (Requests::kBytesMax / 2) - 10'000;
    for (std::uint64_t i = 1; i < 1'000; ++i) {
        send({.request = {.high = 1, .low = i}, .is_of_programs = true},
             Bytes(i <= 2 ? kLargeBytes : 1, 'x'));
    }
    ASSERT_FALSE(ledger().requests.find(of_client.request));
    ASSERT_TRUE(send(late, job).refusal.ok());
    restart();

    for (const Control& retry : {early, late, of_client}) {
        EXPECT_TRUE(send(retry).command.is_repeat);
        EXPECT_EQ(ledger().find_outcome(retry).value_or(Remembered()).note, job);
    }
    EXPECT_TRUE(send(commit).command.is_repeat);
}

TEST_F(LedgerNodeRequests, ALargeReplyIsRefusedWithoutEffectUntilAnotherIsReleasedOrOld) {
    const Bytes job(17U << 20U, 'j');
    const Control first = batch_of(1);
    send(first, job);
    send(batch_of(2), job);

    EXPECT_EQ(send(batch_of(3), job).refusal.code(), Code::kLocked);
    EXPECT_EQ(value("n"), "2");
    EXPECT_TRUE(send(batch_of(4), "small").refusal.ok());

    run(Command{.control = batch_of(2, 2)});
    EXPECT_TRUE(send(batch_of(3), job).refusal.ok());

    set_now_ms(now_ms() + Requests::kRetriedMs);
    EXPECT_TRUE(send(batch_of(5), job).refusal.ok());
    restart();
    EXPECT_EQ(send(first).refusal.code(), Code::kOutOfRange);
    EXPECT_TRUE(increment(made_at(first.request.time_ms())).refusal.ok());

    wait_and_forget(Requests::kKeptMs);
    EXPECT_TRUE(ledger().node_requests.empty());
}

TEST_F(LedgerRequests, NodeRequestsAndWatchedKeysNeedLevel4) {
    run_one({.kind = kRaiseLevel, .delta = 3});
    const Control with_sender{
        .id = {.coordinator = 1}, .request = made_at(now_ms()), .is_of_programs = true};
    for (const Command& command :
         {Command{.control = Control{.request = make_node_request(Level(4), 0, 1)}},
          Command{.control = with_sender},
          Command{.operations = {{.kind = kWatchMissing}}},
          Command{.conditions = {{.condition = {.kind = ConditionKind::kMissingSince}}}},
          Command{.conditions = {{.condition = {.kind = ConditionKind::kBeforeDate}}}}}) {
        EXPECT_EQ(run(command).refusal.code(), Code::kUnimplemented);
    }
    EXPECT_TRUE(increment(make_node_request(Level(3), now_ms(), 1)).refusal.ok());
    EXPECT_TRUE(ledger().node_requests.empty());
}

TEST_F(LedgerRequests, ADateConditionHoldsUntilThatDateAndLimitsAPreparedPart) {
    run_one({.kind = kRaiseLevel, .delta = kBeforeDateLevel.value()});
    const std::uint64_t date_ms = now_ms() + 10;
    const Condition test{.kind = ConditionKind::kBeforeDate, .revision = Revision(date_ms)};
    const Command check{.conditions = {{.key = "k", .condition = test}}};
    Command prepare = check;
    prepare.control = {.step = Step::kPrepare,
                       .id = {.coordinator = 1, .number = 1},
                       .deciding = ShardId(9),
                       .timeout_ms = 1000};

    set_now_ms(date_ms - 1);
    EXPECT_TRUE(run(prepare).command.conditions_held);
    ASSERT_NE(ledger().parts.find(prepare.control->id), nullptr);
    EXPECT_EQ(ledger().parts.find(prepare.control->id)->head.lapses_ms, date_ms);

    set_now_ms(date_ms);
    EXPECT_FALSE(run(check).command.conditions_held);
}

class LedgerMissingKeys : public LedgerRequests {
protected:
    LedgerMissingKeys() { run_one({.kind = kRaiseLevel, .delta = kWatchMissingLevel.value()}); }

    Revision watch(ByteView key) {
        return Revision(
            static_cast<std::uint64_t>(run_one({.kind = kWatchMissing, .key = key}).result.number));
    }
    bool is_missing_since(ByteView key, Revision since) {
        const Condition test{.kind = ConditionKind::kMissingSince, .revision = since};
        return run(Command{.conditions = {{.key = key, .condition = test}}})
            .command.conditions_held;
    }
};

TEST_F(LedgerMissingKeys, ALaterWatchNeitherHidesNorCausesAChange) {
    const Revision first = watch("k");
    put("other", "v");
    watch("k");
    restart();
    EXPECT_TRUE(is_missing_since("k", first));

    put("k", "v");
    const Revision too_late = watch("k");
    run_one({.kind = kDelete, .key = "k"});
    const Revision second = watch("k");
    restart();

    EXPECT_FALSE(is_missing_since("k", first));
    EXPECT_FALSE(is_missing_since("k", too_late));
    EXPECT_TRUE(is_missing_since("k", second));
}

TEST_F(LedgerMissingKeys, AKeyThatIsForgottenForItsAgeOrForRoomCountsAsChanged) {
    constexpr std::size_t kKeyBytes = 60'000;
    const Revision oldest = watch("oldest");
    set_now_ms(now_ms() + 1);
    for (std::size_t i = 0; i <= MissingKeys::kBytesMax / (2 * kKeyBytes); ++i) {
        watch(Bytes(kKeyBytes, 'k') + std::to_string(i));
    }
    EXPECT_FALSE(is_missing_since("oldest", oldest));

    const Revision newest = watch("newest");
    wait_and_forget(MissingKeys::kKeptMs - 1);
    EXPECT_TRUE(is_missing_since("newest", newest));
    EXPECT_TRUE(ledger().has_old(now_ms() + 1));
    wait_and_forget(1);
    EXPECT_FALSE(is_missing_since("newest", newest));
    EXPECT_EQ(state().ledger_digest, 0U);
}

TEST(LedgerDeletions, RecentOnesAreToldApartAndOlderOnesAreNotMissed) {
    Deletions deletions;
    EXPECT_FALSE(deletions.may_have_gone_after("k", Revision()));
    for (std::uint64_t i = 1; i <= 10'000; ++i) {
        deletions.note(hash64(std::to_string(i)), Revision(i));
    }
    for (std::uint64_t i = 1; i <= 10'000; ++i) {
        ASSERT_TRUE(deletions.may_have_gone_after(std::to_string(i), Revision(i - 1)));
        ASSERT_FALSE(deletions.may_have_gone_after("other" + std::to_string(i), Revision(7'000)));
    }
}

class LedgerLeases : public Ledgered {
protected:
    static constexpr std::uint64_t kLease = 42;

    LedgerLeases() { ask(kGrantLease, {}, 1'000); }
    Code ask(OperationKind kind, ByteView key = {}, std::int64_t delta = 0) {
        const Outcome outcome =
            run(Operation{.kind = kind, .key = key, .delta = delta, .lease = kLease});
        return outcome.refusal.ok() ? outcome.only().result.code : outcome.refusal.code();
    }
    std::vector<Bytes> tied() {
        const Lease* const lease = ledger().leases.find(kLease);
        return {lease->keys.begin(), lease->keys.end()};
    }
};

TEST_F(LedgerLeases, NobodyEndsOneBeforeItsTimeAndNobodyKeepsItAfterwards) {
    ask(kPut, "a");
    set_now_ms(now_ms() + 999);
    EXPECT_EQ(ask(kKeepLease), Code::kOk);
    restart();
    set_now_ms(now_ms() + 999);
    EXPECT_EQ(ask(kDeleteLeased, "a"), Code::kConflict);

    set_now_ms(now_ms() + 1);

    EXPECT_EQ(ask(kKeepLease), Code::kNoLease);
    EXPECT_EQ(ask(kPut, "b"), Code::kNoLease);
    EXPECT_EQ(ask(kDropLease), Code::kConflict);
    EXPECT_EQ(ask(kDeleteLeased, "a"), Code::kOk);
    EXPECT_EQ(ask(kDropLease), Code::kOk);
    EXPECT_EQ(state().ledger_digest, 0U);
}

class LedgerOutlastingLeases : public LedgerLeases {
protected:
    static constexpr std::uint64_t kHourMs = 3'600'000;

    LedgerOutlastingLeases() { run_one({.kind = kRaiseLevel, .delta = 4}); }
    void grant(std::uint64_t lease, std::uint64_t ttl_ms) {
        run_one(outlasting_outages(grant_lease(lease, ttl_ms)));
    }
    void elect_after(std::uint64_t outage_ms) {
        shard().apply_new_leader(shard().applied_index().next());
        ASSERT_TRUE(shard().finish_batch().ok());
        restart();
        set_now_ms(now_ms() + outage_ms);
    }
    // 0: it has ended.
    std::int64_t left_ms(std::uint64_t lease) {
        return run_one({.kind = kLookAtLease, .lease = lease}).result.number;
    }
};

TEST_F(LedgerOutlastingLeases, ANewLeaderRestartsThoseThatWereAliveAndAreDueSoon) {
    grant(2, 100);
    grant(4, 10'000);
    grant(6, kHourMs);
    set_now_ms(now_ms() + 100);
    ASSERT_EQ(left_ms(2), 0);

    elect_after(59'900);
    put("any", "command");

    EXPECT_EQ(left_ms(2), 0) << "a client has seen its end";
    EXPECT_EQ(left_ms(4), 10'000);
    EXPECT_EQ(left_ms(6), kHourMs - 60'000) << "or elections could keep it alive forever";
    EXPECT_EQ(left_ms(kLease), 0) << "it was not granted as an etcd lease";
    set_now_ms(now_ms() + 10'000);
    EXPECT_EQ(left_ms(4), 0);
}

TEST_F(LedgerOutlastingLeases, ARenewalMakesAnOlderLeaseOutlastOutagesForGood) {
    run_one(outlasting_outages({.kind = kKeepLease, .lease = kLease}));
    ask(kKeepLease);

    elect_after(kHourMs);

    EXPECT_EQ(left_ms(kLease), 1'000);
}

TEST_F(LedgerLeases, BelowLevelFourNoLeaseOutlastsAnOutage) {
    run_one(outlasting_outages({.kind = kKeepLease, .lease = kLease}));
    const std::uint64_t digest = state().whole_digest();

    shard().apply_new_leader(shard().applied_index().next());

    EXPECT_FALSE(ledger().leases.find(kLease)->outlasts_outages);
    EXPECT_EQ(state().whole_digest(), digest);
}

TEST_F(LedgerLeases, ItsKeysFollowWhatBecomesOfTheirRecords) {
    for (const char* key : {"deleted", "moved", "replaced", "counted", "expiring"}) {
        ask(kPut, key);
    }

    erase("deleted");
    run_one({.kind = kMove, .key = "moved", .argument = "there"});
    put("replaced", "");
    run_one({.kind = kAppend, .expiry_mode = ExpiryMode::kKeep, .key = "counted", .argument = "1"});
    run_one({.kind = kSetExpiry,
             .expiry_mode = ExpiryMode::kAt,
             .key = "expiring",
             .expires_at_ms = now_ms() + 5,
             .lease = 1});
    restart();
    EXPECT_EQ(tied(), (std::vector<Bytes>{"counted", "there"}));

    erase_range("", "");
    EXPECT_EQ(tied(), std::vector<Bytes>());
}

TEST_F(LedgerLeases, AGuestComesWithItsFirstKeyAndGoesWithItsLast) {
    run_one({.kind = kPut, .key = "a", .delta = kLeaseWasChecked, .lease = 44});
    restart();
    EXPECT_EQ(ledger().leases.questions().size(), 1U);
    EXPECT_EQ(run_one({.kind = kLookAtLease, .lease = 44}).result.code, Code::kNoLease);

    erase("a");

    EXPECT_EQ(ledger().leases.find(44), nullptr);
}

}  // namespace
}  // namespace kvstore::mvcc
