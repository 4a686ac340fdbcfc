// Issue 71: an index never makes a query much more expensive, and paging is linear.
#include "query/reading/page_reader.h"

#include <cstdlib>
#include <memory>

#include <gtest/gtest.h>

#include "base/parse.h"
#include "base/random.h"
#include "query/testing/model_table.h"

namespace kvstore::query {
namespace {

using testing::ModelTable;

std::string row_key(std::uint64_t number) {
    return std::to_string(100'000 + number);
}

// `up` and `down` follow the keys, `any` and `few` do not, and `odd` has several types.
std::unique_ptr<ModelTable> numbered_table(std::uint64_t count,
                                           std::size_t shard_count,
                                           Random& random) {
    auto table = std::make_unique<ModelTable>(
        std::vector<std::string>{"up", "down", "any", "few", "few,any", "tags", "odd"},
        shard_count);
    for (std::uint64_t i = 0; i < count; ++i) {
        const auto member = [](const std::string& name, std::uint64_t value) {
            return '"' + name + "\":" + std::to_string(value) + ',';
        };
        const std::string small = std::to_string(random.below(5));
        std::string row = '{' + member("up", i) + member("down", count - i);
        row += member("any", random.below(count));
        row += member("few", random.below(5));
        row += member("plain", random.below(count));
        row.append(R"("odd":)") += random.chance(1, 2) ? small : '"' + small + '"';
        row.append(R"(,"tags":[)").append(small) += ',' + std::to_string(random.below(count));
        table->put(row_key(i), row + "]}");
    }
    return table;
}

class CostlyQueries {
public:
    CostlyQueries(Random& random, std::uint64_t row_count)
        : random_(random), row_count_(row_count) {}

    std::string next() {
        const bool is_grouped = random_.chance(1, 8);
        std::string sql = is_grouped ? "select count(*) from t" : "select key from t";
        sql += random_.chance(9, 10) ? " where " + condition(0) : "";
        if (!is_grouped && random_.chance(1, 2)) {
            sql += " order by " + pick({"key", "key", "up", "any", "few", "plain"}) +
                   pick({"", " desc"});
        }
        return sql + pick({"", "", " limit 1", " limit 20", " limit 100"});
    }

private:
    std::string pick(std::initializer_list<const char*> all) {
        return std::data(all)[random_.below(all.size())];
    }
    // Often near an end, so that a range has very few or nearly all rows.
    std::uint64_t number() {
        const std::uint64_t near = random_.below(1 + (row_count_ >> random_.below(8)));
        return random_.chance(1, 2) ? near : row_count_ - near;
    }
    std::string key() { return '\'' + row_key(number()) + '\''; }

    std::string test() {
        const std::string sign = pick({" < ", " > ", " >= ", " = "});
        const std::string small = std::to_string(random_.below(6));
        switch (random_.below(10)) {
            case 0: return "key" + sign + key();
            case 1: return "key in (" + key() + ',' + key() + ')';
            case 2: return pick({"few", "odd"}) + sign + small;
            case 3: return "few in (1, 3, " + small + ')';
            case 4: return "contains(tags, " + small + ')';
            case 5: return pick({"odd is null", "few != 1", "few = 2"});
            default: return pick({"up", "down", "any", "plain"}) + sign + std::to_string(number());
        }
    }

    std::string condition(std::size_t depth) {
        if (depth == 2 || random_.chance(1 + depth, 3)) {
            return test();
        }
        return '(' + condition(depth + 1) + pick({" and ", " or "}) + condition(depth + 1) + ')';
    }

    Random& random_;
    const std::uint64_t row_count_;
};

// KVSTORE_QUERIES=100000 runs the check of the issue.
TEST(PageReader, ReadsAtMostThreeTimesTheKeysOfAScanPlusAHundred) {
    constexpr std::uint64_t kQueriesOfATable = 100;
    const char* const wanted =
        std::getenv("KVSTORE_QUERIES");  // NOLINT(concurrency-mt-unsafe): one thread
    const std::uint64_t count = parse_uint64(wanted != nullptr ? wanted : "").value_or(200);
    for (std::uint64_t seed = testing::first_seed();
         seed < testing::first_seed() + (count / kQueriesOfATable);
         ++seed) {
        Random random(seed);
        const std::uint64_t row_count = random.between(100, 800);
        const auto table =
            numbered_table(row_count, random.chance(1, 2) ? 1 : random.between(2, 20), random);
        CostlyQueries queries(random, row_count);
        for (std::uint64_t number = 0; number < kQueriesOfATable; ++number) {
            const std::string sql = queries.next();
            const bool is_by_key = !sql.contains("order by");
            testing::RunOptions options{.page_rows = random.chance(1, 3)
                                                         ? kPageRowsMax
                                                         : random.between(is_by_key ? 1 : 40, 150),
                                        .page_bytes = random.chance(1, 8) ? 2000 : kPageBytesMax};
            SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed) + ", pages of " +
                         std::to_string(options.page_rows) + ": " + sql);

            const auto indexed = table->run_sql(sql, options);
            options.uses_indexes = false;
            const auto scanned = table->run_sql(sql, options);

            ASSERT_EQ(indexed->rows, scanned->rows);
            EXPECT_LE(indexed->read_count, (3 * scanned->read_count) + 100);
            EXPECT_LE(indexed->charged_count, scanned->read_count);
        }
    }
}

TEST(PageReader, ReadsAllPagesForAboutTheKeysOfTheTable) {
    constexpr std::uint64_t kRows = 2000;
    for (const std::size_t shard_count : {1U, 4U}) {
        Random random(1);
        const auto table = numbered_table(kRows, shard_count, random);
        for (const auto& [rest, tenths] : std::initializer_list<std::pair<std::string, unsigned>>{
                 {"where any > 10", 13},
                 {"where any > 1000", 17},
                 {"where any > 1700", 19},
                 {"where down > 1000", 22},
                 {"where few = 1", 4},
                 {"where few in (1, 2) order by few", 12},
                 {"where any > 10 order by key desc", 13},
                 {"order by any desc", 21},
                 {"order by up", 28}}) {
            const auto outcome = table->run_sql("select key from t " + rest, {.page_rows = 100});

            EXPECT_LE(outcome->read_count, kRows * tenths / 10) << rest << ", " << shard_count;
        }
    }
}

TEST(PageReader, ScansANarrowRangeOfKeysThatAnOrderedIndexRarelyMeets) {
    Random random(1);
    const auto table = numbered_table(1000, 1, random);

    const auto outcome = table->run_sql(
        "select key from t where key between '100990' and '100999' order by up limit 1");

    EXPECT_EQ(outcome->rows, std::vector<std::string>{R"({"key":"100990"})"});
    EXPECT_LE(outcome->read_count, 30U);
}

TEST(ShardRounds, AskOnlyTheShardsThatAPageInTheOrderOfKeysNeeds) {
    Random random(1);
    const auto table = numbered_table(1000, 20, random);
    for (const char* const rest : {"limit 10",
                                   "order by key desc limit 10",
                                   "order by key desc, up limit 10",
                                   "where key in ('100000', '100999')",
                                   "where up = 1 or up = 998",
                                   "where up < 3 or down < 3"}) {
        EXPECT_LE(table->run_sql(std::string("select key from t ") + rest)->read_count, 11U)
            << rest;
    }
}

}  // namespace
}  // namespace kvstore::query
