// The count of a cache's bytes, and kEvict, on a shard.
#include "mvcc/cache/cache_usage.h"

#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "base/random.h"
#include "mvcc/cache/shard_cache.h"
#include "mvcc/page_key.h"
#include "mvcc/shard/pending_table.h"
#include "mvcc/testing/shard_fixture.h"

namespace kvstore::mvcc {
namespace {

class CachedShard : public ::testing::Test, public testing::ShardFixture {
protected:
    CachedShard() { run_one({.kind = OperationKind::kRaiseLevel, .delta = 3}); }

    ShardCache& new_cache() {
        const auto cache = std::make_shared<ShardCache>();
        cache->on_usage_change = [] {
        };
        shard().set_cache(cache);
        return *cache;
    }
    CacheRows read_slice(ByteView from) {
        return *read_cache_rows(*shard().view(), CacheRowKind::kAllRecords, from);
    }
    std::uint64_t sum_of_records() {
        std::uint64_t sum = 0;
        for (const CacheRows::Row& row : read_slice({}).rows) {
            sum += row.bytes;
        }
        return sum;
    }
    void change_at_random(Random& random) {
        const std::string key = std::to_string(random.between(10, 50));
        const Bytes value(random.below(20), 'v');
        set_now_ms(now_ms() + 1);
        if (random.chance(1, 100)) {
            erase_range({}, {});
        } else if (random.chance(1, 4)) {
            erase(key);
        } else {
            random.chance(1, 4) ? put_until(key, value, now_ms() + 5) : put(key, value);
        }
    }
    Operation eviction_of(ByteView key) {
        return {.kind = OperationKind::kEvict,
                .key = key,
                .condition = {.kind = ConditionKind::kModRevision,
                              .revision = find(key).value_or(Record()).mod_revision}};
    }
};

TEST_F(CachedShard, CountsExactlyWhateverChangesDuringTheScan) {
    constexpr std::size_t kSliceRows = 5;
    Random random(1);
    const auto change_some = [&] {
        for (std::uint64_t left = random.below(4); left > 0; --left) {
            change_at_random(random);
        }
    };
    for (int round = 0; round < 40; ++round) {
        CacheUsage& usage = new_cache().usage;

        while (!usage.is_complete()) {
            const Bytes from = usage.begin_slice();
            change_some();
            CacheRows slice = read_slice(from);
            if (slice.rows.size() > kSliceRows) {
                slice.next = slice.rows[kSliceRows].key;
                slice.rows.resize(kSliceRows);
            }
            change_some();
            usage.end_slice(random.chance(1, 8) ? nullptr : &slice);
            change_some();
        }

        ASSERT_EQ(usage.stored_bytes(), sum_of_records()) << round;
    }
}

TEST_F(CachedShard, EvictsOnlyAnUnchangedKeyThatIsNotLocked) {
    const ShardCache& cache = new_cache();
    for (const char* const key : {"unchanged", "rewritten", "locked"}) {
        put(key, "v");
    }
    const Command evictions{
        .operations = {eviction_of("unchanged"), eviction_of("rewritten"), eviction_of("locked")}};
    put("rewritten", "v");
    run(Command{.operations = {{.kind = OperationKind::kPut, .key = "locked"}},
                .control = Control{.step = Step::kPrepare,
                                   .id = {.coordinator = 1, .number = 1},
                                   .deciding = ShardId(9)}});

    run(evictions);

    EXPECT_EQ(value("unchanged"), std::nullopt);
    EXPECT_EQ(value("rewritten"), "v");
    EXPECT_EQ(value("locked"), "v");
    EXPECT_EQ(cache.evicted_count, 1U);
}

TEST_F(CachedShard, AProposedEvictionMakesItsKeyUnknownToPrograms) {
    put("k", "v");
    PendingTable pending(shard());

    ASSERT_TRUE(pending.note(Command{.operations = {eviction_of("k")}}));

    Record record;
    EXPECT_EQ(pending.find("k", record), PendingTable::Answer::kUnknown);
}

TEST(CacheUsageOfPages, IsNotLiveOnceTheirCollectionIsDropped) {
    CacheUsage usage;
    usage.on_cleared();
    Bytes first;
    Bytes second;
    make_page_key("k", {.id = 7, .number = 1}, first);
    make_page_key("k", {.id = 7, .number = 2}, second);
    usage.on_change("other", 0, 5, Revision(1));
    usage.on_change(first, 0, 100, Revision(1));
    usage.on_change(second, 0, 200, Revision(1));
    EXPECT_EQ(usage.bytes_of_pages(7), 300U);

    usage.on_dropped(7);
    usage.on_change(first, 100, 0, Revision(2));

    EXPECT_EQ(usage.live_bytes(), 5U);
    EXPECT_EQ(usage.stored_bytes(), 205U);
}

TEST(CacheUsageOfPages, CountsStagedOnesOnlyBeyondWhatTheyMayReplace) {
    CacheUsage usage;
    usage.on_cleared();
    Bytes marker;
    Bytes page;
    make_page_key("k", {.id = 7, .number = 0}, marker);
    make_page_key("k", {.id = 7, .number = 1}, page);

    usage.on_change(marker, 0, 10, Revision(1));
    usage.on_change(page, 0, 100, Revision(1));
    EXPECT_EQ(usage.live_bytes(), 110U);

    usage.on_change("other", 0, 500, Revision(1));
    EXPECT_EQ(usage.live_bytes(), 500U);

    usage.on_change(marker, 10, 0, Revision(2));
    EXPECT_EQ(usage.live_bytes(), 600U);

    usage.on_dropped(7);
    usage.on_change(marker, 0, 10, Revision(3));
    EXPECT_EQ(usage.committed_bytes(), 610U);
    EXPECT_EQ(usage.live_bytes(), 500U);
}

}  // namespace
}  // namespace kvstore::mvcc
