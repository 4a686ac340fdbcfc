// Engine::replace() and find_all(). trial_test.cc mixes both with all other calls.
#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "storage/tiered/testing/engine_fixture.h"

namespace kvstore::storage::tiered {
namespace {

class EngineReplace : public EngineFixture {
protected:
    static Bytes row_key(std::uint64_t number) { return std::to_string(10'000 + number); }

    // Null: the key is not found.
    const void* address_of(ByteView key) {
        ByteView value;
        const Lookup found = engine().find(Table::kCurrent, key, &value);
        return found == Lookup::kFound ? value.data() : nullptr;
    }

    // Returns: whether the row has stayed at its address.
    bool find_and_replace(ByteView key, ByteView value) {
        const void* const before = address_of(key);
        engine().replace(key, value.substr(0, 10), value.substr(10));
        return before != nullptr && address_of(key) == before;
    }

    void put_rows(std::uint64_t from, std::uint64_t to) {
        for (; from < to; ++from) {
            engine().put(Table::kCurrent, row_key(from), old_);
        }
    }

    const Bytes old_ = Bytes(1000, 'o');
    const Bytes new_ = Bytes(990, 'n');
};

TEST_F(EngineReplace, KeepsTheAddressWhileTheSizeSuitsTheSlot) {
    open();
    engine().put(Table::kCurrent, "key", Bytes(100, 'a'));
    const auto stays = [this](std::size_t size) {
        const Bytes value(size, static_cast<char>('a' + (size % 26)));
        const bool has_stayed = find_and_replace("key", value);
        EXPECT_EQ(find(Table::kCurrent, "key"), value);
        return has_stayed;
    };

    EXPECT_TRUE(stays(100));
    EXPECT_TRUE(stays(95));
    EXPECT_TRUE(stays(101));
    EXPECT_FALSE(stays(128)) << "too large for the slot";
    EXPECT_FALSE(stays(127)) << "its size takes a byte less";
    EXPECT_FALSE(stays(50)) << "it would waste the slot";
    EXPECT_FALSE(stays(20'000));
    EXPECT_TRUE(stays(20'000));
    EXPECT_FALSE(stays(19'999)) << "a large value has no slot";
}

TEST_F(EngineReplace, APatchChangesOnlyItsBytesAndNoOpenSnapshot) {
    open();
    Bytes row(50'000, 'o');
    engine().put(Table::kCurrent, "key", row);
    commit(1);
    ASSERT_TRUE(run(engine().persist()).ok());
    const std::unique_ptr<SnapshotSource> before = engine().snapshot_source();
    const void* const address = address_of("key");
    const std::array splices{Splice{.offset = 30'000, .size = 2, .bytes = "xy"},
                             Splice{.offset = 49'996, .bytes = "end"}};

    ASSERT_TRUE(engine().can_patch("key", 50'003));
    ASSERT_FALSE(engine().can_patch("key", 70'000));
    ASSERT_FALSE(engine().can_patch("key", 49'999));
    ASSERT_FALSE(engine().can_patch("other", row.size()));
    engine().patch("key", "head", splices);
    commit(2);

    EXPECT_EQ(address_of("key"), address);
    const std::vector<SnapshotSource::Row> rows = run(before->next(1U << 20U)).value();
    EXPECT_TRUE(rows.back().value == row) << "a snapshot keeps the old value";
    row.replace(0, 4, "head").replace(30'004, 2, "xy").append("end");
    EXPECT_TRUE(find(Table::kCurrent, "key") == row);
}

TEST_F(EngineReplace, IsAPutWhenAnotherKeyWasFoundLast) {
    open();
    put_rows(0, 2);

    for (const Bytes& key : {row_key(1), row_key(2)}) {
        ASSERT_NE(address_of(row_key(0)), nullptr);
        engine().replace(key, new_, {});
    }

    EXPECT_EQ(find(Table::kCurrent, row_key(0)), old_);
    EXPECT_EQ(find(Table::kCurrent, row_key(1)), new_);
    EXPECT_EQ(find(Table::kCurrent, row_key(2)), new_);
}

TEST_F(EngineReplace, AnOpenSnapshotSourceKeepsTheOldValue) {
    open();
    put_rows(0, 10);
    commit(1);
    const std::unique_ptr<SnapshotSource> source = engine().snapshot_source();

    // Each step of the source is followed by an overwrite of all rows.
    std::vector<Bytes> values;
    for (bool has_more = true; has_more;) {
        for (std::uint64_t number = 0; number < 10; ++number) {
            ASSERT_TRUE(find_and_replace(row_key(number), new_));
        }
        commit(engine().applied_index().value() + 1);
        const std::vector<SnapshotSource::Row> rows = run(source->next(2'500)).value();
        for (const SnapshotSource::Row& row : rows) {
            if (row.table == Table::kCurrent) {
                values.push_back(row.value);
            }
        }
        has_more = !rows.empty();
    }

    EXPECT_TRUE(values == std::vector<Bytes>(10, old_));
}

// The first commit has enough bytes to freeze a flush, which copies no row before the event loop
// runs. The second has too few for another cut, so the restart loses it.
TEST_F(EngineReplace, AFrozenCutKeepsTheOldValue) {
    open();
    put_rows(0, 300);
    ASSERT_TRUE(engine().commit(Index(1)).ok());

    for (std::uint64_t number = 0; number < 300; number += 10) {
        ASSERT_TRUE(find_and_replace(row_key(number), Bytes(995, 'x')));
        ASSERT_TRUE(find_and_replace(row_key(number), new_));
    }
    ASSERT_TRUE(engine().commit(Index(2)).ok());
    ASSERT_EQ(engine().durable_index(), Index(0));
    for (int i = 0; i < 30'000 && engine().durable_index() == Index(0); ++i) {
        pause();
    }
    EXPECT_EQ(find(Table::kCurrent, row_key(0)), new_);
    reopen();

    ASSERT_EQ(engine().applied_index(), Index(1));
    for (std::uint64_t number = 0; number < 300; ++number) {
        ASSERT_TRUE(find(Table::kCurrent, row_key(number)) == old_) << number;
    }
}

TEST_F(EngineReplace, ReachesTheFilesWhateverTheRowWasBefore) {
    open();
    engine().put(Table::kCurrent, "read from the files", old_);
    commit(1);
    persist();
    reopen();
    engine().put(Table::kCurrent, "in the last cut", old_);
    engine().put(Table::kCurrent, "erased", old_);
    commit(2);
    persist();
    engine().put(Table::kCurrent, "in no cut", old_);
    const std::array<ByteView, 3> kept = {"read from the files", "in the last cut", "in no cut"};

    for (const ByteView key : kept) {
        ASSERT_TRUE(find_and_replace(key, new_)) << key;
    }
    ASSERT_TRUE(find_and_replace("erased", new_));
    engine().erase(Table::kCurrent, "erased");
    commit(3);
    persist();
    reopen();

    for (const ByteView key : kept) {
        EXPECT_TRUE(find(Table::kCurrent, key) == new_) << key;
    }
    EXPECT_EQ(find(Table::kCurrent, "erased"), std::nullopt);
}

using EngineFindAll = EngineReplace;

TEST_F(EngineFindAll, TellsAnEmptyValueFromAnAbsentKey) {
    open();
    engine().put(Table::kCurrent, "empty", "");
    engine().put(Table::kCurrent, "full", "value");
    const std::array<ByteView, 4> keys = {"full", "absent", "empty", "full"};
    std::array<ByteView, 4> values = {"stale", "stale", "stale", "stale"};

    ASSERT_EQ(engine().find_all(keys, values), keys.size());

    EXPECT_EQ(values[0], "value");
    EXPECT_TRUE(values[1].data() == nullptr);
    EXPECT_TRUE(values[2].data() != nullptr && values[2].empty());
    EXPECT_EQ(values[3], "value");
}

TEST_F(EngineFindAll, StopsAtTheFirstKeyThatIsNotInMemory) {
    EngineOptions options = small_options();
    options.memory = make_shared_memory(1U << 20U);
    open(options);
    for (std::uint64_t batch = 0; batch < 40; ++batch) {
        put_rows(batch * 100, (batch + 1) * 100);
        ASSERT_TRUE(run(engine().commit_when_ready(Index(batch + 1))).ok());
    }
    persist();
    // A reader of another core brings no row into memory.
    Bytes held;
    Bytes evicted;
    const std::unique_ptr<PointReader> reader = engine().add_reader();
    for (std::uint64_t number = 0; number < 4'000; ++number) {
        Bytes value;
        const bool is_held = reader->find(row_key(number), &value) == Lookup::kFound;
        (is_held ? held : evicted) = row_key(number);
    }
    ASSERT_FALSE(held.empty() || evicted.empty());
    std::array<ByteView, kRunKeysMax> values;
    const auto answered = [this, &values](const std::vector<ByteView>& keys) {
        return engine().find_all(keys, values);
    };

    EXPECT_EQ(answered({evicted, held}), 0U);
    EXPECT_EQ(answered({held, "absent", held}), 1U);
    EXPECT_EQ(answered({held, held, evicted, held}), 2U);
    EXPECT_EQ(answered({held, held, held}), 3U);
    EXPECT_TRUE(values[0] == old_ && values[2] == old_);
}

}  // namespace
}  // namespace kvstore::storage::tiered
