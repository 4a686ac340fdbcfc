#include "storage/snapshot/snapshot.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/random.h"
#include "sim/world.h"
#include "storage/planted_bugs.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/snapshot_files.h"

namespace kvstore::storage {
namespace {

constexpr ShardId kShard(7);
constexpr const char* kDirectory = "shards/7";

using Rows = std::vector<std::tuple<Table, Bytes, Bytes>>;

// Gives rows of a list.
class ListSource final : public SnapshotSource {
public:
    ListSource(Rows rows, Index applied) : rows_(std::move(rows)), applied_(applied) {}

    [[nodiscard]] Index applied_index() const override { return applied_; }
    async::Task<Result<std::vector<Row>>> next(std::size_t bytes_max) override {
        if (at_ >= fail_at) {
            co_return Status(Code::kIoError, "the source failed");
        }
        std::vector<Row> rows;
        for (std::size_t bytes = 0; at_ < rows_.size() && bytes < bytes_max; ++at_) {
            const auto& [table, key, value] = rows_[at_];
            rows.push_back({.table = table, .key = key, .value = value});
            bytes += key.size() + value.size();
        }
        co_return rows;
    }

    std::size_t fail_at = std::numeric_limits<std::size_t>::max();

private:
    Rows rows_;
    Index applied_;
    std::size_t at_ = 0;
};

class ListVisitor final : public SnapshotVisitor {
public:
    Status on_row(Table table, ByteView key, ByteView value) override {
        if (rows.size() >= refuse_at) {
            return {Code::kInternal, "enough"};
        }
        rows.emplace_back(table, Bytes(key), Bytes(value));
        return {};
    }

