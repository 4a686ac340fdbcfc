// Issue 71: what a scan of stored rows costs with an index, and its moment while both paths run.
#include "mvcc/table/query_scan.h"

#include <array>
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "base/random.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/testing/shard_fixture.h"
#include "query/sql.h"

namespace kvstore::mvcc {
namespace {

// The table "t" of all keys, with indexes on `a` and on `b`.
class IndexedShard : public testing::ShardFixture {
public:
    static constexpr std::uint64_t kKeys = 600;

    // Padding makes the slices short.
    IndexedShard(std::uint64_t seed, std::size_t padding) : random(seed), padding_(padding, ' ') {
        run_one({.kind = OperationKind::kRaiseLevel, .delta = kCompleteIndexLevel.value()});
        KVSTORE_ASSERT(tables_.add_table("t", "", "").ok());
        for (const char* const name : {"a", "b"}) {
            const query::Index index{.name = name, .indexed = {*query::Field::parse(name)}};
            KVSTORE_ASSERT(tables_.add_index("t", index).ok());
        }
        ++tables_.version;
        const Bytes fields = encode_fields(tables_);
        run_one({.kind = OperationKind::kSetOption, .key = kTablesOption, .argument = fields});
        for (std::uint64_t number = 0; number < kKeys; ++number) {
            write(number);
        }
    }

    static Bytes key_of(std::uint64_t number) { return std::to_string(1000 + number); }
    void write(std::uint64_t number) {
        put(key_of(number),
            R"({"a":)" + std::to_string(random.below(100)) + R"(,"b":)" +
                std::to_string(random.below(10)) + '}' + padding_);
    }

    QueryTask task_of(const std::string& rest, bool uses_indexes) {
        QueryTask task{.query = query::parse_sql("select key, a, b from t " + rest).value()};
        task.page = query::PageRequest::of(task.query, "").value();
        for (const IndexDefinition& index : tables_.all.front().indexes) {
            if (uses_indexes) {
                task.index_ids.push_back(index.id);
            }
        }
        return task;
    }

    // Makes `change_count` random writes before and after each slice's replaced records are added.
    QueryOutcome read(const QueryTask& task, int change_count = 0) {
        const auto scan = QueryScan::create(task, ReadTime{.now_ms = now_ms()});
        const auto recorder = shard().ledger().recorders.add({});
        while (!scan->is_done()) {
            EXPECT_TRUE(
                scan->read_slice(*shard().view(), revision(), shard().cleared_below()).ok());
            recorder->moment = scan->moment();
            change(change_count);
            EXPECT_TRUE(scan->add_replaced(recorder->take()).ok());
            change(change_count);
        }
        return scan->take_outcome();
    }

    std::string random_query() {
        const auto key = [this] {
            return '\'' + key_of(random.below(kKeys)) + '\'';
        };
        const std::string a = std::to_string(random.below(100));
        const std::array<std::string, 8> filters{"a > " + a,
                                                 "b = 3",
                                                 "b in (1, 2, 7)",
                                                 "a < " + a + " or b = 2",
                                                 "a < 20 or a > " + a,
                                                 "a < " + a + " and key > " + key(),
                                                 "key < " + key() + " or key > " + key(),
                                                 "b = 1 and key < " + key()};
        constexpr std::array kOrders{"", " order by key desc", " order by a", " order by b desc"};
        constexpr std::array kLimits{"", " limit 3", " limit 40"};
        std::string rest = "where " + filters.at(random.below(filters.size()));
        rest += kOrders.at(random.below(kOrders.size()));
        return rest + kLimits.at(random.below(kLimits.size()));
    }

    Random random;

private:
    void change(int count) {
        for (; count > 0; --count) {
            if (random.chance(1, 8)) {
                erase(key_of(random.below(kKeys)));
            } else {
                write(random.below(kKeys));
            }
        }
    }

    const Bytes padding_;
    TableDefinitions tables_;
};

TEST(QueryScanCost, StaysWithinThreeScansAndWithinTheLimitOfAScan) {
    IndexedShard shard(1, 0);
    for (int number = 0; number < 200; ++number) {
        const std::string rest = shard.random_query();
        const QueryOutcome scanned = shard.read(shard.task_of(rest, /*uses_indexes=*/false));
        QueryTask task = shard.task_of(rest, /*uses_indexes=*/true);
        task.rows_max = scanned.partial.counts.read;

        const QueryOutcome found = shard.read(task);

        ASSERT_EQ(found.end, QueryOutcome::End::kComplete) << rest;
        ASSERT_EQ(found.partial.rows, scanned.partial.rows) << rest;
        ASSERT_LE(found.partial.counts.read + found.extra_count, (3 * task.rows_max) + 1) << rest;
    }
}

TEST(QueryScanCost, ARequiredIndexIsNeverLeftForAScan) {
    IndexedShard shard(1, 0);
    QueryTask task = shard.task_of("where a >= 0 limit 3", /*uses_indexes=*/true);
    EXPECT_EQ(shard.read(task).index_id, 0U);

    task.requires_index = true;
    const QueryOutcome found = shard.read(task);

    EXPECT_NE(found.index_id, 0U);
    EXPECT_EQ(found.partial.counts.read + found.extra_count, IndexedShard::kKeys);
}

TEST(QueryScanCost, AReverseScanStartsAtTheLastKey) {
    IndexedShard shard(1, 0);

    const QueryOutcome found =
        shard.read(shard.task_of("order by key desc limit 10", /*uses_indexes=*/false));

    EXPECT_EQ(found.partial.counts.read, 11U);
}

TEST(QueryScanMoment, HoldsWhicheverPathFinishesFirst) {
    IndexedShard shard(2, 4096);
    std::set<bool> winners;
    for (int number = 0; number < 80; ++number) {
        const std::string rest = shard.random_query();
        const QueryOutcome expected = shard.read(shard.task_of(rest, /*uses_indexes=*/false));

        const QueryOutcome found = shard.read(shard.task_of(rest, /*uses_indexes=*/true), 4);

        ASSERT_EQ(found.partial.rows, expected.partial.rows) << rest;
        winners.insert(found.index_id != 0);
    }
    EXPECT_EQ(winners.size(), 2U);
}

// A page hides a row that comes twice, but a count does not.
TEST(QueryScanMoment, CountsARowOfTwoLookupsOnce) {
    IndexedShard shard(3, 4096);
    const query::Query count =
        query::parse_sql("select count(*), sum(a) from t where a < 50 or b < 5 or a < 70").value();
    for (int number = 0; number < 5; ++number) {
        QueryTask task = shard.task_of("", /*uses_indexes=*/false);
        task.query = count;
        const QueryOutcome expected = shard.read(task);
        task.index_ids = shard.task_of("", /*uses_indexes=*/true).index_ids;
        task.requires_index = number % 2 == 0;

        QueryOutcome found = shard.read(task, 10);

        found.partial.counts = expected.partial.counts;
        EXPECT_EQ(encode_fields(found.partial), encode_fields(expected.partial));
    }
}

}  // namespace
}  // namespace kvstore::mvcc
