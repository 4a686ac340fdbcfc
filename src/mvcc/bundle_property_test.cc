// Random commands must do the same in bundles as in one log entry each, on every kind of engine.
#include <algorithm>
#include <cstdint>
#include <deque>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "mvcc/testing/bundles.h"
#include "mvcc/testing/simulated_shard.h"

namespace kvstore::mvcc {
namespace {

using testing::OutcomeLog;
using testing::SimulatedShard;
using testing::TestEngine;

// Mostly commands that may be bundled, over a few keys. The others take locks, grant leases and
// delete all keys.
class BundleWorkload {
public:
    explicit BundleWorkload(std::uint64_t seed) : random_(seed) {}

    Bytes next() {
        texts_.clear();
        now_ms_ += random_.chance(1, 4) ? random_.below(5) : 0;
        const std::uint64_t kind = random_.below(100);
        Command command;
        if (kind < 70) {
            command.operations.push_back(any_operation());
        } else if (kind < 97) {
            command = any_compound();
        } else {
            command = any_unbundled();
        }
        // A bundle keeps one counter for each millisecond. The time may go back.
        command.stamp = Version(now_ms_ - (random_.chance(1, 10) ? 2U : 0U), 0);
        return testing::bytes_of(command);
    }

private:
    ByteView any_key() {
        const std::uint64_t number = random_.below(16);
        if (number == 0) {
            return {};
        }
        return texts_.emplace_back(Bytes(number == 1 ? 130U : 1U, 'k') + std::to_string(number));
    }

    // Most sizes are alike, so that records are overwritten in place. Their lengths take from one
    // to three bytes.
    ByteView any_value() {
        const std::uint64_t kind = random_.below(200);
        if (kind < 50) {
            return texts_.emplace_back(kind < 10 ? Bytes() : std::to_string(kind % 3));
        }
        const std::size_t size =
            kind == 50 ? random_.between(16'382, 16'385) : random_.between(105, 130);
        return texts_.emplace_back(size, static_cast<char>('a' + (kind % 26)));
    }

    Condition any_condition() {
        return {.kind = static_cast<ConditionKind>(random_.below(10)),
                .revision = Revision(random_.below(random_.chance(1, 2) ? 3 : 200)),
                .value = any_value()};
    }

    Operation any_operation() {
        Operation operation{.kind = OperationKind::kPut, .key = any_key()};
        const std::uint64_t kind = random_.below(20);
        if (kind < 7) {
            operation.argument = any_value();
            return operation;
        }
        if (kind < 10) {
            operation.argument = any_value();
        } else if (kind < 13) {
            operation.argument = any_value();
            operation.lease = last_lease_;
            operation.delta = random_.chance(1, 2) ? kLeaseFailsAlone : 0;
        } else if (kind < 15) {
            operation.kind = OperationKind::kDelete;
        } else if (kind < 17) {
            operation.kind = OperationKind::kIncrement;
            operation.delta = static_cast<std::int64_t>(random_.below(9)) - 4;
        } else if (kind < 18) {
            operation.kind = OperationKind::kIncrementFloat;
            operation.argument = "0.5";
        } else {
            operation.kind = OperationKind::kGet;
            return operation;
        }
        operation.wants_previous = random_.chance(1, 3);
        operation.expiry_mode = static_cast<ExpiryMode>(random_.below(3));
        if (operation.expiry_mode == ExpiryMode::kAt) {
            operation.expires_at_ms = now_ms_ - 3 + random_.below(20);
        }
        if (random_.chance(1, 4)) {
            operation.condition = any_condition();
        }
        return operation;
    }

    Command any_compound() {
        Command command;
        if (random_.chance(1, 3)) {
            command.conditions.push_back({.key = any_key(), .condition = any_condition()});
            command.else_operations.push_back(any_operation());
        }
        for (std::uint64_t count = random_.below(4); count > 0; --count) {
            command.operations.push_back(any_operation());
        }
        if (random_.chance(1, 2)) {
            // Few ids, so that some are repeated, also with another fingerprint.
            const txn::RequestId id{.high = (now_ms_ / 16 * 16) << 16U, .low = random_.below(6)};
            command.control = Control{.request = id,
                                      .fingerprint = random_.below(4) / 3,
                                      .is_all_or_nothing = random_.chance(1, 3)};
        }
        return command;
    }

    Command any_unbundled() {
        const std::uint64_t kind = random_.below(10);
        if (kind == 0) {
            return {.operations = {{.kind = OperationKind::kDeleteRange}}};
        }
        if (kind < 5) {
            last_lease_ += 2;
            return {.operations = {
                        {.kind = OperationKind::kGrantLease, .delta = 30, .lease = last_lease_}}};
        }
        Control control{.step = Step::kPrepare,
                        .id = {.coordinator = 1, .number = 1 + (step_count_ / 2)},
                        .deciding = ShardId(9)};
        if (step_count_++ % 2 == 1) {
            control.step = random_.chance(2, 3) ? Step::kSettle : Step::kAbort;
            return {.control = control};
        }
        return {.operations = {{.kind = OperationKind::kPut, .key = any_key(), .argument = "txn"},
                               {.kind = OperationKind::kGet, .key = any_key()}},
                .control = control};
    }

