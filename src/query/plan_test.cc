#include "query/plan.h"

#include <gtest/gtest.h>

#include "base/random.h"
#include "query/sql.h"
#include "query/testing/model_table.h"

namespace kvstore::query {
namespace {

using testing::ModelTable;

// Values of all types, and strings that differ only beyond what an entry holds.
class MixedValues {
public:
    explicit MixedValues(std::uint64_t seed) : random(seed) {}

    std::string pick(std::initializer_list<const char*> all) {
        return std::data(all)[random.below(all.size())];
    }
    std::string field() { return pick({"a", "b", "c"}); }
    std::string scalar(char quote) {
        if (random.chance(1, 2)) {
            return pick({"true", "false", "-1", "0", "1", "1.0", "1.5", "9007199254740993"});
        }
        const std::size_t length = random.chance(1, 2) ? kIndexedBytesMax - 1 : 0;
        return quote + std::string(length, 'x') + pick({"", "a", "b", "aa", "ab", "é", "éa"}) +
               quote;
    }
    std::string value() {
        if (random.chance(2, 3)) {
            return random.chance(1, 5) ? pick({"null", "{}", R"({"x":1})", R"("\u0000")"})
                                       : scalar('"');
        }
        std::string array = "[null";
        for (std::uint64_t left = random.chance(1, 20) ? kIndexedItemsMax : random.below(4);
             left > 0;
             --left) {
            array += ',' + scalar('"');
        }
        return array + ']';
    }
    std::string test() {
        switch (random.below(6)) {
            case 0: return field() + " is null";
            case 1: return "contains(" + field() + ", " + scalar('\'') + ')';
            case 2:
                return field() + " in (" + scalar('\'') + ", " + scalar('\'') + ", " +
                       scalar('\'') + ')';
            case 3:
                return field() + " like '" +
                       std::string(random.below(2) * (kIndexedBytesMax - 1), 'x') +
                       pick({"%'", "a%'", "aa%'"});
            default: return field() + pick({" = ", " < ", " <= ", " > ", " >= "}) + scalar('\'');
        }
    }
    std::string sql() {
        std::string text = "select key from t";
        for (std::uint64_t count = random.below(3), i = 0; i < count; ++i) {
            text += (i == 0 ? " where " : pick({" and ", " and ", " or "})) + test();
        }
        for (std::uint64_t count = random.below(3), i = 0; i < count; ++i) {
            text +=
                (i == 0 ? " order by " : ", ") + pick({"a", "b", "c", "key"}) + pick({"", " desc"});
        }
        return text + pick({"", " limit 9"});
    }

