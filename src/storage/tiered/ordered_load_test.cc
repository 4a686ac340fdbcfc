// How many bytes a load of rising keys writes, and how many files it leaves.
#include <cstdint>
#include <fstream>
#include <string>

#include <gtest/gtest.h>

#include "base/callback.h"
#include "base/coding.h"
#include "base/random.h"
#include "storage/tiered/testing/engine_fixture.h"

namespace kvstore::storage::tiered {
namespace {

class OrderedLoad : public EngineFixture {
protected:
    static constexpr std::uint64_t kRowBytes = 1000;
    static constexpr std::uint64_t kCutCount = 48;
    static constexpr std::uint64_t kRowsPerCut = 100;

    // By all threads, through system calls.
    static std::uint64_t bytes_written_so_far() {
        std::string name;
        std::uint64_t bytes = 0;
        std::ifstream("/proc/self/io") >> name >> bytes >> name >> bytes;
        return bytes;
    }

    static Bytes numbered(std::uint64_t number) {
        Bytes key = "k";
        put_big_endian64(key, number);
        return key;
    }

    void put(Table table, const Bytes& key, std::size_t size) {
        Bytes value;
        while (value.size() < size) {
            put_big_endian64(value, random_.next());
        }
        engine().put(table, key, value);
        rows_[{table, key}] = value;
    }

    void cut() {
        put(Table::kMeta, "state", 8);
        commit(engine().applied_index().value() + 1);
        persist();
        engine().tend();
    }

    // Calls `add_more` with the number of the last row of each cut, and checks all rows at the end.
    // Returns: the bytes written for each byte of those rows.
    double load(Callback<void(std::uint64_t)> add_more) {
        const std::uint64_t before = bytes_written_so_far();
        for (std::uint64_t number = 1; number <= kCutCount * kRowsPerCut; ++number) {
            put(Table::kCurrent, numbered(number), kRowBytes);
            if (number % kRowsPerCut == 0) {
                add_more(number);
                cut();
            }
        }
        reopen();
        const std::uint64_t written = bytes_written_so_far() - before;
        EXPECT_TRUE(rows_by_view() == rows_);
        return static_cast<double>(written) / (kCutCount * kRowsPerCut * kRowBytes);
    }

    Random random_{1};
    Rows rows_;
};

TEST_F(OrderedLoad, IsWrittenOnce) {
    open();

    EXPECT_LT(load([](std::uint64_t /*last*/) {}), 1.3);
}

TEST_F(OrderedLoad, IsWrittenOnceBeforeAStoredKey) {
    open();
    put(Table::kCurrent, "a", 8);
    put(Table::kCurrent, "z", 8);
    cut();

    // The cuts before the first merge are written twice, so their number must not depend on time.
    const double written = load([this](std::uint64_t last) {
        for (int pauses = 0; last == 4 * kRowsPerCut && pauses < 5000 &&
                             engine().statistics().compaction_count == 0;
             ++pauses) {
            engine().tend();
            pause();
        }
    });

    EXPECT_LT(written, 1.6);
}

TEST_F(OrderedLoad, IsWrittenOnceBesideOtherTables) {
    open();

    const double written = load([this](std::uint64_t last) {
        put(Table::kExpiry, numbered(last), 8);
        put(Table::kLookup, numbered(random_.next()), 8);
    });

    EXPECT_LT(written, 1.4);
}

TEST_F(OrderedLoad, KeepsChangesOfEarlierKeysInTheSameCut) {
    open();

    load([this](std::uint64_t last) {
        put(Table::kCurrent, numbered(1 + random_.below(last)), 8);
        const Bytes erased = numbered(1 + random_.below(last));
        engine().erase(Table::kCurrent, erased);
        rows_.erase({Table::kCurrent, erased});
    });
}

TEST_F(OrderedLoad, InSmallCutsLeavesFewFiles) {
    open();

    for (std::uint64_t number = 0; number < 40; ++number) {
        put(Table::kCurrent, numbered(number), kRowBytes);
        cut();
    }

    constexpr std::size_t kFilesMax = 6;
    for (int pauses = 0; pauses < 5000 && files(".sst").size() > kFilesMax; ++pauses) {
        engine().tend();
        pause();
    }
    EXPECT_LE(files(".sst").size(), kFilesMax);
}

}  // namespace
}  // namespace kvstore::storage::tiered
