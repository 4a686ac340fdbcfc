// A delete of all records with history, and slices of the sweep that commands overtake.
#include <string>

#include <gtest/gtest.h>

#include "base/fields.h"
#include "mvcc/shard/child_state.h"
#include "mvcc/split/measure.h"
#include "mvcc/testing/shard_fixture.h"

namespace kvstore::mvcc {
namespace {

using storage::Table;

class ShardClearing : public ::testing::Test, public testing::ShardFixture {
protected:
    static constexpr std::size_t kKeyCount = 100;
    static constexpr Revision kFilled{kKeyCount};

    ShardClearing() {
        for (std::size_t i = 0; i < kKeyCount; ++i) {
            put(std::to_string(i), "old");
        }
    }
    void rise() { run_one({.kind = OperationKind::kRaiseLevel, .delta = 2}); }
    // Plans the whole sweep, changes key 7, and only then writes the plan.
    void overtake_sweep() {
        const auto slice = shard().begin_sweep(10 * kKeyCount);
        ASSERT_TRUE(Shard::plan_sweep(shard().view().get(), slice.get()).ok());
        put("7", "new");
        shard().end_sweep(slice);
        ASSERT_TRUE(shard().finish_batch().ok());
        EXPECT_FALSE(shard().has_sweep_due());
        EXPECT_TRUE(verify().ok());
    }
};

TEST_F(ShardClearing, TouchesNoRecordAndHidesAllOverARestart) {
    rise();

    EXPECT_EQ(erase_range({}, {}).result.number, kKeyCount);
    reopen();

    EXPECT_EQ(engine().rows(Table::kLog).size(), kKeyCount);
    for (const bool is_resident : {true, false}) {
        engine().set_resident(is_resident);
        EXPECT_EQ(value("7"), std::nullopt);
    }
    EXPECT_EQ(value_at("7", kFilled), "old");
    EXPECT_EQ(value_at("7", revision()), std::nullopt);
    EXPECT_EQ(*Shard::revision_before(shard().view().get(), now_ms() + 1), revision());
}

TEST_F(ShardClearing, LeavesNothingBehindOnceItsHistoryIsCompacted) {
    rise();
    erase_range({}, {});
    compact(revision());

    sweep();

    for (const Table table : {Table::kCurrent, Table::kLog, Table::kIndex}) {
        EXPECT_TRUE(engine().rows(table).empty());
    }
    EXPECT_EQ(engine().rows(Table::kMeta).size(), 2U) << "the state and the sweep's position";
}

TEST_F(ShardClearing, AReplicaThatHasNotSweptClosesForASplitAndItsChildrenWait) {
    run_one({.kind = OperationKind::kRaiseLevel, .delta = kSplitLevel.value()});
    erase_range({}, {});
    put("7", "new");
    const OperationResult announced =
        run_one({.kind = OperationKind::kAnnounceSplit, .key = "5"}).result;
    ASSERT_EQ(announced.code, Code::kOk);
    Measurer measurer;
    for (const Table table : {Table::kMeta, Table::kCurrent}) {
        for (const auto& [key, value] : engine().rows(table)) {
            ASSERT_TRUE(measurer.add({.table = table, .key = key, .value = value}).ok());
        }
    }
    const Bytes base = encode_fields(std::move(measurer).finish().base);

    run_one({.kind = OperationKind::kClose, .argument = base, .delta = announced.number});

    ASSERT_TRUE(state().is_superseded);
    EXPECT_EQ(shard().split_state()->upper.digest, state().digest);
    ChildState child("5", "");
    EXPECT_EQ(child.add_parent(shard()).code(), Code::kLocked);
    sweep();
    EXPECT_TRUE(child.add_parent(shard()).ok());
}

TEST_F(ShardClearing, ANoteOfTheClockTouchesNoRow) {
    rise();
    put("", "a sibling's");
    erase_range({}, {});

    run_one({.kind = OperationKind::kGet, .expiry_mode = ExpiryMode::kAt, .delta = 5});

    EXPECT_EQ(state().clock_ahead_ms, 5);
    EXPECT_EQ(engine().rows(Table::kCurrent).size(), kKeyCount + 1);
}

TEST_F(ShardClearing, IsNotUsedWhereAnOlderProgramMayReadTheShard) {
    erase_range({}, {});

    EXPECT_TRUE(engine().rows(Table::kCurrent).empty());
}

TEST_F(ShardClearing, SparesAKeyThatWasWrittenAfterThePlan) {
    rise();
    erase_range({}, {});

    overtake_sweep();

    EXPECT_EQ(value("7"), "new");
    EXPECT_EQ(value_at("7", kFilled), "old");
}

TEST_F(ShardClearing, ACompactionSparesABaseThatWasWrittenAfterThePlan) {
    compact(kFilled);

    overtake_sweep();

    EXPECT_EQ(value_at("7", kFilled), "old");
}

}  // namespace
}  // namespace kvstore::mvcc
