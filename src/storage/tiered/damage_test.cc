// A flipped bit is told, or has no effect: it is never served, and never looks like absence.
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/coding.h"
#include "base/random.h"
#include "storage/tiered/testing/engine_fixture.h"

namespace kvstore::storage::tiered {
namespace {

constexpr std::uint64_t kKeys = 4500;

Bytes key_of(std::uint64_t number) {
    Bytes key = std::to_string(number);
    return Bytes(8 - key.size(), '0') + key;
}

// Not compressible, so that the table spans several files.
Bytes value_of(std::uint64_t number) {
    Random random(number);
    Bytes value;
    while (value.size() < 200) {
        value.push_back(static_cast<char>(random.below(256)));
    }
    return value;
}

class EngineDamage : public EngineFixture {
protected:
    // A table of several files in the last level, closed.
    void make_table() {
        open();
        for (std::uint64_t number = 0; number < kKeys; ++number) {
            engine().put(Table::kCurrent, key_of(number), value_of(number));
            if (number % 100 == 99) {
                commit(number / 100 + 1);
            }
        }
        persist();
        ASSERT_TRUE(run(engine().compact()).ok());
        close();
        std::filesystem::copy(directory(), spare_);
        tables_ = files(".sst");
        ASSERT_GE(tables_.size(), 3U);
    }

    // Each has its own record in the manifest.
    void make_two_tables() {
        open();
        for (std::uint64_t applied = 1; applied <= 2; ++applied) {
            engine().put(Table::kCurrent, key_of(applied), "value");
            commit(applied);
            persist();
        }
        close();
        std::filesystem::copy(directory(), spare_);
    }

    void restore() {
        std::filesystem::remove_all(directory());
        std::filesystem::copy(spare_, directory());
    }

    // The table as make_table() left it, but for one bit.
    void damage(const std::filesystem::path& file, std::uint64_t offset, unsigned bit) {
        restore();
        flip(file, offset, bit);
    }

    enum class Told : std::uint8_t { kNo, kYes };

    // Opens the engine where the damage lets it. One of the first two files has the state record.
    bool open_damaged() {
        EngineOptions options = small_options();
        options.cuts.opening_bytes = 0;
        options.memory = make_shared_memory(1024);  // so that reads go to the files
        const Status opened = try_open(options);
        if (!opened.ok()) {
            EXPECT_EQ(opened.code(), Code::kCorruption) << opened.to_string();
        }
        return opened.ok();
    }

    // Reads every row, and fails the test for a wrong or a missing one.
    Told scan_all() {
        const std::unique_ptr<View> view = engine().view();
        const std::unique_ptr<Cursor> cursor = view->cursor(Table::kCurrent);
        std::uint64_t number = 0;
        for (cursor->seek({}); cursor->valid(); cursor->next(), ++number) {
            EXPECT_EQ(cursor->key(), key_of(number));
            EXPECT_EQ(cursor->value(), value_of(number));
            if (HasFailure()) {
                return Told::kNo;
            }
        }
        if (!cursor->status().ok()) {
            EXPECT_EQ(cursor->status().code(), Code::kCorruption) << cursor->status().to_string();
            EXPECT_NE(cursor->status().message().find(directory().string()), std::string::npos);
            return Told::kYes;
        }
        EXPECT_EQ(number, kKeys);
        return Told::kNo;
    }

