// Bundles: their format, what they take, and how a shard pauses in them.
#include "mvcc/bundle.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <numeric>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "mvcc/testing/bundles.h"
#include "mvcc/testing/shard_fixture.h"
#include "mvcc/testing/simulated_shard.h"

namespace kvstore::mvcc {
namespace {

using testing::bundle_of;
using testing::bytes_of;
using testing::OutcomeLog;
using testing::run_now;
using testing::ShardFixture;

constexpr Version kBundledStamp(2'000'000, 0);

Bytes bundled_key(std::size_t number) {
    return "k" + std::to_string(number);
}

// Command `n` gives bundled_key(n) a value of 100 bytes. Every fifth is more than an operation.
std::vector<Bytes> numbered_puts(std::size_t count) {
    const Bytes value(100, 'v');
    std::vector<Bytes> commands;
    for (std::size_t number = 0; number < count; ++number) {
        const Bytes key = bundled_key(number);
        Command command{
            .stamp = kBundledStamp,
            .operations = {{.kind = OperationKind::kPut, .key = key, .argument = value}}};
        if (number % 5 == 4) {
            command.conditions.push_back(
                {.key = "other", .condition = {.kind = ConditionKind::kAbsent}});
        }
        commands.push_back(bytes_of(command));
    }
    return commands;
}

std::vector<std::uint64_t> revisions_up_to(std::size_t last) {
    std::vector<std::uint64_t> revisions(last);
    std::iota(revisions.begin(), revisions.end(), std::uint64_t{1});
    return revisions;
}

class BundlingShard : public ShardFixture {
public:
    // With `slice_bytes` of 0, bundles never pause by themselves.
    explicit BundlingShard(std::size_t slice_bytes, Level level = kBundleLevel) {
        run_one({.kind = OperationKind::kRaiseLevel, .delta = level.value()});
        if (slice_bytes != 0) {
            shard().delete_in_slices({.bytes_max = slice_bytes});
        }
    }

    [[nodiscard]] Index next_index() { return shard().applied_index().next(); }

