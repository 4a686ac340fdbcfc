#include "kv/data/read_only_command.h"

#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "kv/testing/three_shards_fixture.h"

namespace kvstore::kv {
namespace {

using mvcc::ConditionKind;
using mvcc::OperationKind;
using testing::operation_of;
using testing::put_of;

constexpr std::array<ByteView, 6> kReadOnlyKeys{"a", "b", "i", "j", "y", "z"};

std::string describe_outcome(const CommandOutcome& outcome) {
    std::string text = outcome.conditions_held ? "held" : "failed";
    text += outcome.changed ? " changed" : "";
    for (const OperationOutcome& result : outcome.operations) {
        text += result.code == Code::kOk ? " ok" : " error";
        text += result.had_previous ? " present" : " absent";
        if (result.previous) {
            text += " " + result.previous->value + "@" +
                    std::to_string(result.previous->record.mod_revision.value()) + "/" +
                    std::to_string(result.previous->record.expires_at_ms);
        }
    }
    return text;
}

class KvReadOnly : public testing::ThreeShardsFixture {
protected:
    KvReadOnly() { wait_for_shard_levels(); }

    std::uint64_t applied_count() {
        std::uint64_t count = 0;
        for (const auto& shard : host_->statistics()) {
            count += shard.applied.value();
        }
        return count;
    }

    // A request id sends it through the log.
    Result<CommandOutcome> execute_in_log(const mvcc::Command& command) {
        return execute(command, {.request = {.high = now_ms() << 16U, .low = ++request_count_}});
    }

    static mvcc::Command gets_of(const std::vector<ByteView>& keys) {
        mvcc::Command command;
        for (const ByteView key : keys) {
            command.operations.push_back(operation_of(OperationKind::kGet, key));
        }
        return command;
    }