    Random random;
};

TEST(Plan, GivesTheRowsOfAScanForValuesOfEveryKind) {
    std::size_t indexed_count = 0;
    for (std::uint64_t seed = testing::first_seed(); seed < testing::first_seed() + 10; ++seed) {
        MixedValues values(seed);
        ModelTable table({"a", "b,a", "a,b,c", "c,b"}, 1 + values.random.below(3));
        for (int number = 0; number < 80; ++number) {
            table.put(std::string(values.random.below(2) * kIndexedBytesMax, 'k') +
                          std::to_string(number),
                      number == 0 ? "plain"
                                  : R"({"a":)" + values.value() + R"(,"b":)" + values.value() +
                                        R"(,"c":)" + values.value() + '}');
        }
        for (int number = 0; number < 150; ++number) {
            const std::string sql = values.sql();
            const auto indexed =
                table.run_sql(sql, {.page_rows = values.random.between(1, 12), .page_bytes = 3000});

            ASSERT_EQ(indexed->rows, table.run_sql(sql, {.uses_indexes = false})->rows)
                << "KVSTORE_SEED=" << seed << ": " << sql;
            indexed_count += !indexed->index.empty() && !indexed->rows.empty() ? 1U : 0U;
        }
    }
    EXPECT_GT(indexed_count, 500U);
}

TEST(Plan, ReadsLittleMoreThanTheRowsOfThePage) {
    ModelTable table({"status,at", "at", "tags"});
    for (int number = 1000; number < 2000; ++number) {
        table.put(std::to_string(number),
                  R"({"status":)" + std::to_string(number % 2) + R"(,"at":)" +
                      std::to_string(number) + R"(,"tags":[)" + std::to_string(number / 5) + "]}");
    }
    for (const auto& [rest, index] : std::initializer_list<std::pair<std::string, const char*>>{
             {"where status = 1 order by at desc limit 5", "status,at"},
             {"where status = 1 and at > 1990", "status,at"},
             {"where at between 1500 and 1504", "at"},
             {"order by at limit 5", "at"},
             {"where contains(tags, 300)", "tags"},
             {"where key > '1500' limit 5", ""},
             {"where key in ('1000', '1001', '1500', '1998', '1999') order by at", ""},
             {"order by key desc limit 5", ""},
             {"where key = '1000' or key > '1995'", ""},
             {"where status = 1 and at in (1001, 1003, 1005, 1007, 1009) order by at", "status,at"},
             {"where at = 1000 or at = 1999 or at between 1500 and 1502", "at"},
             {"where at < 1002 or at > 1996", "at"},
             {"where at = 5 or contains(tags, 300)", "at"}}) {
        const auto outcome = table.run_sql("select key from t " + rest);

        EXPECT_EQ(outcome->index, index) << rest;
        EXPECT_EQ(outcome->rows.size(), 5U) << rest;
        EXPECT_LE(outcome->read_count, 6U) << rest;
    }
}

TEST(Plan, ContinuesAtTheCursor) {
    ModelTable table({"at"});
    for (int number = 0; number < 500; ++number) {
        table.put(std::to_string(number), R"({"at":)" + std::to_string(number / 100) + '}');
    }
    for (const char* sql : {"select key from t",
                            "select key from t where at >= 0 order by at",
                            "select key from t order by at desc"}) {
        const auto outcome = table.run_sql(sql, {.page_rows = 10});

        EXPECT_EQ(outcome->page_count, 50U) << sql;
        EXPECT_LE(outcome->read_count, 600U) << sql;
    }
}

std::string suggested(std::string_view rest, const std::vector<Index>& existing = {}) {
    const Query query = *parse_sql("select * from t " + std::string(rest));
    std::string text;
    for (const Index& index : suggest_indexes(query, existing)) {
        text += quoted_fields(index) + ';';
    }
    return text;
}

TEST(Plan, SuggestsTheFixedFieldsAndThenARangeOrTheOrder) {
    EXPECT_EQ(suggested("where a > 1 and b = 2 and c < 3 and key > 'k' order by d"), "b,a;");
    EXPECT_EQ(suggested("where b = 2 order by d"), "b,d;");
    EXPECT_EQ(suggested("where a = 1 or a > 5"), "a;");
    EXPECT_EQ(suggested("where a = 1 or b = 2"), "a;b;");
}

TEST(Plan, SuggestsNoIndexThatWouldNotBeBetter) {
    const Index a{.indexed = {*Field::parse("a")}};
    const Index b_a{.indexed = {*Field::parse("b"), *Field::parse("a")}};

    EXPECT_EQ(suggested("where a = 1 and key in ('k', 'l')"), "");
    EXPECT_EQ(suggested("where a = 1 or b != 2"), "");
    EXPECT_EQ(suggested("where a = 1 and b = 2", {b_a}), "");
    EXPECT_EQ(suggested("where a = 1 or b = 2", {a}), "b;");
}

TEST(Plan, QuotesTheNamesOfASuggestion) {
    EXPECT_EQ(suggested(R"(where "Major Genre" = 1 and a."b.""c" = 2 and value.key = 3)"),
              R"("Major Genre",a."b.""c",value.key;)");
}

TEST(Index, HasTheStoredLayout) {
    using std::string_literals::operator""s;
    JsonParser parser;
    const Index index{.indexed = {*Field::parse("a"), *Field::parse("b")}};
    const Row row{.key = "k", .object = parse_object(parser, R"({"b":[true,true,null]})")};

    EXPECT_EQ(entries_of(index, row),
              (std::vector{"\0\x01\x05\0\x04k\0\x01"s, "\x02\x01\x02\x01\x04k\0\x01"s}));
}

}  // namespace
}  // namespace kvstore::query
