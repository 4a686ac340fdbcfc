// What the engine keeps in memory, and what it costs to read the rest.
#include <cstdint>
#include <fstream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/coding.h"
#include "base/random.h"
#include "storage/history/change_log.h"
#include "storage/tiered/testing/engine_fixture.h"

namespace kvstore::storage::tiered {
namespace {

constexpr std::uint64_t kMebibyte = 1U << 20U;

Bytes key_of(std::uint64_t number) {
    const Bytes key = std::to_string(number);
    return Bytes(8 - key.size(), '0') + key;
}

Bytes incompressible_value(std::size_t size) {
    Random random(size);
    Bytes value;
    while (value.size() < size) {
        put_big_endian64(value, random.next());
    }
    return value;
}

// By this thread, through system calls.
std::uint64_t bytes_read_so_far() {
    std::string name;
    std::uint64_t bytes = 0;
    std::ifstream("/proc/thread-self/io") >> name >> bytes;
    return bytes;
}

class EngineMemory : public EngineFixture {
protected:
    static EngineOptions with_budget(std::uint64_t bytes) {
        EngineOptions options = small_options();
        options.memory = make_shared_memory(bytes);
        return options;
    }

    // A kilobyte each.
    void write(Engine& to, std::uint64_t count) {
        for (std::uint64_t number = 0; number < count; ++number) {
            to.put(Table::kCurrent, key_of(number), key_of(number), Bytes(1000, 'v'));
            if (number % 50 == 49) {
                ASSERT_TRUE(run(to.commit_when_ready(to.applied_index().next())).ok());
            }
        }
    }

    // Counts the rows that another core would find.
    static std::uint64_t count_in_memory(Engine& of, std::uint64_t from, std::uint64_t to) {
        const std::unique_ptr<PointReader> reader = of.add_reader();
        std::uint64_t count = 0;
        for (Bytes value; from < to; ++from) {
            count += reader->find(key_of(from), &value) == Lookup::kFound ? 1U : 0U;
        }
        return count;
    }

    void commit_next() { commit(engine().applied_index().value() + 1); }

    // Returns: the statistic, once it is below `bound` or has had plenty of time.
    std::uint64_t tend_until_below(std::uint64_t EngineStatistics::* statistic,
                                   std::uint64_t bound) {
        for (int i = 0; i < 10'000 && engine().statistics().*statistic >= bound; ++i) {
            engine().tend();
            pause();
        }
        return engine().statistics().*statistic;
    }

    // Writes about 8 MiB of values of one size, and erases 19 of 20.
    void write_and_thin_out(std::size_t size) {
        const Bytes prefix = std::to_string(size);
        const std::uint64_t count = 8 * kMebibyte / size;
        for (std::uint64_t number = 0; number < count; ++number) {
            engine().put(Table::kCurrent, prefix + key_of(number), Bytes(size, 'v'));
        }
        commit_next();
        for (std::uint64_t number = 0; number < count; ++number) {
            if (number % 20 != 0) {
                engine().erase(Table::kCurrent, prefix + key_of(number));
            }
        }
        commit_next();
    }

    // 8 MiB in the last of several levels, beside many small rows.
    void store_large_values() {
        open(with_budget(64 * kMebibyte));
        const Bytes value = incompressible_value(128U << 10U);
        for (std::uint64_t number = 0; number < 2'048; ++number) {
            engine().put(Table::kCurrent, key_of(number), number % 32 == 0 ? value : "small");
        }
        commit_next();
        persist();
        ASSERT_TRUE(run(engine().compact()).ok());
        ASSERT_GT(engine().statistics().disk_bytes, 8 * kMebibyte);
    }

    Bytes first_expiry() {
        const std::unique_ptr<View> view = engine().view();
        const std::unique_ptr<Cursor> cursor = view->cursor(Table::kExpiry);
        cursor->seek({});
        return cursor->valid() ? Bytes(cursor->key()) : "none";
    }

