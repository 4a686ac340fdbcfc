// All-or-nothing commands, as one shard applies them.
#include <cstdint>
#include <limits>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "mvcc/ledger/ledger.h"
#include "mvcc/testing/shard_fixture.h"
#include "txn/mark.h"

namespace kvstore::mvcc {
namespace {

using testing::Outcome;
using enum OperationKind;

Command all_or_nothing(std::vector<Operation> operations) {
    return {.operations = std::move(operations), .control = Control{.is_all_or_nothing = true}};
}

class AllOrNothing : public ::testing::Test, public testing::ShardFixture {
protected:
    static constexpr Operation kPutA{.kind = kPut, .key = "a", .argument = "1"};
    static constexpr Operation kIncrementText{.kind = kIncrement, .key = "text", .delta = 1};

    AllOrNothing() {
        run_one({.kind = kRaiseLevel, .delta = kAllOrNothingLevel.value()});
        put("text", "hello");
    }

    void expect_stopped(const Command& command, std::int64_t index, Code code) {
        const ShardState before = state();
        const Outcome outcome = run(command);
        ASSERT_FALSE(outcome.operations.empty()) << outcome.refusal.to_string();
        EXPECT_EQ(outcome.operations.back().result.code, code);
        EXPECT_EQ(outcome.operations.back().result.number, index);
        EXPECT_EQ(outcome.operations.back().value, "");
        EXPECT_FALSE(outcome.command.changed);
        EXPECT_EQ(state().revision, before.revision);
        EXPECT_EQ(state().digest, before.digest);
        EXPECT_TRUE(verify().ok());
    }
};

TEST_F(AllOrNothing, AnyFailureLeavesEveryRecordAsItWas) {
    put("max", std::to_string(std::numeric_limits<std::int64_t>::max()));
    const std::vector<std::pair<Operation, Code>> failures{
        {kIncrementText, Code::kInvalidArgument},
        {{.kind = kIncrement, .key = "max", .delta = 1}, Code::kOutOfRange},
        {{.kind = kPut, .key = "text", .condition = {.kind = ConditionKind::kAbsent}},
         Code::kConflict},
        {{.kind = kAppend, .key = "text", .argument = "!", .value_bytes_max = 5}, Code::kTooLarge},
        {{.kind = kMove, .key = "absent", .argument = "b"}, Code::kNotFound}};

    for (const auto& [failing, code] : failures) {
        expect_stopped(all_or_nothing({kPutA, failing, {.kind = kDelete, .key = "max"}}), 1, code);
    }

    EXPECT_EQ(value("a"), std::nullopt);
}

TEST_F(AllOrNothing, WithoutAFailureItEqualsThePlainCommand) {
    ShardFixture plain;
    plain.run_one({.kind = kRaiseLevel, .delta = kAllOrNothingLevel.value()});
    plain.put("text", "hello");
    const std::vector<Operation> operations{
        kPutA,
        {.kind = kIncrement, .key = "a", .delta = 41},
        {.kind = kGet, .key = "a"},
        {.kind = kGet, .key = "absent"},
        {.kind = kDelete, .key = "absent"},
        {.kind = kMove, .key = "text", .argument = "b"},
        {.kind = kPut, .expiry_mode = ExpiryMode::kAt, .key = "c", .expires_at_ms = now_ms() + 9}};

    const Outcome outcome = run(all_or_nothing(operations));
    plain.run(Command{.operations = operations});

    EXPECT_TRUE(outcome.command.changed);
    EXPECT_EQ(outcome.operations.at(2).value, "42");
    EXPECT_EQ(outcome.operations.at(2).record.mod_revision, revision());
    EXPECT_EQ(revision(), plain.revision());
    EXPECT_EQ(state().digest, plain.state().digest);
    EXPECT_TRUE(verify().ok());
}

TEST_F(AllOrNothing, ThePlainCommandStillGoesOnAfterAFailure) {
    expect_stopped(all_or_nothing({kIncrementText}), 0, Code::kInvalidArgument);

    run(Command{.operations = {kIncrementText, kPutA}});

    EXPECT_EQ(value("a"), "1");
}

TEST_F(AllOrNothing, OnlyTheBranchThatRunsCanFail) {
    Command command = all_or_nothing({kIncrementText});
    command.conditions = {{.key = "a", .condition = {.kind = ConditionKind::kPresent}}};
    command.else_operations = {kPutA, kIncrementText};
    expect_stopped(command, 1, Code::kInvalidArgument);

    command.else_operations = {kPutA};

    EXPECT_FALSE(run(command).command.conditions_held);
    EXPECT_EQ(value("a"), "1");
}

TEST_F(AllOrNothing, ARetryGetsTheSameFailureEvenIfItWouldSucceedNow) {
    put("large", Bytes(2 * Requests::kOutcomeBytesMax, 'x'));
    Command command = all_or_nothing({{.kind = kGet, .key = "large"}, kPutA, kIncrementText});
    command.control->request = {.high = 0, .low = 1};
    expect_stopped(command, 2, Code::kInvalidArgument);
    put("text", "1");
    reopen();

    expect_stopped(command, 2, Code::kInvalidArgument);
}

TEST_F(AllOrNothing, AFailureTiesNoKeyToALease) {
    constexpr std::uint64_t kLease = 2;
    run_one({.kind = kGrantLease, .delta = 1'000, .lease = kLease});
    const Operation leased{.kind = kPut, .key = "a", .lease = kLease};

    expect_stopped(all_or_nothing({leased, kIncrementText}), 1, Code::kInvalidArgument);
    EXPECT_TRUE(shard().ledger().leases.find(kLease)->keys.empty());
    run(all_or_nothing({leased}));
    EXPECT_EQ(shard().ledger().leases.find(kLease)->keys.size(), 1U);
}

TEST_F(AllOrNothing, ACommitThatFailsDecidesNothing) {
    const txn::Id id{.coordinator = 1, .number = 1};
    const Bytes mark = txn::encode_mark(
        {.id = id, .parts = {{.shard = ShardId(3), .before = {}, .is_prepared = true}}});
    Command commit = all_or_nothing({kPutA, kIncrementText});
    commit.control->step = Step::kCommit;
    commit.control->id = id;
    commit.control->mark = mark;

    expect_stopped(commit, 1, Code::kInvalidArgument);

    const Command refuse{.control = Control{.step = Step::kRefuse, .id = id}};
    EXPECT_EQ(run(refuse).refusal.code(), Code::kConflict);
}

TEST_F(AllOrNothing, ARangeDeleteIsRefused) {
    EXPECT_EQ(run(all_or_nothing({{.kind = kDeleteRange}})).refusal.code(), Code::kInvalidArgument);
    EXPECT_EQ(value("text"), "hello");
}

TEST_F(AllOrNothing, TooManyBytesAreRefusedAndTheRequestIsNotRecorded) {
    put("large", Bytes(Parts::kKeptBytesMax / 10, 'x'));
    Command command = all_or_nothing(
        std::vector<Operation>(11, {.kind = kAppend, .key = "large", .argument = "x"}));
    command.control->request = {.high = 0, .low = 1};
    const Revision before = revision();

    EXPECT_EQ(run(command).refusal.code(), Code::kTooLarge);

    put("a", "");
    EXPECT_EQ(revision(), before.next());
    EXPECT_TRUE(shard().ledger().requests.empty());
}

TEST(AllOrNothingFormat, IsOneLastByteAtLevelThree) {
    Command command = all_or_nothing({{.kind = kGet, .key = "k"}});
    Bytes with_flag;
    encode_command(command, with_flag);
    command.control->is_all_or_nothing = false;
    Bytes released;
    encode_command(command, released);

    EXPECT_EQ(released[0], '\2');
    EXPECT_EQ(with_flag, "\3" + released.substr(1) + "\1");
    ASSERT_TRUE(decode_command(with_flag, command).ok());
    EXPECT_TRUE(command.control->is_all_or_nothing);
    EXPECT_FALSE(decode_command(released + "\1", command).ok());
    for (const char unknown : {'\0', '\2', '\3'}) {
        with_flag.back() = unknown;
        EXPECT_FALSE(decode_command(with_flag, command).ok());
    }
}

TEST(AllOrNothingFormat, DoesNothingInAShardOfLevelTwo) {
    testing::ShardFixture fixture;
    fixture.run_one({.kind = kRaiseLevel, .delta = 2});

    EXPECT_EQ(fixture.run(all_or_nothing({{.kind = kPut, .key = "a"}})).refusal.code(),
              Code::kUnimplemented);
    EXPECT_EQ(fixture.value("a"), std::nullopt);
}

}  // namespace
}  // namespace kvstore::mvcc