    // Applies the entry to its end or its first failure.
    Status apply_entry(ByteView entry, ApplySink* sink) {
        Status applied = shard().apply(next_index(), entry, sink);
        while (applied.ok() && shard().is_in_command()) {
            applied = run_now(shard().apply_slice());
        }
        return applied;
    }
};

// ---- the format ----

// Logs of released versions hold these bytes. Another layout needs another level.
TEST(BundleFormat, HasTheseBytes) {
    constexpr std::uint64_t kMs = 0x0102'0304'0506;
    // clang-format off
    constexpr auto kGolden = std::to_array<unsigned char>({
        0x83, 4, 0,                       // four commands
        0xff, 8, 7, 6, 5, 4, 3, 2, 1,     // a stamp
        2, 0x40, 0, 1, 'k', 1, 'v',       // a put
        3, 0, 0, 1, 'd',                  // a delete in the same millisecond
        0, 17,                            // an encoded command:
        1, 9, 0, 0, 0, 0, 0, 0, 0,        //   its level and stamp
        0, 1, 0, 1, 0, 0, 1, 'g',         //   one get
        0xff, 0, 0, 7, 5, 4, 3, 2, 1,     // the next millisecond
        5, 0, 1, 1, 'n', 3,               // an increment by -2
    });
    // clang-format on
    const Bytes golden(kGolden.begin(), kGolden.end());
    const Bytes get =
        bytes_of({.stamp = Version(9), .operations = {{.kind = OperationKind::kGet, .key = "g"}}});
    std::array<char, 512> room{};
    BundleWriter writer(room.data());

    writer.add(Version(kMs, 0x0708), {.kind = OperationKind::kPut, .key = "k", .argument = "v"});
    writer.add(Version(kMs, 0x0709), {.kind = OperationKind::kDelete, .key = "d"});
    writer.add(get);
    writer.add(Version(kMs + 1, 0), {.kind = OperationKind::kIncrement, .key = "n", .delta = -2});
    EXPECT_EQ(Bytes(writer.finish()), golden);

    BundleReader reader(golden);
    std::array<BundledCommand, 4> read;
    ASSERT_EQ(reader.left(), read.size());
    ASSERT_TRUE(reader.read(read));
    EXPECT_EQ(read[0].operation.argument, "v");
    EXPECT_EQ(read[1].operation.kind, OperationKind::kDelete);
    EXPECT_EQ(read[1].stamp, Version(kMs, 0x0708));
    EXPECT_EQ(read[2].encoded, get);
    EXPECT_EQ(read[3].operation.delta, -2);
    EXPECT_EQ(read[3].stamp, Version(kMs + 1, 0));
    EXPECT_EQ(command_count(get), 1U);
}

TEST(BundleFormat, NamesTheKeysThatItsFirstCommandsRead) {
    const Bytes bundle = bundle_of(numbered_puts(7));
    std::vector<Bytes> keys;

    collect_keys(BundleReader(bundle), 6, keys);

    EXPECT_EQ(keys, (std::vector<Bytes>{"k0", "k1", "k2", "k3", "other", "k4", "k5"}));
}

TEST(BundleFormat, TakesOnlyOperationsOnOneKeyThatWriteNoMoreThanTheyCarry) {
    const std::set<OperationKind> taken = {OperationKind::kGet,
                                           OperationKind::kPut,
                                           OperationKind::kDelete,
                                           OperationKind::kIncrement,
                                           OperationKind::kIncrementFloat,
                                           OperationKind::kWatchMissing,
                                           OperationKind::kLinkMerge,
                                           OperationKind::kCopyCursor,
                                           OperationKind::kCopyKey,
                                           OperationKind::kCopyPages};
    const Operation put{.kind = OperationKind::kPut};
    for (unsigned number = 0; number <= UINT8_MAX; ++number) {
        const Operation operation{.kind = static_cast<OperationKind>(number)};
        const bool expected = taken.contains(operation.kind);
        const Command in_first{.operations = {put, operation}};
        const Command in_second{.operations = {put}, .else_operations = {put, operation}};

        EXPECT_EQ(may_be_bundled(operation), expected) << number;
        EXPECT_EQ(may_be_bundled(in_first), expected) << number;
        EXPECT_EQ(may_be_bundled(in_second), expected) << number;
    }
    const Operation clock_note{.kind = OperationKind::kGet, .expiry_mode = ExpiryMode::kAt};
    EXPECT_FALSE(may_be_bundled(clock_note));
}

TEST(BundleFormat, TakesRequestIdsAndConditionsButNoStepsOrRanges) {
    Command command{.conditions = {{.key = "k", .condition = {.kind = ConditionKind::kValue}}},
                    .operations = {{.kind = OperationKind::kPut}}};
    for (auto step = Step::kNone; step <= Step::kForget;
         step = static_cast<Step>(static_cast<int>(step) + 1)) {
        command.control = Control{.step = step, .request = {.high = 0, .low = 1}};
        EXPECT_EQ(may_be_bundled(command), step == Step::kNone) << static_cast<int>(step);
    }

    command.control.reset();
    command.conditions.push_back({.key = "a", .condition = {.kind = ConditionKind::kRange}});
    EXPECT_FALSE(may_be_bundled(command));
}

// ---- levels and damage ----

TEST(BundleLevel, BelowTheThirdEachCommandIsRefused) {
    const Bytes bundle = bundle_of(numbered_puts(5));
    for (const Level level : {kFirstLevel, Level(2)}) {
        BundlingShard fixture(/*slice_bytes=*/1, level);
        const ShardState before = fixture.state();
        const Index first = fixture.next_index();
        OutcomeLog told;

        ASSERT_TRUE(fixture.shard().apply(first, bundle, &told).ok());
        ASSERT_TRUE(fixture.shard().begin_bundle(first.plus(1), bundle, &told).ok());
        ASSERT_TRUE(fixture.shard().apply(first.plus(2), bundle, /*sink=*/nullptr).ok());

        EXPECT_EQ(told.refusals, std::vector<Code>(10, Code::kUnimplemented));
        EXPECT_TRUE(told.revisions.empty());
        EXPECT_EQ(fixture.shard().applied_index(), first.plus(2));
        EXPECT_EQ(fixture.state().revision, before.revision);
        EXPECT_EQ(fixture.state().last_stamp, before.last_stamp);
    }
}

// The last outcome ends the bundle's proposal, which must still be there to learn of the failure.
void expect_malformed_bundle(ByteView bundle) {
    // No byte lies behind these, so the address sanitizer sees a read beyond the end.
    const std::vector<char> exact(bundle.begin(), bundle.end());
    for (const std::size_t slice_bytes : {0U, 1U}) {
        BundlingShard fixture(slice_bytes);
        const Index before = fixture.shard().applied_index();
        OutcomeLog told;

        const Status applied = fixture.apply_entry({exact.data(), exact.size()}, &told);

        EXPECT_EQ(applied.code(), Code::kCorruption);
        EXPECT_LT(told.outcomes.size(), std::max<std::size_t>(command_count(bundle), 1));
        EXPECT_EQ(fixture.shard().applied_index(), before);
        EXPECT_EQ(fixture.shard().finish_batch().code(), Code::kCorruption);
    }
}

// More commands than a shard reads together, and every kind of item.
TEST(MalformedBundle, IsCorruptionWhereverItIsTruncated) {
    const Bytes long_text(130, 'x');
    const Operation put{.kind = OperationKind::kPut, .key = "k", .argument = "v"};
    const Operation long_put{.kind = OperationKind::kPut, .key = long_text, .argument = long_text};
    const Operation rare{.kind = OperationKind::kIncrement,
                         .expiry_mode = ExpiryMode::kAt,
                         .key = "n",
                         .condition = {.kind = ConditionKind::kValueNot, .value = "v"},
                         .delta = 300,
                         .expires_at_ms = 3'000'000};
    std::vector<Bytes> commands(storage::kRunKeysMax,
                                bytes_of({.stamp = kBundledStamp, .operations = {put}}));
    commands.push_back(bytes_of({.stamp = kBundledStamp, .operations = {put, rare}}));
    commands.push_back(bytes_of({.stamp = Version(2'000'001, 0), .operations = {rare}}));
    commands.push_back(bytes_of({.stamp = Version(2'000'001, 0), .operations = {long_put}}));
    const Bytes bundle = bundle_of(commands);
    ASSERT_TRUE(BundlingShard(/*slice_bytes=*/0).apply_entry(bundle, /*sink=*/nullptr).ok());

    for (std::size_t size = kBundleHeadBytes; size < bundle.size() && !HasFailure(); ++size) {
        SCOPED_TRACE(size);
        expect_malformed_bundle(ByteView(bundle).substr(0, size));
    }
}

TEST(MalformedBundle, WithoutAWholeHeadIsRefusedAsACommandOfAnUnknownLevel) {
    const Bytes bundle = bundle_of(numbered_puts(1));
    BundlingShard fixture(/*slice_bytes=*/0);
    OutcomeLog told;

    for (std::size_t size = 1; size < kBundleHeadBytes; ++size) {
        EXPECT_TRUE(fixture.apply_entry(ByteView(bundle).substr(0, size), &told).ok());
    }

    EXPECT_EQ(told.refusals, std::vector<Code>(2, Code::kUnimplemented));
    EXPECT_EQ(fixture.revision(), Revision());
}

TEST(MalformedBundle, IsCorruptionWithAWrongCountOrBytesBehindItsLastCommand) {
    const Bytes stamp = '\xff' + Bytes(8, '\1');
    for (const std::size_t count : {1U, 5U, 16U, 17U}) {
        SCOPED_TRACE(count);
        const Bytes bundle = bundle_of(numbered_puts(count));
        const auto with_count = [](Bytes bytes, std::size_t claimed) {
            store_fixed(&bytes[1], static_cast<std::uint16_t>(claimed));
            return bytes;
        };

        expect_malformed_bundle(bundle + '\0');
        expect_malformed_bundle(bundle + stamp);
        expect_malformed_bundle(with_count(bundle, 0));
        expect_malformed_bundle(with_count(bundle.substr(0, kBundleHeadBytes), 0));
        expect_malformed_bundle(with_count(bundle, count - 1));
        expect_malformed_bundle(with_count(bundle, count + 1));
        expect_malformed_bundle(with_count(bundle, UINT16_MAX));
    }
}

TEST(MalformedBundle, IsCorruptionWithAnItemThatIsNoCommand) {
    const Bytes stamp = '\xff' + Bytes(8, '\1');
    const Bytes erase = {3, 0, 0, 1, 'k'};
    const Bytes head_and_first = Bytes{kBundleTag, 2, 0} + stamp + erase;
    ASSERT_TRUE(BundlingShard(0).apply_entry(head_and_first + erase, /*sink=*/nullptr).ok());

    expect_malformed_bundle(head_and_first + stamp + stamp + erase);
    expect_malformed_bundle(head_and_first + Bytes{99, 0, 0, 1, 'k'});    // an unknown kind
    expect_malformed_bundle(head_and_first + Bytes{3, 0, 0x10, 1, 'k'});  // an unknown flag
    expect_malformed_bundle(head_and_first + Bytes(2, '\0'));             // an empty command
    expect_malformed_bundle(head_and_first + Bytes{0, 2, 1, '?'});        // a truncated command
}

// ---- pauses ----

TEST(PausedBundle, ShowsItsCommandsSoFarAndKeepsTheAppliedStateBehind) {
    BundlingShard fixture(/*slice_bytes=*/500);
    Shard& shard = fixture.shard();
    const ShardState before = fixture.state();
    const Index index = fixture.next_index();
    Bytes bundle = bundle_of(numbered_puts(40));
    OutcomeLog told;

    ASSERT_TRUE(shard.apply(index, bundle, &told).ok());
    std::ranges::fill(bundle, '?');  // the entry lasts only for the call
    std::size_t done = 0;
    std::size_t pause_count = 0;
    for (; shard.is_in_command(); ++pause_count) {
        ASSERT_GT(told.outcomes.size(), done);
        done = told.outcomes.size();
        EXPECT_EQ(shard.applied_index().next(), index);
        EXPECT_EQ(shard.applied_state().revision, before.revision);
        EXPECT_EQ(shard.applied_state().whole_digest(), before.whole_digest());
        EXPECT_EQ(shard.state().revision, Revision(done));
        EXPECT_TRUE(fixture.value(bundled_key(done - 1)).has_value());
        EXPECT_FALSE(fixture.value(bundled_key(done)).has_value());
        ASSERT_TRUE(run_now(shard.apply_slice()).ok());
    }

    EXPECT_GE(pause_count, 7U);
    EXPECT_EQ(told.revisions, revisions_up_to(40));
    EXPECT_EQ(shard.applied_index(), index);
    EXPECT_EQ(shard.applied_state().revision, Revision(40));
    EXPECT_TRUE(fixture.verify().ok());
}

TEST(PausedBundle, DoesNotPauseBehindItsLastCommand) {
    BundlingShard fixture(/*slice_bytes=*/1);
    const Index index = fixture.next_index();

    ASSERT_TRUE(fixture.shard().apply(index, bundle_of(numbered_puts(1)), /*sink=*/nullptr).ok());

    EXPECT_FALSE(fixture.shard().is_in_command());
    EXPECT_EQ(fixture.shard().applied_index(), index);
}

// Takes views of the shard within each outcome.
class ViewingSink final : public ApplySink {
public:
    explicit ViewingSink(ShardFixture& fixture) : fixture_(fixture) {}