    void tend_until_resident() {
        for (int i = 0; i < 2000 && !engine().is_resident(); ++i) {
            engine().tend();
            pause();
        }
    }
};

TEST_F(EngineMemory, HoldsItsBudgetWithTenTimesTheData) {
    open(with_budget(4 * kMebibyte));

    write(engine(), 40'000);

    EXPECT_FALSE(engine().is_resident());
    EXPECT_LT(engine().statistics().memory_bytes, 10 * kMebibyte);
    EXPECT_LT(count_in_memory(engine(), 0, 40'000), 4'400U);
    EXPECT_EQ(rows_by_view().size(), 40'000U);
}

TEST_F(EngineMemory, KeepsTheRowsThatAreUsed) {
    open(with_budget(4 * kMebibyte));
    write(engine(), 16'000);
    persist();

    for (std::uint64_t cold = 1000; cold < 16'000; cold += 100) {
        std::vector<Bytes> keys;
        for (std::uint64_t i = 0; i < 100; ++i) {
            keys.push_back(key_of(cold + i));
            keys.push_back(key_of((cold + i) % 500));
        }
        ASSERT_TRUE(run(engine().prefetch(keys, SIZE_MAX)).ok());
        commit(engine().applied_index().value());
    }

    EXPECT_EQ(count_in_memory(engine(), 0, 500), 500U);
}

TEST_F(EngineMemory, ReadsThatOnlyLoadStayWithinTheBudget) {
    open(with_budget(kMebibyte));
    write(engine(), 8'000);
    persist();

    for (std::uint64_t number = 0; number < 8'000; ++number) {
        ASSERT_TRUE(run(engine().load(Table::kCurrent, key_of(number))).value().has_value());
    }

    EXPECT_LT(count_in_memory(engine(), 0, 8'000), 1'100U);
    EXPECT_EQ(engine().statistics().blocking_read_count, 0U);
}

TEST_F(EngineMemory, PrefetchBringsRowsAndAbsenceAndEndsBeyondItsBytes) {
    open(with_budget(kMebibyte));
    write(engine(), 8'000);
    persist();
    reopen(with_budget(kMebibyte));
    const std::vector<Bytes> keys{key_of(7000), key_of(7500), key_of(7000), "0000700x"};
    ByteView value;
    ASSERT_EQ(engine().find(Table::kCurrent, keys[0], &value), Lookup::kMustWait);

    std::vector<Bytes> many;
    for (std::uint64_t number = 4000; number < 5000; ++number) {
        many.push_back(key_of(number));
    }
    EXPECT_EQ(run(engine().prefetch(many, 100'000)).code(), Code::kTooLarge);
    ASSERT_TRUE(run(engine().prefetch(keys, SIZE_MAX)).ok());

    EXPECT_EQ(find(Table::kCurrent, keys[1])->substr(0, 8), keys[1]);
    EXPECT_EQ(find(Table::kCurrent, keys[3]), std::nullopt);
    EXPECT_EQ(engine().statistics().blocking_read_count, 0U);
    EXPECT_TRUE(find(Table::kCurrent, key_of(6000)).has_value());
    EXPECT_EQ(engine().statistics().blocking_read_count, 1U);
}

TEST_F(EngineMemory, ServesBeforeItHasReadItsFilesAndBecomesWhole) {
    open(with_budget(64 * kMebibyte));
    write(engine(), 8'000);
    persist();

    reopen(with_budget(64 * kMebibyte));

    EXPECT_FALSE(engine().is_resident());
    engine().erase(Table::kCurrent, key_of(7'999));
    commit(1000);
    tend_until_resident();
    EXPECT_FALSE(engine().view_blocks());
    EXPECT_EQ(count_in_memory(engine(), 0, 8'000), 7'999U);
}

// As while a start applies its log.
TEST_F(EngineMemory, BlockingReadsHastenTheReading) {
    open(with_budget(64 * kMebibyte));
    write(engine(), 8'000);
    persist();
    reopen(with_budget(64 * kMebibyte));

    for (std::uint64_t number = 8'000; number-- > 0;) {
        ASSERT_TRUE(find(Table::kCurrent, key_of(number)).has_value());
    }

    EXPECT_LT(engine().statistics().blocking_read_count, 1'500U);
}

TEST_F(EngineMemory, IsWholeAgainWhenTheDataHaveShrunk) {
    open(with_budget(4 * kMebibyte));
    write(engine(), 16'000);
    ASSERT_FALSE(engine().is_resident());

    engine().erase_range(Table::kCurrent, key_of(100), {});
    commit(1000);
    persist();
    tend_until_resident();

    EXPECT_TRUE(engine().is_resident());
    EXPECT_EQ(engine().statistics().key_count, 100U);
}

TEST_F(EngineMemory, EvictsNothingWhileRowsAreHeld) {
    open(with_budget(kMebibyte));
    engine().hold_rows(/*are_held=*/true);

    write(engine(), 1'200);
    persist();

    EXPECT_FALSE(engine().is_resident());
    EXPECT_FALSE(engine().view_blocks());
    engine().hold_rows(/*are_held=*/false);
    pause();
    EXPECT_TRUE(engine().view_blocks());
}

TEST_F(EngineMemory, FarAboveItsBudgetItReadsHeldRowsFromItsFiles) {
    open(with_budget(kMebibyte));
    engine().hold_rows(/*are_held=*/true);

    write(engine(), 8'000);
    persist();

    EXPECT_TRUE(engine().view_blocks());
    ByteView value;
    for (std::uint64_t number = 0; number < 8'000; number += 100) {
        EXPECT_EQ(engine().find(Table::kCurrent, key_of(number), &value), Lookup::kFound);
    }
    EXPECT_GT(engine().statistics().blocking_read_count, 0U);
}

TEST_F(EngineMemory, ForgetsWhichKeysItDidNotFind) {
    open(with_budget(kMebibyte));
    write(engine(), 4'000);
    persist();
    write(engine(), 50);  // no flush is due for these
    ASSERT_TRUE(run(engine().prefetch({"missing"}, SIZE_MAX)).ok());
    const std::uint64_t loads = engine().statistics().load_count;

    engine().tend();

    ASSERT_TRUE(run(engine().prefetch({"missing"}, SIZE_MAX)).ok());
    EXPECT_EQ(engine().statistics().load_count, loads + 1);
}

TEST_F(EngineMemory, HistoryWaitsInMemoryInProportionToTheBudget) {
    EngineOptions options = with_budget(kMebibyte);
    options.history = HistoryOptions();
    open(options);
    ChangeLog& log = *engine().changes();
    const Bytes value(1000, 'v');

    for (std::uint64_t revision = 1; revision <= 3'000; ++revision) {
        history::Entry entry;
        entry.kind = 1;
        entry.revision = Revision(revision);
        entry.key = "key";
        entry.tail = value;
        log.append(entry);
        log.end_piece();
        run(log.wait_for_room());
    }

    EXPECT_LT(log.memory_bytes(), 5 * kMebibyte / 2);
}

TEST_F(EngineMemory, HistoryThatACutHasCopiedLeavesMemoryOnceItsFileHasIt) {
    EngineOptions options = small_options();
    options.history = HistoryOptions();
    open(options);
    ChangeLog& log = *engine().changes();
    const Bytes value(3 * kMebibyte, 'v');
    history::Entry entry;
    entry.kind = 1;
    entry.revision = Revision(1);
    entry.key = "key";
    entry.tail = value;
    log.append(entry);
    commit_next();
    persist();
    ASSERT_GT(engine().statistics().memory_bytes, 2 * value.size());

    for (int i = 0; i < 1'000 && engine().statistics().memory_bytes >= kMebibyte; ++i) {
        log.tend();
        engine().tend();
        pause();
    }
    EXPECT_LT(engine().statistics().memory_bytes, kMebibyte);

    commit_next();
    persist();
    reopen(options);
    ASSERT_TRUE(run(engine().changes()->recover()).ok());
    const auto changes = run(engine().changes()->read_changes(Revision(1), kMebibyte));
    EXPECT_TRUE(changes.value().at(0).record == value);
}

TEST_F(EngineMemory, AnIdleEngineYieldsToABusyOne) {
    const EngineOptions options = with_budget(8 * kMebibyte);
    open(options);
    write(engine(), 12'000);
    const std::unique_ptr<Engine> busy =
        run(open_engine(&runtime_->env(), "busy", options)).value();

    for (int round = 0; round < 40; ++round) {
        write(*busy, 6'000);
        engine().tend();
        pause();
    }

    EXPECT_LT(count_in_memory(engine(), 0, 12'000), 3'500U);
    EXPECT_GT(count_in_memory(*busy, 0, 6'000), 3'500U);
    EXPECT_TRUE(run(busy->close()).ok());
}

TEST_F(EngineMemory, TheKindMemoryNeverEvicts) {
    EngineOptions options = with_budget(kMebibyte);
    options.evicts = false;
    open(options);

    write(engine(), 8'000);
    persist();
    reopen(options);

    EXPECT_TRUE(engine().is_resident());
    EXPECT_EQ(count_in_memory(engine(), 0, 8'000), 8'000U);
}

TEST_F(EngineMemory, AKeyThatIsWrittenOftenGoesToTheFilesOnce) {
    EngineOptions options = with_budget(64 * kMebibyte);
    options.cuts = {};
    options.compression = Compression::kNone;
    open(options);

    for (int round = 0; round < 100; ++round) {
        write(engine(), 100);
    }
    persist();

    EXPECT_LT(engine().statistics().disk_bytes, 120'000U);
}

TEST_F(EngineMemory, ScatteredDeletesGiveMemoryBackInTheKindMemory) {
    EngineOptions options;
    options.evicts = false;
    open(options);

    write_and_thin_out(1000);

    EXPECT_LT(tend_until_below(&EngineStatistics::memory_bytes, 2 * kMebibyte), 2 * kMebibyte);
    EXPECT_EQ(find(Table::kCurrent, "1000" + key_of(8000)), Bytes(1000, 'v'));
}

TEST_F(EngineMemory, ChangingValueSizesStayWithinTheBudgetWithoutEviction) {
    EngineOptions options;
    options.memory = make_shared_memory(32 * kMebibyte);
    open(options);

    for (std::size_t size = 2000; size <= 6000; size += 1000) {
        write_and_thin_out(size);
    }

    EXPECT_LT(tend_until_below(&EngineStatistics::memory_bytes, 6 * kMebibyte), 6 * kMebibyte);
    EXPECT_TRUE(run(engine().verify()).ok());
}

TEST_F(EngineMemory, TheBudgetCountsWhatTheAllocatorAddsToLargeValues) {
    open(with_budget(4 * kMebibyte));

    // Their bytes fit into the budget, and their allocations do not.
    for (std::uint64_t number = 0; number < 190; ++number) {
        engine().put(Table::kCurrent, key_of(number), Bytes(16'000, 'v'));
        if (number % 10 == 9) {
            commit_next();
            persist();
        }
    }

    EXPECT_FALSE(engine().is_resident());
}

TEST_F(EngineMemory, SeeksPassErasedExpiryRowsOnlyOnce) {
    EngineOptions options = with_budget(kMebibyte);
    options.compression = Compression::kNone;
    open(options);
    write(engine(), 2'000);
    for (std::uint64_t number = 0; number <= 2'000; ++number) {
        engine().put(Table::kExpiry, key_of(number), Bytes(200, 'v'));
    }
    commit_next();
    persist();
    ASSERT_TRUE(engine().view_blocks());
    for (std::uint64_t number = 0; number < 2'000; ++number) {
        engine().erase(Table::kExpiry, key_of(number));
    }
    ASSERT_EQ(first_expiry(), key_of(2'000));

    const std::uint64_t before = bytes_read_so_far();
    EXPECT_EQ(first_expiry(), key_of(2'000));

    EXPECT_LT(bytes_read_so_far() - before, 50'000U);
}

TEST_F(EngineMemory, AnExpiryRowIsFoundThatWasPutWhileAnOlderViewWasRead) {
    open(with_budget(kMebibyte));
    write(engine(), 2'000);
    persist();
    ASSERT_EQ(first_expiry(), "none");
    engine().put(Table::kExpiry, "7", "");
    ASSERT_EQ(first_expiry(), "7");
    const std::unique_ptr<View> older = engine().view();

    engine().put(Table::kExpiry, "5", "");
    older->cursor(Table::kExpiry)->seek({});

    EXPECT_EQ(first_expiry(), "5");
}

TEST_F(EngineMemory, ShrunkValuesGiveDiskSpaceBack) {
    store_large_values();

    for (std::uint64_t number = 0; number < 2'048; number += 32) {
        engine().put(Table::kCurrent, key_of(number), "1");
    }
    commit_next();
    persist();

    EXPECT_LT(tend_until_below(&EngineStatistics::disk_bytes, kMebibyte), kMebibyte);
}

TEST_F(EngineMemory, AFewLargeDeletedValuesGiveDiskSpaceBack) {
    store_large_values();
    // These flushes fill the levels above the last one, so the deletes start at the top.
    for (int round = 0; round < 3; ++round) {
        engine().put(Table::kCurrent, key_of(2'047), "changed");
        commit_next();
        persist();
    }

    for (std::uint64_t number = 0; number < 2'048; number += 32) {
        engine().erase(Table::kCurrent, key_of(number));
    }
    commit_next();
    persist();

    EXPECT_LT(tend_until_below(&EngineStatistics::disk_bytes, kMebibyte), kMebibyte);
}

TEST_F(EngineMemory, AViewOfTheFirstCutKeepsDeletedValuesWhichGoAfterIt) {
    EngineOptions options;  // with one file, which also has the newest state
    options.memory = make_shared_memory(kMebibyte);
    open(options);
    for (std::uint64_t number = 0; number < 32; ++number) {
        engine().put(Table::kCurrent, key_of(number), incompressible_value(128U << 10U));
    }
    commit_next();
    persist();
    engine().tend();
    ASSERT_FALSE(engine().is_resident());
    std::unique_ptr<View> older = engine().view();
    for (std::uint64_t number = 0; number < 32; ++number) {
        engine().erase(Table::kCurrent, key_of(number));
    }
    commit_next();
    persist();
    ASSERT_TRUE(run(engine().compact()).ok());
    ByteView kept;
    EXPECT_TRUE(*older->find(Table::kCurrent, key_of(31), &kept));
    ASSERT_GT(engine().statistics().disk_bytes, 4 * kMebibyte);

    older.reset();

    EXPECT_LT(tend_until_below(&EngineStatistics::disk_bytes, kMebibyte), kMebibyte);
}

// Pieces of history come and go so.
TEST_F(EngineMemory, LargeRowsOfMetaAreNoDataAndGiveDiskSpaceBack) {
    open(with_budget(64 * kMebibyte));
    engine().put(Table::kMeta, "large", incompressible_value(2 * kMebibyte));
    commit_next();
    persist();
    EXPECT_LT(engine().statistics().data_bytes, kMebibyte);

    engine().erase(Table::kMeta, "large");
    commit_next();
    EXPECT_LT(engine().statistics().data_bytes, kMebibyte);
    persist();

    EXPECT_LT(tend_until_below(&EngineStatistics::disk_bytes, kMebibyte), kMebibyte);
}

TEST_F(EngineMemory, ASmallValueBeforeALargeOneCostsASmallRead) {
    EngineOptions options;  // with files so large that none ends between two of these rows
    options.memory = make_shared_memory(kMebibyte);
    open(options);
    for (const Bytes document : {"doc:1:", "doc:2:", "doc:3:", "doc:4:"}) {
        engine().put(Table::kCurrent, document + "attributes", "1");
        engine().put(Table::kCurrent, document + "body", incompressible_value(kMebibyte));
    }
    commit_next();
    persist();
    reopen(options);

    const std::uint64_t before = bytes_read_so_far();
    EXPECT_EQ(find(Table::kCurrent, "doc:4:attributes"), "1");

    EXPECT_EQ(engine().statistics().blocking_read_count, 1U);
    EXPECT_LT(bytes_read_so_far() - before, 20'000U);
}

}  // namespace
}  // namespace kvstore::storage::tiered
