// Shard::find_all() against find(), on the real engine.
#include <array>
#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "mvcc/testing/bundles.h"
#include "mvcc/testing/simulated_shard.h"

namespace kvstore::mvcc {
namespace {

class ShardFindAll : public ::testing::Test {
protected:
    void put(ByteView key, ByteView value = "value") {
        replica_.apply({.kind = OperationKind::kPut, .key = key, .argument = value});
    }

    // Compares each answer with that of find() at a time when nothing has expired.
    // Returns: how many keys were answered.
    std::size_t answered(const std::vector<ByteView>& keys) {
        const std::size_t count = shard_.find_all(keys, records_);
        for (std::size_t i = 0; i < count; ++i) {
            Record record;
            const storage::Lookup found = shard_.find(keys[i], /*now_ms=*/0, &record);
            EXPECT_EQ(records_[i] ? storage::Lookup::kFound : storage::Lookup::kAbsent, found)
                << keys[i];
            EXPECT_EQ(as_stored(records_[i].value_or(Record())), as_stored(record)) << keys[i];
        }
        return count;
    }

    static Bytes as_stored(const Record& record) {
        return Bytes(RecordHead(record).bytes()) + Bytes(record.value);
    }

    testing::SimulatedShard replica_{testing::TestEngine::kResident};
    Shard& shard_ = replica_.shard();
    // Each call finds the answers of the one before it here.
    std::array<std::optional<Record>, storage::kRunKeysMax> records_;
};

TEST_F(ShardFindAll, AgreesWithFindAndAlsoShowsExpiredRecords) {
    put("plain");
    put("empty", "");
    put("deleted");
    replica_.apply({.kind = OperationKind::kDelete, .key = "deleted"});
    replica_.apply({.kind = OperationKind::kPut,
                    .expiry_mode = ExpiryMode::kAt,
                    .key = "expired",
                    .expires_at_ms = 2'000,
                    .lease = lease_of_wall_time(2'000)});
    replica_.apply_command({.stamp = Version(3'000, 0)});

    ASSERT_EQ(answered({"expired", "plain", "absent", "empty", "deleted", "plain"}), 6U);
    EXPECT_EQ(records_[0].value_or(Record()).expires_at_ms, 2'000U);

    EXPECT_EQ(answered({"plain", "absent", "expired", "deleted", "empty"}), 5U);
    EXPECT_EQ(answered(std::vector<ByteView>(storage::kRunKeysMax, "plain")), storage::kRunKeysMax);
    EXPECT_EQ(answered({}), 0U);
}

TEST_F(ShardFindAll, HidesClearedRecordsThatWaitForTheSweep) {
    put("cleared");
    put("written again");
    replica_.apply({.kind = OperationKind::kDeleteRange});
    put("written again");
    ByteView row;
    ASSERT_EQ(replica_.engine().find(storage::Table::kCurrent, "cleared", &row),
              storage::Lookup::kFound);

    ASSERT_EQ(answered({"cleared", "written again"}), 2U);

    EXPECT_FALSE(records_[0].has_value());
    EXPECT_TRUE(records_[1].has_value());
}

TEST_F(ShardFindAll, StopsAtAKeyThatIsLockedForWriting) {
    for (const ByteView key : {"free", "read", "written"}) {
        put(key);
    }
    Control control{
        .step = Step::kPrepare, .id = {.coordinator = 1, .number = 1}, .deciding = ShardId(9)};
    replica_.apply_command({.operations = {{.kind = OperationKind::kGet, .key = "read"},
                                           {.kind = OperationKind::kDelete, .key = "written"},
                                           {.kind = OperationKind::kPut, .key = "new"}},
                            .control = control});

    EXPECT_EQ(answered({"free", "read", "written", "free"}), 2U);
    EXPECT_EQ(answered({"absent", "new", "free"}), 1U);

    control.step = Step::kSettle;
    replica_.apply_command({.control = control});
    EXPECT_EQ(answered({"free", "read", "written", "new"}), 4U);
}

TEST_F(ShardFindAll, StopsAtAnUnreadableRecord) {
    put("sound");
    replica_.engine().put(storage::Table::kCurrent, "damaged", "no record");

    EXPECT_EQ(answered({"sound", "damaged", "sound"}), 1U);
}

TEST_F(ShardFindAll, ShowsNoKeyThatALongDeleteHasYetToReach) {
    for (const ByteView key : {"a", "b", "c", "d"}) {
        put(key);
    }
    shard_.delete_in_slices({.count_max = 1});
    const Bytes erase = testing::bytes_of(
        {.operations = {{.kind = OperationKind::kDeleteRange, .key = "a", .argument = "z"}}});
    ASSERT_TRUE(replica_.start(erase, /*sink=*/nullptr).ok());
    ASSERT_TRUE(shard_.is_in_command());

    EXPECT_EQ(answered({"d", "a"}), 0U);

    replica_.finish();
    EXPECT_EQ(answered({"d", "a"}), 2U);
}

}  // namespace
}  // namespace kvstore::mvcc