    void on_operation(std::size_t /*at*/, const OperationResult& /*result*/) override {}
    void on_command(const CommandResult& result) override {
        const Status verified = fixture_.verify();
        EXPECT_TRUE(verified.ok()) << verified.to_string();
        const Result<ScanPage> page = fixture_.scan({});
        ASSERT_TRUE(page.ok());
        EXPECT_EQ(page->count, result.revision.value());
        shown.push_back(page->revision.value());
    }

    std::vector<std::uint64_t> shown;

private:
    ShardFixture& fixture_;
};

TEST(PausedBundle, AViewWithinAnOutcomeShowsThatCommand) {
    for (const std::size_t slice_bytes : {0U, 1U, 500U}) {
        SCOPED_TRACE(slice_bytes);
        BundlingShard fixture(slice_bytes);
        const Index index = fixture.next_index();
        ViewingSink sink(fixture);

        ASSERT_TRUE(fixture.apply_entry(bundle_of(numbered_puts(20)), &sink).ok());
        ASSERT_TRUE(fixture.shard().finish_batch().ok());
        fixture.reopen();

        EXPECT_EQ(sink.shown, revisions_up_to(20));
        EXPECT_EQ(fixture.shard().applied_index(), index);
        EXPECT_EQ(fixture.revision(), Revision(20));
    }
}

TEST(PausedBundle, BeginsWithoutACommandAndFetchesWhatEachSliceReads) {
    for (const std::size_t slice_bytes : {0U, 1U, 500U}) {
        SCOPED_TRACE(slice_bytes);
        BundlingShard fixture(slice_bytes);
        Shard& shard = fixture.shard();
        fixture.engine().set_resident(/*resident=*/false);
        const Index index = fixture.next_index();
        OutcomeLog told;

        ASSERT_TRUE(shard.begin_bundle(index, bundle_of(numbered_puts(40)), &told).ok());
        EXPECT_TRUE(told.outcomes.empty());
        EXPECT_EQ(shard.applied_index().next(), index);
        while (shard.is_in_command()) {
            ASSERT_TRUE(run_now(shard.apply_slice()).ok());
        }

        EXPECT_EQ(told.revisions, revisions_up_to(40));
        EXPECT_EQ(shard.applied_index(), index);
        EXPECT_EQ(fixture.engine().statistics().blocking_read_count, 0U);
    }
}

// The records on the disk have more than the 16 MiB that one slice may fetch.
TEST(PausedBundle, TakesFewerCommandsWhenTheirRecordsAreTooLargeTogether) {
    constexpr std::size_t kCount = 12;
    testing::SimulatedShard replica(testing::TestEngine::kEvicting, /*history_ms=*/0);
    const Bytes large(2U << 20U, 'x');
    for (std::size_t number = 0; number < kCount; ++number) {
        replica.apply({.kind = OperationKind::kPut, .key = bundled_key(number), .argument = large});
    }
    replica.reopen();
    const Bytes bundle = bundle_of(numbered_puts(kCount));
    OutcomeLog told;

    ASSERT_TRUE(replica.start(bundle, &told, testing::SimulatedShard::Start::kBeginBundle).ok());
    ASSERT_TRUE(replica.wait(replica.shard().apply_slice()).ok());
    EXPECT_LT(told.outcomes.size(), kCount);
    replica.finish();

    EXPECT_EQ(told.revisions.size(), kCount);
    EXPECT_EQ(replica.shard().state().revision, Revision(2 * kCount));
    EXPECT_TRUE(Shard::verify(replica.shard().view().get()).ok());
}

TEST(PausedBundle, AFailureInTheMiddleCommitsNothing) {
    for (const std::size_t slice_bytes : {0U, 1U, 500U}) {
        SCOPED_TRACE(slice_bytes);
        BundlingShard fixture(slice_bytes);
        fixture.put(bundled_key(20), "value");
        fixture.engine().rows(storage::Table::kCurrent)[bundled_key(20)] = "no record";
        const testing::MapEngine::Tables before = fixture.engine().tables();
        const Index applied = fixture.shard().applied_index();
        const Bytes bundle = bundle_of(numbered_puts(40));
        OutcomeLog told;

        EXPECT_EQ(fixture.apply_entry(bundle, &told).code(), Code::kCorruption);

        EXPECT_EQ(fixture.shard().apply(applied.plus(2), bundle, &told).code(), Code::kCorruption);
        EXPECT_EQ(told.outcomes.size(), 20U);
        EXPECT_EQ(fixture.shard().finish_batch().code(), Code::kCorruption);
        EXPECT_EQ(run_now(fixture.shard().finish_batch_when_ready()).code(), Code::kCorruption);
        fixture.reopen();
        EXPECT_EQ(fixture.shard().applied_index(), applied);
        EXPECT_TRUE(fixture.engine().tables() == before);
    }
}

}  // namespace
}  // namespace kvstore::mvcc