    std::filesystem::path spare_ = root_ / "spare";
    std::vector<std::filesystem::path> tables_;
};

TEST_F(EngineDamage, AFlippedBitInATableIsToldOrHarmless) {
    make_table();
    Random random(9);
    int told = 0;

    for (int round = 0; round < 40 && !HasFailure(); ++round) {
        const auto& file = tables_[random.below(tables_.size())];
        const std::uint64_t offset =
            random.below(std::filesystem::file_size(spare_ / file.filename()));
        SCOPED_TRACE(file.string() + " offset " + std::to_string(offset));
        damage(file, offset, static_cast<unsigned>(random.below(8)));
        if (open_damaged()) {
            told += scan_all() == Told::kYes ? 1 : 0;
            close();
        } else {
            ++told;
        }
    }

    EXPECT_GT(told, 30);
}

// A known weakness of RocksDB 7.8: an error in the first block of a file that is not the first of
// its level is lost, and a scan ends there without a word (facebook/rocksdb#11782). Ignoring range
// deletions keeps clear of it: without that setting this test fails.
TEST_F(EngineDamage, AFlippedBitInTheFirstBlockOfAFileIsTold) {
    make_table();

    for (const auto& file : tables_) {
        damage(file, 10, 3);
        if (open_damaged()) {
            EXPECT_EQ(scan_all(), Told::kYes) << file;
            close();
        }
    }
}

TEST_F(EngineDamage, AFlippedBitInTheFirstBlockIsToldWhenScanningBackwards) {
    make_table();

    for (const auto& file : tables_) {
        damage(file, 10, 3);
        if (!open_damaged()) {
            continue;
        }
        {
            const std::unique_ptr<View> view = engine().view();
            const std::unique_ptr<Cursor> cursor = view->cursor(Table::kCurrent);
            std::uint64_t number = kKeys;
            for (cursor->seek_to_last(); cursor->valid(); cursor->previous()) {
                ASSERT_EQ(cursor->key(), key_of(--number));
            }
            EXPECT_EQ(cursor->status().code(), Code::kCorruption);
        }
        close();
    }
}

TEST_F(EngineDamage, ACompactionOverADamagedBlockLosesNothing) {
    make_table();
    damage(tables_[2], 10, 3);
    if (open_damaged()) {
        const Status compacted = run(engine().compact());
        EXPECT_EQ(compacted.code(), Code::kCorruption) << compacted.to_string();
        close();
    }

    ASSERT_TRUE(std::filesystem::exists(tables_[2]));
    flip(tables_[2], 10, 3);
    open();

    EXPECT_EQ(scan_all(), Told::kNo);
}

TEST_F(EngineDamage, AfterACorruptReadEveryCallSaysSo) {
    make_table();
    damage(tables_[2], 10, 3);
    ASSERT_TRUE(open_damaged());
    ASSERT_EQ(scan_all(), Told::kYes);

    ByteView value;
    EXPECT_EQ(engine().find(Table::kCurrent, "any", &value), Lookup::kMustWait);
    EXPECT_EQ(run(engine().load(Table::kCurrent, "any")).status().code(), Code::kCorruption);
    EXPECT_EQ(engine().find_blocking(Table::kCurrent, "any", &value).status().code(),
              Code::kCorruption);
    EXPECT_EQ(engine().view()->find(Table::kCurrent, "any", &value).status().code(),
              Code::kCorruption);
    EXPECT_EQ(run(engine().prefetch({"any"}, SIZE_MAX)).code(), Code::kCorruption);
    EXPECT_EQ(run(engine().snapshot_source()->next(100)).status().code(), Code::kCorruption);
    engine().put(Table::kCurrent, "any", "1");
    EXPECT_EQ(engine().commit(Index(1000)).code(), Code::kCorruption);
    EXPECT_EQ(run(engine().commit_when_ready(Index(1000))).code(), Code::kCorruption);
    EXPECT_EQ(run(engine().persist()).code(), Code::kCorruption);
    EXPECT_EQ(run(engine().compact()).code(), Code::kCorruption);
    EXPECT_EQ(run(engine().verify()).code(), Code::kCorruption);
}

TEST_F(EngineDamage, AStartThatMeetsDamageStillServesTheOtherRows) {
    make_table();
    damage(tables_[2], 10, 3);
    EngineOptions options = small_options();
    options.cuts.opening_bytes = 64U << 20U;

    open(options);

    EXPECT_FALSE(engine().is_resident());
    EXPECT_EQ(find(Table::kCurrent, key_of(kKeys - 1)), value_of(kKeys - 1));
    EXPECT_EQ(scan_all(), Told::kYes);
    close();
    options.evicts = false;
    EXPECT_EQ(try_open(options).code(), Code::kCorruption);
}

TEST_F(EngineDamage, VerifyFindsAFlippedBitAnywhereInATable) {
    make_table();
    open();
    EXPECT_TRUE(run(engine().verify()).ok());
    close();
    Random random(10);

    for (int round = 0; round < 20 && !HasFailure(); ++round) {
        const auto& file = tables_[random.below(tables_.size())];
        const std::uint64_t offset =
            random.below(std::filesystem::file_size(spare_ / file.filename()));
        SCOPED_TRACE(file.string() + " offset " + std::to_string(offset));
        damage(file, offset, 5);
        if (open_damaged()) {
            const Status verified = run(engine().verify());
            EXPECT_EQ(verified.code(), Code::kCorruption) << verified.to_string();
            close();
        }
    }
}

TEST_F(EngineDamage, AMissingTableIsToldAtOpen) {
    make_table();
    std::filesystem::remove(tables_[2]);

    const Status opened = try_open(small_options());

    EXPECT_EQ(opened.code(), Code::kCorruption) << opened.to_string();
    EXPECT_NE(opened.message().find(directory().string()), std::string::npos);
}

TEST_F(EngineDamage, ATableCutShortIsToldAtOpen) {
    make_table();
    std::filesystem::resize_file(tables_[2], std::filesystem::file_size(tables_[1]) - 1);

    const Status opened = try_open(small_options());

    EXPECT_EQ(opened.code(), Code::kCorruption) << opened.to_string();
}

// RocksDB takes some damaged headers for the manifest's end, opens an older state, and removes the
// tables of the newer one.
TEST_F(EngineDamage, ADamagedHeaderInTheManifestIsToldAndCostsNoTable) {
    make_two_tables();
    const auto manifest = files("MANIFEST").back();
    std::ifstream whole(spare_ / manifest.filename(), std::ios::binary);
    const Bytes bytes(std::istreambuf_iterator<char>(whole), {});

    // Checksum (4 bytes), length (2), type (1), payload.
    for (std::size_t at = 0; at < bytes.size() && !HasFailure();
         at += 7U + load_fixed<std::uint16_t>(bytes.data() + at + 4)) {
        for (unsigned bit = 4 * 8; bit < 7 * 8 && !HasFailure(); ++bit) {
            SCOPED_TRACE("record at " + std::to_string(at) + ", bit " + std::to_string(bit));
            damage(manifest, at + (bit / 8), bit % 8);
            EXPECT_FALSE(open_damaged());
            EXPECT_EQ(files(".sst").size(), 2U);
        }
    }
}

TEST_F(EngineDamage, AManifestWhoseLastWriteWasTornOpens) {
    open();
    engine().put(Table::kCurrent, "a", "1");
    commit(1);
    persist();
    const auto manifest = files("MANIFEST").back();
    const std::uint64_t before = std::filesystem::file_size(manifest);
    std::ifstream note(std::filesystem::path(directory()) / "manifest-end", std::ios::binary);
    const Bytes end_before(std::istreambuf_iterator<char>(note), {});
    engine().put(Table::kCurrent, "a", "2");
    commit(2);
    persist();
    close();
    std::filesystem::copy(directory(), spare_);

    for (const std::uint64_t written : {3U, 7U, 40U}) {
        restore();
        std::filesystem::resize_file(manifest, before + written);
        std::ofstream(std::filesystem::path(directory()) / "manifest-end", std::ios::binary)
            << end_before;
        ASSERT_TRUE(open_damaged()) << written;
        EXPECT_EQ(find(Table::kCurrent, "a"), "1");
        close();
    }
}

TEST_F(EngineDamage, AManifestThatWasCutAfterAPersistIsToldAndCostsNoTable) {
    make_two_tables();
    const auto manifest = files("MANIFEST").back();

    for (std::uint64_t size = std::filesystem::file_size(manifest); size-- > 0 && !HasFailure();) {
        restore();
        std::filesystem::resize_file(manifest, size);
        EXPECT_FALSE(open_damaged()) << size;
        EXPECT_EQ(files(".sst").size(), 2U) << size;
    }
}

// A manifest has blocks of 32 KiB, and long keys make records that span several.
TEST_F(EngineDamage, AManifestOfSeveralBlocksOpens) {
    open();
    for (std::uint64_t applied = 1; applied <= 3; ++applied) {
        engine().put(Table::kCurrent, Bytes(70'000, 'k') + key_of(applied), "value");
        commit(applied);
        persist();
    }
    ASSERT_GT(std::filesystem::file_size(files("MANIFEST").back()), 200'000U);

    reopen();

    EXPECT_EQ(engine().applied_index(), Index(3));
}

TEST_F(EngineDamage, AFlippedBitInTheManifestIsTold) {
    make_table();
    const auto manifest = files("MANIFEST").back();
    const std::uint64_t size = std::filesystem::file_size(manifest);
    int told = 0;
    int older = 0;
    Random random(11);

    for (int round = 0; round < 60 && !HasFailure(); ++round) {
        const std::uint64_t offset = random.below(size);
        SCOPED_TRACE("offset " + std::to_string(offset));
        damage(manifest, offset, static_cast<unsigned>(random.below(8)));
        if (!open_damaged()) {
            ++told;
            continue;
        }
        if (engine().applied_index() == Index(kKeys / 100)) {
            EXPECT_EQ(scan_all(), Told::kNo);
        } else {
            ++older;
        }
        close();
    }
    EXPECT_GT(told, 50);
    EXPECT_EQ(older, 0);
}

// RocksDB makes a new database wherever the file that names its manifest is gone, and the next
// start removes the tables of the old one.
TEST_F(EngineDamage, AMissingCurrentFileIsNoEmptyDatabase) {
    make_table();
    for (const bool must_hold_data : {false, true}) {
        restore();
        std::filesystem::remove(directory() / "CURRENT");
        EngineOptions options = small_options();
        options.must_hold_data = must_hold_data;
        for (int start = 0; start < 2; ++start) {
            const Status refused = try_open(options);
            EXPECT_EQ(refused.code(), Code::kCorruption) << refused.to_string();
            EXPECT_NE(refused.message().find("CURRENT is missing"), std::string_view::npos);
        }
        std::filesystem::copy(spare_ / "CURRENT", directory() / "CURRENT");
        open();
        EXPECT_EQ(scan_all(), Told::kNo);
        close();
    }
}

TEST_F(EngineDamage, AFileThatIsNamedAndGoneIsDamage) {
    make_table();
    for (const std::string_view kind : {"MANIFEST", ".sst"}) {
        restore();
        for (const std::filesystem::directory_entry& entry :
             std::filesystem::directory_iterator(directory())) {
            if (entry.path().filename().string().contains(kind)) {
                std::filesystem::remove(entry.path());
                break;
            }
        }
        const Status refused = try_open(small_options());
        EXPECT_EQ(refused.code(), Code::kCorruption) << kind << ": " << refused.to_string();
    }
}

TEST_F(EngineDamage, AFolderThatLostEveryFileIsNoNewOne) {
    std::filesystem::create_directories(directory());
    EngineOptions options = small_options();
    options.must_hold_data = true;
    EXPECT_EQ(try_open(options).code(), Code::kCorruption);
    EXPECT_TRUE(std::filesystem::is_empty(directory()));
}

}  // namespace
}  // namespace kvstore::storage::tiered