    Random random_;
    std::deque<Bytes> texts_;  // that the command under construction views
    std::uint64_t now_ms_ = 1'000'000;
    std::uint64_t last_lease_ = 2;  // this first one is never granted
    std::uint64_t step_count_ = 0;
};

std::vector<Bytes> into_random_bundles(const std::vector<Bytes>& commands, Random& random) {
    const auto needs_own_entry = [](const Bytes& bytes) {
        Command command;
        return !decode_command(bytes, command).ok() || !may_be_bundled(command);
    };
    std::vector<Bytes> entries;
    for (auto first = commands.begin(); first != commands.end();) {
        const auto wanted = static_cast<std::ptrdiff_t>(1 + random.below(50));
        const auto last = first + std::min(wanted, commands.end() - first);
        const auto end = std::find_if(first, last, needs_own_entry);
        if (end == first) {
            entries.push_back(*first++);
        } else {
            entries.push_back(testing::bundle_of(std::span<const Bytes>(first, end)));
            first = end;
        }
    }
    return entries;
}

// What a shard has told and holds after a log.
struct LogResult {
    using Logged = std::tuple<Revision, Change::Kind, Change::Cause, Bytes, Bytes>;

    OutcomeLog told;
    ShardState state;
    std::vector<Logged> history;
    std::size_t slice_count = 0;
    std::size_t evicted_count = 0;  // of entries that met an engine which was not resident
};

void read_whole_history(SimulatedShard& replica, LogResult& result) {
    Past past = replica.past();
    for (Revision from(1); from <= result.state.revision;) {
        const auto changes = replica.wait(past.changes(from, 1U << 20U));
        ASSERT_TRUE(changes.ok() && !changes->empty()) << changes.status().to_string();
        for (const Change& change : *changes) {
            result.history.emplace_back(
                change.revision, change.kind, change.cause, change.key, change.stored_record);
        }
        from = changes->back().revision.next();
    }
}

// Commits at random places. Two of three seeds let bundles pause.
void apply_whole_log(TestEngine kind,
                     const std::vector<Bytes>& entries,
                     std::uint64_t seed,
                     LogResult& result) {
    Random random(seed);
    SimulatedShard replica(kind);
    Shard& shard = replica.shard();
    if (seed % 3 != 0) {
        shard.delete_in_slices({.bytes_max = 1 + random.below(3'000)});
    }
    for (const Bytes& entry : entries) {
        const auto how = is_bundle(entry) && random.chance(1, 5)
                             ? SimulatedShard::Start::kBeginBundle
                             : SimulatedShard::Start::kApply;
        result.evicted_count += replica.engine().is_resident() ? 0U : 1U;
        const Status started = replica.start(entry, &result.told, how);
        ASSERT_TRUE(started.ok()) << started.to_string();
        result.slice_count += replica.finish();
        if (random.below(30) < command_count(entry)) {
            replica.commit();
        }
    }
    while (shard.has_sweep_due()) {
        ASSERT_TRUE(shard.sweep_compacted(100).ok());
    }
    replica.commit();
    const Status verified = Shard::verify(shard.view().get());
    ASSERT_TRUE(verified.ok()) << verified.to_string();
    result.state = shard.state();
    read_whole_history(replica, result);
}

void expect_same_outcomes_and_state(const LogResult& found, const LogResult& expected) {
    ASSERT_EQ(found.told.outcomes.size(), expected.told.outcomes.size());
    for (std::size_t i = 0; i < found.told.outcomes.size(); ++i) {
        ASSERT_EQ(found.told.outcomes[i], expected.told.outcomes[i]) << "command " << i;
    }
    EXPECT_EQ(found.state.revision, expected.state.revision);
    EXPECT_EQ(found.state.last_stamp, expected.state.last_stamp);
    EXPECT_EQ(found.state.key_count, expected.state.key_count);
    EXPECT_EQ(found.state.expiring_key_count, expected.state.expiring_key_count);
    EXPECT_EQ(found.state.digest, expected.state.digest);
    EXPECT_EQ(found.state.ledger_digest, expected.state.ledger_digest);
}

class BundleProperty : public ::testing::TestWithParam<TestEngine> {};

// Outcomes and state are compared with a MapEngine, which never overwrites in place. History is
// compared with the same kind of engine, because tables and files differ in what they keep.
TEST_P(BundleProperty, CommandsDoTheSameInBundlesAsInOneEntryEach) {
    std::set<Code> refusals;
    std::size_t repeat_count = 0;
    std::size_t slice_count = 0;
    std::size_t evicted_count = 0;
    for (std::uint64_t seed = 1; seed <= 9 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        BundleWorkload workload(seed);
        std::vector<Bytes> commands(400);
        std::ranges::generate(commands, [&workload] { return workload.next(); });
        Random random(seed + 100);
        LogResult reference;
        LogResult single;
        LogResult bundled;

        apply_whole_log(TestEngine::kMap, commands, seed, reference);
        apply_whole_log(GetParam(), commands, seed, single);
        apply_whole_log(GetParam(), into_random_bundles(commands, random), seed, bundled);

        EXPECT_EQ(reference.told.outcomes.size(), commands.size());
        expect_same_outcomes_and_state(single, reference);
        expect_same_outcomes_and_state(bundled, reference);
        EXPECT_TRUE(!single.history.empty() && bundled.history == single.history);
        refusals.insert(bundled.told.refusals.begin(), bundled.told.refusals.end());
        repeat_count += bundled.told.repeat_count;
        slice_count += bundled.slice_count;
        evicted_count += bundled.evicted_count;
    }

    EXPECT_TRUE(refusals.contains(Code::kLocked) && refusals.contains(Code::kNoLease));
    EXPECT_GT(repeat_count, 0U);
    EXPECT_GT(slice_count, 0U);
    EXPECT_EQ(evicted_count > 0, GetParam() == TestEngine::kEvicting);
}

INSTANTIATE_TEST_SUITE_P(Engines,
                         BundleProperty,
                         ::testing::Values(TestEngine::kMap,
                                           TestEngine::kResident,
                                           TestEngine::kEvicting));

}  // namespace
}  // namespace kvstore::mvcc
