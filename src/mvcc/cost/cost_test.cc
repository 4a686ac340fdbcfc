#include <algorithm>
#include <array>
#include <deque>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/fields.h"
#include "base/random.h"
#include "collection/testing/stored.h"
#include "mvcc/cost/deferred_values.h"
#include "mvcc/cost_limit.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/link/link_rules.h"
#include "mvcc/link/link_stamp.h"
#include "mvcc/page_key.h"
#include "mvcc/shard/pending_table.h"
#include "mvcc/table/definitions.h"
#include "mvcc/testing/random_commands.h"
#include "mvcc/testing/shard_fixture.h"
#include "mvcc/testing/simulated_shard.h"

namespace kvstore::mvcc {
namespace {

using enum OperationKind;
using ::testing::HasSubstr;

constexpr std::int64_t kCostLimit = 2 << 20;

Operation padded_to(ByteView key, std::int64_t size) {
    return {.kind = kSetRange, .key = key, .argument = "x", .delta = size - 1};
}

// The operations after these are merged at level 4, and not at level 3.
std::vector<Operation> start_of_merging() {
    return {padded_to("~", internal::kOverwrittenBytesMax + 65'536), {.kind = kDelete, .key = "~"}};
}

Bytes with_cost_limit(const Command& command) {
    Bytes encoded;
    put_cost_limit(encoded, kCostLimit);
    encode_command(command, encoded);
    return encoded;
}

class CostShard : public testing::ShardFixture {
public:
    explicit CostShard(std::int64_t level = 4, std::uint64_t history_ms = 600'000)
        : ShardFixture(history_ms) {
        run_one({.kind = kRaiseLevel, .delta = level});
    }

    testing::Outcome run_limited(std::vector<Operation> operations) {
        const Bytes entry = with_cost_limit({.operations = std::move(operations)});
        testing::Outcome outcome;
        EXPECT_TRUE(shard().apply(shard().applied_index().next(), entry, &outcome).ok());
        return outcome;
    }
    // Returns: the encoded outcome.
    Bytes outcome_of(const Command& command) {
        testing::OutcomeLog log;
        EXPECT_TRUE(
            shard().apply(shard().applied_index().next(), testing::bytes_of(command), &log).ok());
        return log.outcomes.at(0);
    }
    std::vector<Change> last_changes() {
        return Shard::changes(shard().view().get(), revision(), 1).value();
    }
    // Both are for the keys that begin with "a".
    void add_link() {
        const Bytes rules = encode_fields(
            LinkRules{.version = 1, .site = "here", .ranges = {{.from = "a", .to = "b"}}});
        run_one({.kind = kSetOption, .key = kLinksOption, .argument = rules});
    }
    void add_index() {
        TableDefinitions tables;
        EXPECT_TRUE(tables.add_table("t", "a", "").ok());
        EXPECT_TRUE(
            tables.add_index("t", {.name = "i", .indexed = {query::Field::parse("n").value()}})
                .ok());
        tables.version = 1;
        run_one({.kind = kSetOption, .key = kTablesOption, .argument = encode_fields(tables)});
    }
};

// Random operations behind start_of_merging(). They view `texts`.
Command merged_command(testing::Commands& source, std::deque<Bytes>& texts) {
    const testing::Model empty(0);
    Command merged{.operations = start_of_merging()};
    while (merged.operations.size() < 100) {
        const Command next = source.next(empty);
        merged.stamp = next.stamp;
        for (Operation operation : next.operations) {
            const bool is_document = operation.kind == kPut && operation.delta % 2 == 0;
            operation.argument =
                texts.emplace_back(is_document ? "{\"n\":" + std::to_string(operation.delta) + "}"
                                               : Bytes(operation.argument));
            operation.condition.value = texts.emplace_back(operation.condition.value);
            if (is_for_clients(operation)) {
                merged.operations.push_back(operation);
            }
        }
    }
    return merged;
}

TEST(MergedWrites, LeaveTheSameStateAndResultsAsSeparateWrites) {
    for (std::uint64_t seed = 0; seed < 12; ++seed) {
        SCOPED_TRACE(seed);
        const bool is_linked = seed % 3 == 1;
        const bool is_prepared = seed % 3 == 2;
        CostShard separate(3, seed % 2 * 600'000);
        CostShard merging(4, seed % 2 * 600'000);
        for (CostShard* const shard : {&separate, &merging}) {
            is_linked ? shard->add_link() : shard->add_index();
        }
        testing::Commands source(seed);
        for (std::uint64_t round = 1; round <= 2; ++round) {
            std::deque<Bytes> texts;
            Command command = merged_command(source, texts);
            std::erase_if(command.operations, [&](const Operation& operation) {
                return operation.kind == kDeleteRange &&
                       (is_prepared || (is_linked && operation.key.empty()));
            });
            if (is_prepared) {
                command.control = {.step = Step::kPrepare,
                                   .id = {.coordinator = 1, .number = round}};
                ASSERT_EQ(merging.outcome_of(command), separate.outcome_of(command));
                command.operations.clear();
                command.control->step = Step::kSettle;
            }

            ASSERT_EQ(merging.outcome_of(command), separate.outcome_of(command));

            ASSERT_EQ(merging.revision(), Revision(round));
            ASSERT_EQ(merging.state().whole_digest(), separate.state().whole_digest());
            const Status verified = merging.verify();
            ASSERT_TRUE(verified.ok()) << verified.to_string();
        }
    }
}

TEST(MergedWrites, KeepEachLinkStampRightAfterItsKey) {
    CostShard shard;
    shard.add_link();
    shard.put("a3", "old");
    Command command{.operations = start_of_merging()};
    for (const ByteView key : {"a1", "a2", "a3", "a1"}) {
        command.operations.push_back({.kind = kAppend, .key = key, .argument = "x"});
    }
    command.operations.push_back({.kind = kDelete, .key = "a3"});

    shard.run(command);

    Bytes order;
    for (const Change& change : shard.last_changes()) {
        order += is_stamp_key(change.key) ? "+" + Bytes(owner_of(change.key)) : " " + change.key;
    }
    EXPECT_EQ(order, " ~ ~ a3+a3 a2+a2 a1+a1");
}

TEST(MergedWrites, GiveWatchersAChainOfValuesThatEndsWithTheLast) {
    testing::SimulatedShard shard(testing::TestEngine::kResident);
    const Bytes piece(100, 'x');
    const Operation append{.kind = kAppend, .key = "log", .argument = piece};
    shard.apply(append);

    shard.apply_command({.operations = std::vector(30'000, append)});

    Past past = shard.past();
    const auto changes = shard.wait(past.changes(Revision(2), 1, Previous::kInclude)).value();
    ASSERT_LT(changes.size(), 400U);
    EXPECT_EQ(decode_record(changes.back().stored_record).value().value.size(), 3'000'100U);
    EXPECT_EQ(decode_record(changes.back().stored_record).value().version_count, 30'001U);
    EXPECT_EQ(changes.back().previous, changes.at(changes.size() - 2).stored_record);
    EXPECT_EQ(shard.wait(past.scan({.as_of = Revision(1)})).value().rows.at(0).value, piece);
}

TEST(MergedWrites, EndTheWatchOfAMissingKeyThatIsCreatedAndDeleted) {
    CostShard shard;
    shard.put("other", "v");
    shard.run_one({.kind = kWatchMissing, .key = "w"});
    ASSERT_TRUE(shard.shard().ledger().missing_keys.is_missing_since("w", Revision(1)));
    Command command{.operations = start_of_merging()};
    command.operations.push_back({.kind = kPut, .key = "w"});
    command.operations.push_back({.kind = kDelete, .key = "w"});

    shard.run(command);

    EXPECT_FALSE(shard.shard().ledger().missing_keys.is_missing_since("w", Revision(1)));
}

TEST(MergedWrites, DoNotBeginWhenEachValueOfTheCommandGetsAnExpiry) {
    CostShard shard;
    const Bytes value(1U << 20U, 'x');
    Command command;
    for (const ByteView key : {"1", "2", "3", "4", "5", "6"}) {
        command.operations.push_back({.kind = kPut, .key = key, .argument = value});
        command.operations.push_back({.kind = kSetExpiry,
                                      .expiry_mode = ExpiryMode::kAt,
                                      .key = key,
                                      .expires_at_ms = 2 * shard.now_ms()});
    }

    shard.run(command);

    EXPECT_EQ(shard.last_changes().size(), command.operations.size());
}

TEST(CostLimit, RefusesCopiesAndDeletesOfTooMuchWithoutEffect) {
    CostShard shard;
    shard.run(padded_to("a", kCostLimit));
    shard.run(padded_to("b", kCostLimit));
    const Operation small{.kind = kPut, .key = "small"};

    for (const std::vector<Operation>& operations : std::vector<std::vector<Operation>>{
             {small, padded_to("c", kCostLimit)},
             {small, {.kind = kCopy, .key = "a", .argument = "c"}},
             {small, {.kind = kDeleteRange, .key = "a", .argument = "c"}},
             {{.kind = kDelete, .key = "a"}, {.kind = kDelete, .key = "b"}}}) {
        const Status refusal = shard.run_limited(operations).refusal;
        EXPECT_EQ(refusal.code(), Code::kTooLarge);
        EXPECT_EQ(refusal.effect(), Effect::kNone);
        EXPECT_THAT(refusal.message(), HasSubstr(std::to_string(kCostLimit)));
    }

    EXPECT_EQ(shard.revision(), Revision(2));
    EXPECT_TRUE(shard.run_limited({small, {.kind = kDeleteRange}}).refusal.ok());
}

TEST(CostLimit, CountsLessForStoredValuesThatDoNotEnterTheHistory) {
    for (const auto& [kind, history_ms] : {std::pair(kGet, 600'000U), {kDelete, 0U}, {kPut, 0U}}) {
        CostShard shard(4, history_ms);
        // The reply to a read takes its own part of the limit.
        shard.run(padded_to("a", 3 * kCostLimit / (kind == kGet ? 2 : 1)));

        EXPECT_TRUE(shard.run_limited({{.kind = kind, .key = "a"}, {.kind = kPut, .key = "b"}})
                        .refusal.ok());
    }
}

TEST(CostLimit, AllowsAChainOfRenamesUntilItCopiesTooMuch) {
    CostShard shard;
    shard.run(padded_to("0", kCostLimit / 4));
    std::deque<Bytes> keys{"0"};
    std::vector<Operation> chain;
    while (chain.size() < 5000) {
        chain.push_back({.kind = kMove,
                         .key = keys.back(),
                         .argument = keys.emplace_back(std::to_string(keys.size()))});
    }

    EXPECT_THAT(shard.run_limited(chain).refusal.message(), HasSubstr("copies more than"));
    chain.resize(50);
    shard.run_limited(chain);
    EXPECT_TRUE(shard.find("50").has_value());
}

TEST(CostLimit, ACommandReadsALargeColdValueOnceHoweverOftenItUsesIt) {
    CostShard shard;
    shard.run(padded_to("a", 50'000));
    shard.run(padded_to("b", 50'000));
    shard.engine().set_resident(/*resident=*/false);
    std::vector<Operation> reads;
    while (reads.size() < 100) {
        reads.push_back({.kind = kGet, .key = reads.size() % 2 == 0 ? "a" : "b"});
    }

    const testing::Outcome outcome = shard.run(Command{.operations = reads});

    EXPECT_EQ(outcome.operations.size(), 100U);
    EXPECT_EQ(shard.engine().statistics().blocking_read_count, 2U);
    const Command changing{.operations = {reads[0], padded_to("a", 60'000), reads[0]}};
    EXPECT_EQ(shard.run(changing).operations.back().value.size(), 60'000U);
}

TEST(CostLimit, CountsRepeatedReadsOfMoreValuesThanACommandKeeps) {
    CostShard shard(4, /*history_ms=*/0);
    constexpr std::array<ByteView, 3> kKeys{"a", "b", "c"};
    for (const ByteView key : kKeys) {
        shard.run(padded_to(key, 12 << 20));
    }
    const auto refusal_of = [&](std::size_t key_count) {
        Command reads;
        while (reads.operations.size() < 100) {
            reads.operations.push_back(
                {.kind = kGet, .key = kKeys.at(reads.operations.size() % key_count)});
        }
        Bytes entry;
        put_cost_limit(entry, 256U << 20U);
        encode_command(reads, entry);
        // Not an Outcome, which would copy each value.
        struct Refusal final : ApplySink {
            virtual ~Refusal() = default;
            void on_operation(std::size_t /*at*/, const OperationResult& /*result*/) override {}
            void on_command(const CommandResult& /*result*/) override {}
            void on_refused(const Status& why) override { refusal = why; }
            Status refusal;
        } sink;
        EXPECT_TRUE(shard.shard().apply(shard.shard().applied_index().next(), entry, &sink).ok());
        return sink.refusal;
    };

    EXPECT_TRUE(refusal_of(2).ok());
    EXPECT_THAT(refusal_of(3).message(), HasSubstr("copies more than"));
}

TEST(CostLimit, CountsIndexEntries) {
    CostShard shard;
    shard.add_index();
    Bytes document = "{\"n\":[0";
    std::deque<Bytes> keys;
    for (int i = 1; i < 250; ++i) {
        document += "," + std::to_string(i);
    }
    document += "]}";
    std::vector<Operation> writes;
    while (writes.size() < 200) {
        writes.push_back({.kind = kPut,
                          .key = keys.emplace_back("a" + std::to_string(writes.size())),
                          .argument = document});
    }

    EXPECT_EQ(shard.run_limited(writes).refusal.code(), Code::kTooLarge);
}

TEST(CostLimit, LeavesLargeKeysOfARevokedLeaseToTheNextCommand) {
    CostShard shard;
    const Bytes value(kCostLimit, 'x');
    shard.run_one({.kind = kGrantLease, .delta = 10'000, .lease = 2});
    std::vector<Operation> revoke{{.kind = kRevokeLease, .lease = 2}};
    for (const ByteView key : {"a", "b"}) {
        shard.run_one({.kind = kPut, .key = key, .argument = value, .lease = 2});
        revoke.push_back({.kind = kDeleteLeased, .key = key, .lease = 2});
    }

    shard.run_limited(revoke);
    EXPECT_EQ(shard.state().key_count, 1U);
    shard.run_limited(revoke);
    EXPECT_EQ(shard.state().key_count, 0U);
}

TEST(CostLimit, NeedsLevel4) {
    CostShard shard(3);
    EXPECT_EQ(shard.run_limited({{.kind = kPut, .key = "a"}}).refusal.code(), Code::kUnimplemented);
}

TEST(CostLimit, ALeaderStopsPredictingLargeResultsUntilAnEntryIsApplied) {
    CostShard shard;
    PendingTable pending(shard.shard());
    Record record;

    for (const ByteView key : {"a", "b", "c", "d"}) {
        ASSERT_TRUE(pending.note(padded_to(key, kCostLimit), shard.now_ms()));
    }
    EXPECT_EQ(pending.find("d", record), PendingTable::Answer::kUnknown);

    pending.on_placed(Index(2));
    pending.on_applied(Index(2));
    ASSERT_TRUE(pending.note(padded_to("e", 1), shard.now_ms()));
    EXPECT_EQ(pending.find("e", record), PendingTable::Answer::kFound);
}

// Repeats a short random pattern. Its keys are fixed, or advance with each repetition.
Command costly_command(Random& random, const std::vector<Bytes>& keys) {
    static constexpr OperationKind kKinds[] = {
        kGet, kPut, kDelete, kDeleteRange, kAppend, kSetRange, kSetExpiry, kMove, kCopy};
    const std::uint64_t pattern_seed = random.next();
    Command command;
    for (std::size_t step = 0; step + 1 < keys.size(); ++step) {
        Random pattern(pattern_seed);
        const auto key = [&]() -> ByteView {
            const std::size_t first = pattern.chance(1, 3) ? step : 0;
            return keys[first + pattern.below(2)];
        };
        for (std::uint64_t left = pattern.between(1, 4); left > 0; --left) {
            const OperationKind kind = kKinds[pattern.below(std::size(kKinds))];
            command.operations.push_back(
                {.kind = kind,
                 .expiry_mode = kind == kSetExpiry ? ExpiryMode::kAt : ExpiryMode::kKeep,
                 .wants_previous = pattern.chance(1, 5),
                 .key = key(),
                 .argument = key(),
                 .delta = kind == kSetRange ? kCostLimit / 16 : 0,
                 .expires_at_ms = 1'000'000 + step});
        }
    }
    return command;
}

// The history gets every value that is stored, and stays in memory until the command ends.
TEST(CostLimit, BoundsTheHistoryOfRandomRepetitiveCommands) {
    std::vector<Bytes> keys;
    while (keys.size() < 200) {
        keys.push_back(std::to_string(1000 + keys.size()));
    }
    std::size_t merged_count = 0;
    const std::uint64_t seed = collection::testing::first_seed();
    SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed));
    Random random(seed);
    for (int round = 0; round < 100; ++round) {
        testing::SimulatedShard shard(round % 2 == 0 ? testing::TestEngine::kResident
                                                     : testing::TestEngine::kEvicting);
        shard.apply(padded_to(keys[0], kCostLimit / 16));

        ASSERT_TRUE(shard.start(with_cost_limit(costly_command(random, keys)), nullptr).ok());

        // A change also holds the record that it replaces.
        const std::uint64_t bytes = shard.engine().statistics().history_bytes;
        ASSERT_LT(bytes, 2 * (internal::kOverwrittenBytesMax + kCostLimit)) << "round " << round;
        merged_count += bytes > internal::kOverwrittenBytesMax ? 1U : 0U;
    }
    EXPECT_GT(merged_count, 0U);
}

}  // namespace
}  // namespace kvstore::mvcc