    static mvcc::Command random_command(Random& random) {
        constexpr std::array kKinds{ConditionKind::kAbsent,
                                    ConditionKind::kPresent,
                                    ConditionKind::kModRevision,
                                    ConditionKind::kValue,
                                    ConditionKind::kVersionCount,
                                    ConditionKind::kCreateRevision,
                                    ConditionKind::kModRevisionLess,
                                    ConditionKind::kModRevisionGreater,
                                    ConditionKind::kValueNot,
                                    ConditionKind::kAbsentOrValueNot};
        const std::size_t key_count = random.chance(1, 3) ? 2 : kReadOnlyKeys.size();
        const auto some_key = [&] {
            return kReadOnlyKeys.at(random.below(key_count));
        };
        mvcc::Command command;
        for (std::uint64_t left = random.below(3); left > 0; --left) {
            command.conditions.push_back({.key = some_key(),
                                          .condition = {.kind = kKinds.at(random.below(10)),
                                                        .revision = Revision(random.below(4)),
                                                        .value = "0"}});
        }
        for (auto* branch : {&command.operations, &command.else_operations}) {
            for (std::uint64_t left = random.between(1, 3); left > 0; --left) {
                branch->push_back(operation_of(OperationKind::kGet, some_key()));
            }
        }
        return command;
    }

private:
    std::uint64_t request_count_ = 0;
};

TEST_F(KvReadOnly, ItLogsNothingInOneShardOrSeveral) {
    put("a", "1");
    put("z", "2");
    const std::uint64_t before = applied_count();

    const CommandOutcome one = *execute(gets_of({"a", "b"}));
    const CommandOutcome several = *execute(gets_of({"z", "a"}));

    EXPECT_EQ(applied_count(), before);
    EXPECT_EQ(one.operations.at(0).previous.value_or(OwnedRecord()).value, "1");
    EXPECT_FALSE(one.operations.at(1).had_previous);
    EXPECT_EQ(several.operations.at(0).previous.value_or(OwnedRecord()).value, "2");
    EXPECT_EQ(several.shard, shard("z"));
}

TEST_F(KvReadOnly, ItHasTheOutcomeThatTheLogGives) {
    Random random(7);
    int failed_count = 0;
    for (int round = 0; round < 300; ++round) {
        const ByteView key = kReadOnlyKeys.at(random.below(kReadOnlyKeys.size()));
        const Bytes value = std::to_string(random.below(2));
        mvcc::Operation write = put_of(key, value);
        if (random.chance(1, 3)) {
            write.expiry_mode = mvcc::ExpiryMode::kAfter;
            write.expires_at_ms = 3'600'000;
        }
        ASSERT_TRUE(
            execute(random.chance(1, 3) ? operation_of(OperationKind::kDelete, key) : write).ok());
        const mvcc::Command command = random_command(random);
        ASSERT_TRUE(is_read_only(command));

        const CommandOutcome read = *execute(command);
        const CommandOutcome logged = *execute_in_log(command);

        ASSERT_EQ(describe_outcome(read), describe_outcome(logged)) << round;
        const auto& branch = read.conditions_held ? command.operations : command.else_operations;
        for (std::size_t i = 0; i < branch.size(); ++i) {
            ASSERT_EQ(read.operations[i].revision,
                      keyspace_->shard_of(branch[i].key)->group().revision());
        }
        failed_count += read.conditions_held ? 0 : 1;
    }
    EXPECT_GT(failed_count, 50);
    EXPECT_LT(failed_count, 250);
}

TEST_F(KvReadOnly, ItSeesAllOrNothingOfATransactionThatIsNotSettled) {
    prepare(1, "z");
    EXPECT_EQ(describe_outcome(*execute(gets_of({"a", "z"}))), "held ok absent ok absent");

    prepare(2, "z");
    commit(2, "a");

    const CommandOutcome outcome = *execute(gets_of({"a", "z"}));
    EXPECT_TRUE(outcome.operations.at(0).had_previous);
    EXPECT_TRUE(outcome.operations.at(1).had_previous);
}

TEST_F(KvReadOnly, ItIsLinearizableAlsoForAWeakerCaller) {
    prepare(1, "z");
    commit(1, "a");

    const auto outcome = execute(gets_of({"z"}), {.consistency = Consistency::kEventual});

    EXPECT_TRUE(outcome->operations.at(0).had_previous);
}

TEST_F(KvReadOnly, AConditionOnTheValueOfACollectionIsLeftToTheShard) {
    mvcc::Command command = gets_of({"a"});
    command.conditions = {{.key = "z", .condition = {.kind = ConditionKind::kValue, .value = "1"}}};
    OwnedRecord hash;
    hash.record.kind = mvcc::ValueKind::kHash;

    EXPECT_FALSE(evaluate_read_only(command, {hash, std::nullopt}).has_value());
    EXPECT_TRUE(evaluate_read_only(command, {OwnedRecord(), std::nullopt}).has_value());
}

TEST_F(KvReadOnly, LargeValuesComeThroughTheLog) {
    const Bytes large(1U << 20U, 'x');
    put("a", large);
    const std::uint64_t before = applied_count();

    const CommandOutcome outcome = *execute(gets_of({"a", "a", "a", "a", "a"}));

    EXPECT_GT(applied_count(), before);
    EXPECT_EQ(outcome.operations.at(4).previous.value_or(OwnedRecord()).value, large);
}

TEST(KvReadOnlyCommand, OneWriteInEitherBranchNeedsTheLog) {
    const mvcc::Operation get = operation_of(OperationKind::kGet, "a");
    const mvcc::KeyCondition since{.key = "a", .condition = {.kind = ConditionKind::kMissingSince}};

    EXPECT_TRUE(is_read_only({.operations = {get}}));
    EXPECT_FALSE(is_read_only({}));
    EXPECT_FALSE(is_read_only({.operations = {get, put_of("a", "1")}}));
    EXPECT_FALSE(is_read_only({.operations = {get}, .else_operations = {put_of("a", "1")}}));
    EXPECT_FALSE(is_read_only({.conditions = {since}, .operations = {get}}));
}

}  // namespace
}  // namespace kvstore::kv
