// Folders of the kind `memory` hold snapshots up to level 1, and sorted files from level 2 on.
#include <filesystem>

#include <gtest/gtest.h>

#include "storage/tiered/testing/engine_fixture.h"

namespace kvstore::storage::tiered {
namespace {

class EngineConversion : public EngineFixture {
protected:
    static EngineOptions at(Level level) {
        EngineOptions options = small_options();
        options.evicts = false;
        options.level = level;
        return options;
    }

    void write_and_persist(ByteView value, std::uint64_t applied) {
        engine().put(Table::kCurrent, "key", value);
        engine().put(Table::kLog, std::to_string(applied), Bytes(300'000, 'l'));
        engine().put(Table::kMeta, "fact", value);
        commit(applied);
        persist();
    }

    void copy_from(const std::filesystem::path& from) {
        std::filesystem::copy(from, directory(), std::filesystem::copy_options::skip_existing);
    }

    std::filesystem::path spare_ = root_ / "spare";
};

TEST_F(EngineConversion, AnOlderProgramFindsOnlySnapshotsBelowLevelTwo) {
    open(at(kFirstLevel));
    write_and_persist("1", 1);
    reopen(at(kFirstLevel));
    write_and_persist("2", 2);

    EXPECT_EQ(files("snapshot-").size(), 2U);
    EXPECT_TRUE(files("CURRENT").empty());
}

TEST_F(EngineConversion, AStartAtLevelTwoReplacesTheSnapshots) {
    open(at(kFirstLevel));
    write_and_persist("1", 1);
    write_and_persist("2", 2);
    const Rows rows = rows_by_view();

    reopen(at(kSortedFilesLevel));

    EXPECT_TRUE(files("snapshot-").empty());
    EXPECT_EQ(rows_by_view(), rows);
    reopen(at(kFirstLevel));  // as verify-data opens it
    EXPECT_EQ(engine().durable_index(), Index(2));
    EXPECT_EQ(rows_by_view(), rows);
}

TEST_F(EngineConversion, SnapshotsThatACrashLeftBesideNewerFilesAreNotBelieved) {
    open(at(kFirstLevel));
    write_and_persist("1", 1);
    std::filesystem::copy(directory(), spare_);
    reopen(at(kSortedFilesLevel));
    write_and_persist("2", 2);
    close();
    copy_from(spare_);

    open(at(kSortedFilesLevel));

    EXPECT_EQ(find(Table::kCurrent, "key"), "2");
    EXPECT_TRUE(files("snapshot-").empty());
}

// A conversion that was told as failed took effect, and snapshots went on.
TEST_F(EngineConversion, FilesBesideNewerSnapshotsAreNotBelieved) {
    open(at(kSortedFilesLevel));
    engine().put(Table::kCurrent, "erased later", "1");
    write_and_persist("1", 1);
    close();
    std::filesystem::rename(directory(), spare_);
    open(at(kFirstLevel));
    write_and_persist("2", 2);
    const Rows rows = rows_by_view();
    close();
    copy_from(spare_);

    open(at(kSortedFilesLevel));
    reopen(at(kSortedFilesLevel));

    EXPECT_EQ(rows_by_view(), rows);
}

TEST_F(EngineConversion, AFolderThatLostEveryFileIsNoNewOne) {
    EngineOptions options = at(kSortedFilesLevel);
    options.must_hold_data = true;

    EXPECT_EQ(try_open(options).code(), Code::kCorruption);
}

}  // namespace
}  // namespace kvstore::storage::tiered