    Rows rows;
    std::size_t refuse_at = std::numeric_limits<std::size_t>::max();
};

Rows make_rows(std::uint64_t seed, std::size_t count, std::size_t value_size_max) {
    Random random(seed);
    Rows rows;
    for (std::size_t i = 0; i < count; ++i) {
        Bytes value(random.below(value_size_max), '\0');
        for (char& byte : value) {
            byte = static_cast<char>(random.below(256));
        }
        rows.emplace_back(static_cast<Table>(i * kTableCount / count),
                          "key" + std::to_string(i),
                          std::move(value));
    }
    return rows;
}

class SnapshotTest : public ::testing::Test {
protected:
    Result<SnapshotInfo> write(const Rows& rows, Index applied, std::uint64_t rate = 0) {
        ListSource source(rows, applied);
        return world_.block_on(host_,
                               write_snapshot(&host_.env(), kDirectory, kShard, &source, rate));
    }
    Result<SnapshotInfo> read(const std::string& path, ListVisitor& visitor) {
        return world_.block_on(host_, read_snapshot(&host_.env(), path, kShard, &visitor));
    }
    Result<std::optional<std::string>> find() {
        return world_.block_on(host_, find_snapshot(&host_.env(), kDirectory));
    }
    std::vector<std::string> files() {
        std::vector<std::string> names;
        auto listed = world_.block_on(host_, host_.env().disk.list(kDirectory));
        for (const auto& entry : *listed) {
            if (entry.name != "newest") {
                names.push_back(entry.name);
            }
        }
        std::sort(names.begin(), names.end());
        return names;
    }
    // As if something else had written the file.
    void put_file(const std::string& path, const Bytes& content) {
        ASSERT_TRUE(
            world_.block_on(host_, env::write_file_atomically(&host_.env().disk, path, content))
                .ok());
    }
    Bytes file(const std::string& path) {
        return *world_.block_on(host_, env::read_file(&host_.env().disk, path, 1U << 30U));
    }
    void restart(sim::CrashKind kind) {
        world_.crash(host_, kind);
        world_.restart(host_);
    }

    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
};

TEST_F(SnapshotTest, ReadsBackWhatWasWrittenInOrder) {
    const Rows rows = make_rows(1, 3000, 400);

    const auto written = write(rows, Index(42));
    ASSERT_TRUE(written.ok()) << written.status().to_string();
    ListVisitor visitor;
    const auto found = read(written.value().path, visitor);

    ASSERT_TRUE(found.ok()) << found.status().to_string();
    EXPECT_EQ(visitor.rows, rows);
    EXPECT_EQ(found.value().applied, Index(42));
    EXPECT_EQ(found.value().row_count, 3000U);
    EXPECT_EQ(found.value().bytes, written.value().bytes);
    EXPECT_EQ(found.value().bytes, file(written.value().path).size());
}

TEST_F(SnapshotTest, OfNothingHoldsNoRows) {
    const auto written = write({}, Index(0));
    ASSERT_TRUE(written.ok());
    ListVisitor visitor;
    ASSERT_TRUE(read(written.value().path, visitor).ok());
    EXPECT_TRUE(visitor.rows.empty());
}

TEST_F(SnapshotTest, HoldsTheLargestRows) {
    const Rows rows = {{Table::kCurrent, Bytes(64U << 10U, 'k'), Bytes((16U << 20U) + 100, 'v')},
                       {Table::kCurrent, "small", ""}};
    const auto written = write(rows, Index(1));
    ASSERT_TRUE(written.ok());
    ListVisitor visitor;
    ASSERT_TRUE(read(written.value().path, visitor).ok());
    EXPECT_TRUE(visitor.rows == rows);
}

TEST_F(SnapshotTest, IsNamedByTwentyDigitsOfItsIndex) {
    const auto written = write({}, Index(42));
    ASSERT_TRUE(written.ok());
    EXPECT_EQ(written.value().path, "shards/7/snapshot-00000000000000000042");
    EXPECT_EQ(find_snapshot_index("snapshot-00000000000000000042"), Index(42));
    EXPECT_EQ(find_snapshot_index("snapshot-18446744073709551615"), Index(~0ULL));
    EXPECT_EQ(find_snapshot_index("snapshot-18446744073709551616"), std::nullopt);
    EXPECT_EQ(find_snapshot_index("snapshot-0000000000000000004x"), std::nullopt);
    EXPECT_EQ(find_snapshot_index("snapshot-00000000000000000042.new"), std::nullopt);
    EXPECT_EQ(find_snapshot_index("snapshot-42"), std::nullopt);
}

TEST_F(SnapshotTest, FindsTheNewestAndKeepsTheOneBeforeIt) {
    EXPECT_EQ(find().value(), std::nullopt);
    for (const std::uint64_t applied : {5U, 900U, 70U}) {
        ASSERT_TRUE(write({}, Index(applied)).ok());
    }
    EXPECT_EQ(find().value(), "shards/7/snapshot-00000000000000000900");
    EXPECT_EQ(files(),
              (std::vector<std::string>{"snapshot-00000000000000000070",
                                        "snapshot-00000000000000000900"}));
}

// The older one lacks what the log has let go since.
TEST_F(SnapshotTest, TheLossOfTheNewestIsNoticed) {
    for (const std::uint64_t applied : {5U, 70U}) {
        ASSERT_TRUE(write({}, Index(applied)).ok());
    }
    const auto remove = [this](const std::string& name) {
        const std::string path = "shards/7/" + name;
        ASSERT_TRUE(world_.block_on(host_, host_.env().disk.remove(path)).ok());
    };
    remove("snapshot-00000000000000000070");
    EXPECT_EQ(find().status().code(), Code::kCorruption);
    EXPECT_NE(find().status().message().find("shards/7/snapshot-00000000000000000070"),
              std::string_view::npos);
    remove("snapshot-00000000000000000005");
    EXPECT_EQ(find().status().code(), Code::kCorruption);
#ifdef KVSTORE_PLANTED_BUGS
    const ScopedPlantedBug bug(bugs::kSnapshotLossGoesUnnoticed);
    EXPECT_EQ(find().value(), std::nullopt);
#endif
}

// It only helps: released programs wrote none, and damage to it takes no snapshot away.
TEST_F(SnapshotTest, IsFoundWithoutANoteOfWhichIsTheNewest) {
    ASSERT_TRUE(write({}, Index(5)).ok());
    for (const std::size_t size : {0U, 3U, 12U, 100U}) {
        put_file("shards/7/newest", Bytes(size, 'x'));
        EXPECT_EQ(find().value(), "shards/7/snapshot-00000000000000000005") << size;
    }
    ASSERT_TRUE(world_.block_on(host_, host_.env().disk.remove("shards/7/newest")).ok());
    EXPECT_EQ(find().value(), "shards/7/snapshot-00000000000000000005");
}

TEST_F(SnapshotTest, FindRemovesUnfinishedOnes) {
    ASSERT_TRUE(write({}, Index(5)).ok());
    put_file("shards/7/snapshot-00000000000000000009.new", "half");
    EXPECT_EQ(find().value(), "shards/7/snapshot-00000000000000000005");
    EXPECT_EQ(files(), std::vector<std::string>{"snapshot-00000000000000000005"});
}

TEST_F(SnapshotTest, GoesNoFasterThanItMay) {
    const Rows rows = make_rows(2, 1000, 2000);
    const MonotonicTime begun = world_.now();
    const auto written = write(rows, Index(1), 100'000);
    ASSERT_TRUE(written.ok());
    const double seconds = std::chrono::duration<double>(world_.now() - begun).count();
    EXPECT_GT(seconds, static_cast<double>(written.value().bytes) / 100'000 * 0.9);
    EXPECT_LT(seconds, static_cast<double>(written.value().bytes) / 100'000 * 1.2);
}

TEST_F(SnapshotTest, RefusesAnotherShardsFile) {
    const auto written = write({}, Index(1));
    ListVisitor visitor;
    const auto found = world_.block_on(
        host_, read_snapshot(&host_.env(), written.value().path, ShardId(8), &visitor));
    EXPECT_EQ(found.status().code(), Code::kCorruption);
    EXPECT_NE(found.status().message().find("shard 7"), std::string_view::npos);
}

// Every bit of a small file, one at a time: no flip may change or drop a row unnoticed.
TEST_F(SnapshotTest, EveryFlippedBitIsFound) {
    const Rows rows = make_rows(3, 6, 20);
    const auto written = write(rows, Index(9));
    const Bytes whole = file(written.value().path);
    for (std::size_t i = 0; i < whole.size() * 8; ++i) {
        ASSERT_TRUE(host_.flip_bit(written.value().path, i / 8, i % 8).ok());
        ListVisitor visitor;
        const auto found = read(written.value().path, visitor);
        ASSERT_EQ(found.status().code(), Code::kCorruption) << "bit " << i;
        ASSERT_NE(found.status().message().find(written.value().path), std::string_view::npos);
        ASSERT_NE(found.status().message().find("verify-data"), std::string_view::npos);
        ASSERT_TRUE(host_.flip_bit(written.value().path, i / 8, i % 8).ok());
    }
    ListVisitor visitor;
    EXPECT_TRUE(read(written.value().path, visitor).ok());
}

TEST_F(SnapshotTest, AFlippedBitInOneOfManyBlocksShowsNoRowOfThatBlock) {
    const Rows rows = make_rows(4, 2000, 300);
    const auto written = write(rows, Index(9));
    Random random(5);
    for (int i = 0; i < 40; ++i) {
        const std::uint64_t bit = random.below(written.value().bytes * 8);
        ASSERT_TRUE(host_.flip_bit(written.value().path, bit / 8, bit % 8).ok());
        ListVisitor visitor;
        ASSERT_EQ(read(written.value().path, visitor).status().code(), Code::kCorruption);
        ASSERT_TRUE(std::equal(visitor.rows.begin(), visitor.rows.end(), rows.begin()));
        ASSERT_TRUE(host_.flip_bit(written.value().path, bit / 8, bit % 8).ok());
    }
}

TEST_F(SnapshotTest, AFileCutAnywhereIsFound) {
    const auto written = write(make_rows(3, 6, 20), Index(9));
    const Bytes whole = file(written.value().path);
    for (std::size_t size = 0; size < whole.size(); ++size) {
        put_file("cut", whole.substr(0, size));
        ListVisitor visitor;
        ASSERT_EQ(read("cut", visitor).status().code(), Code::kCorruption) << size;
    }
    put_file("cut", whole + "x");
    ListVisitor visitor;
    EXPECT_EQ(read("cut", visitor).status().code(), Code::kCorruption);
}

// Blocks are whole each, but one is missing, doubled, or from another snapshot.
TEST_F(SnapshotTest, BlocksOutOfPlaceAreFound) {
    const Rows rows = make_rows(6, 100, 4000);
    const Bytes one = file(write(rows, Index(1)).value().path);
    const Bytes two = file(write(rows, Index(2)).value().path);
    ASSERT_EQ(one.size(), two.size());
    const auto first = find_block_header(ByteView(one).substr(64), 64);
    ASSERT_TRUE(first.has_value());
    const std::size_t end = 64 + first->size();

    for (const Bytes& wrong : {one.substr(0, 64) + one.substr(end),
                               one.substr(0, end) + one.substr(64),
                               one.substr(0, end) + two.substr(end)}) {
        put_file("wrong", wrong);
        ListVisitor visitor;
        EXPECT_EQ(read("wrong", visitor).status().code(), Code::kCorruption);
    }
}

TEST_F(SnapshotTest, OfANewerVersionIsRefusedByName) {
    Bytes whole = file(write({}, Index(1)).value().path);
    whole[8] = 9;
    store_fixed(whole.data() + 60, crc32c(ByteView(whole).substr(0, 60)));
    put_file("newer", whole);
    ListVisitor visitor;
    const Status refused = read("newer", visitor).status();
    EXPECT_EQ(refused.code(), Code::kCorruption);
    EXPECT_NE(refused.message().find("version 9"), std::string_view::npos);
}

TEST_F(SnapshotTest, AFailingSourceLeavesOlderSnapshotsAndNoOther) {
    ASSERT_TRUE(write(make_rows(7, 10, 10), Index(1)).ok());
    ListSource source(make_rows(8, 1000, 1000), Index(2));
    source.fail_at = 500;
    const auto written =
        world_.block_on(host_, write_snapshot(&host_.env(), kDirectory, kShard, &source, 0));
    EXPECT_EQ(written.status().message(), "the source failed");
    EXPECT_EQ(files(), std::vector<std::string>{"snapshot-00000000000000000001"});
}

TEST_F(SnapshotTest, AVisitorEndsReadingWithItsError) {
    const auto written = write(make_rows(9, 10, 10), Index(1));
    ListVisitor visitor;
    visitor.refuse_at = 3;
    EXPECT_EQ(read(written.value().path, visitor).status().message(), "enough");
}

TEST_F(SnapshotTest, AFullDiskLeavesOlderSnapshots) {
    ASSERT_TRUE(write(make_rows(7, 10, 10), Index(1)).ok());
    host_.disk_faults().capacity = 200'000;
    const auto written = write(make_rows(8, 1000, 1000), Index(2));
    EXPECT_EQ(written.status().code(), Code::kDiskFull);
    EXPECT_EQ(files(), std::vector<std::string>{"snapshot-00000000000000000001"});
}

TEST_F(SnapshotTest, AFailedWriteOrSyncMakesNoSnapshot) {
    ASSERT_TRUE(write(make_rows(7, 10, 10), Index(1)).ok());
    for (const sim::DiskCall call :
         {sim::DiskCall::kWrite, sim::DiskCall::kSync, sim::DiskCall::kRename}) {
        host_.disk_faults().on(call).nth = 1;
        EXPECT_EQ(write(make_rows(8, 100, 100), Index(2)).status().code(), Code::kIoError);
        EXPECT_EQ(files(), std::vector<std::string>{"snapshot-00000000000000000001"});
    }
}

// Power is cut at each change of the disk while a second snapshot is written: what is found then is
// the first or the second, whole.
bool survives_power_cuts() {
    const Rows old_rows = make_rows(1, 50, 100);
    const Rows new_rows = make_rows(2, 300, 1000);
    for (std::uint64_t cut = 1;; ++cut) {
        sim::World world(cut);
        sim::Host& host = world.add_host("n1");
        ListSource first(old_rows, Index(1));
        auto begun =
            world.block_on(host, write_snapshot(&host.env(), kDirectory, kShard, &first, 0));
        auto sync = world.block_on(host, host.env().disk.sync_directory("shards"));
        auto sync_root = world.block_on(host, host.env().disk.sync_directory(""));
        if (!begun.ok() || !sync.ok() || !sync_root.ok()) {
            return false;
        }
        host.crash_at_change(cut);
        ListSource second(new_rows, Index(2));
        const auto written =
            world.try_block_on(host, write_snapshot(&host.env(), kDirectory, kShard, &second, 0));
        host.crash_at_change(0);
        if (host.is_up()) {
            world.crash(host);
        }
        world.restart(host);
        auto found = world.block_on(host, find_snapshot(&host.env(), kDirectory));
        if (!found.ok() || !found->has_value()) {
            return false;
        }
        ListVisitor visitor;
        const auto read =
            world.block_on(host, read_snapshot(&host.env(), **found, kShard, &visitor));
        const bool is_new = read.ok() && read.value().applied == Index(2);
        if (!read.ok() || visitor.rows != (is_new ? new_rows : old_rows) ||
            (written.has_value() && !is_new)) {
            return false;
        }
        if (written.has_value()) {
            return cut > 5;
        }
    }
}

TEST(SnapshotCrash, APowerCutAnywhereLeavesAWholeSnapshot) {
    EXPECT_TRUE(survives_power_cuts());
}

#ifdef KVSTORE_PLANTED_BUGS
TEST(SnapshotCrash, RenamingBeforeTheSyncWouldBeFound) {
    const ScopedPlantedBug bug(bugs::kSnapshotRenameBeforeSync);
    EXPECT_FALSE(survives_power_cuts());
}

TEST_F(SnapshotTest, NotCheckingBlocksWouldBeFound) {
    const ScopedPlantedBug bug(bugs::kSnapshotSkipBlockCheck);
    const auto written = write(make_rows(3, 6, 20), Index(9));
    ASSERT_TRUE(host_.flip_bit(written.value().path, 64 + 24 + 6, 1).ok());
    ListVisitor visitor;
    const auto found = read(written.value().path, visitor);
    // The digest at the end still finds it, but rows were shown that are wrong.
    EXPECT_EQ(found.status().code(), Code::kCorruption);
    EXPECT_FALSE(visitor.rows.empty());
}
#endif

}  // namespace
}  // namespace kvstore::storage
