#include "query/collector.h"

#include <gmock/gmock.h>

#include "query/sql.h"
#include "query/testing/model_table.h"

namespace kvstore::query {
namespace {

using ::testing::ElementsAre;
using testing::ModelTable;

// The keys are a, b, c and so on, and each has the member x.
std::vector<std::string> rows_of(const std::vector<std::string>& values,
                                 std::string_view sql,
                                 std::size_t shard_count = 1) {
    ModelTable table({}, shard_count);
    Bytes key = "a";
    for (const std::string& value : values) {
        table.put(key, R"({"x":)" + value + "}");
        ++key[0];
    }
    const auto outcome = table.run_sql(sql);
    return outcome.ok() ? outcome->rows : std::vector{outcome.status().to_string()};
}

TEST(Filter, IsUnknownForNullAndForAnotherType) {
    const std::vector<std::string> values{"1", "2", R"("1")", "null", "true", "[1]"};
    const auto count = [&values](const std::string& where) {
        return rows_of(values, "select count(*) as n from t where " + where).at(0);
    };

    EXPECT_EQ(count("x != 1"), R"({"n":1})");
    EXPECT_EQ(count("not (x < 2 or x >= 2)"), R"({"n":0})");
    EXPECT_EQ(count("x in (1, '1')"), R"({"n":2})");
    EXPECT_EQ(count("x not in (1, 'z')"), R"({"n":0})");
    EXPECT_EQ(count("contains(x, 1.0)"), R"({"n":1})");
    EXPECT_EQ(count("not contains(x, 2)"), R"({"n":1})");
    EXPECT_EQ(count("x.y is null and y is null"), R"({"n":6})");
}

TEST(Sum, IsExactForIntegersOf64Bits) {
    EXPECT_THAT(rows_of({"18446744073709551615",
                         "18446744073709551615",
                         "-9223372036854775808",
                         "-9223372036854775808"},
                        "select sum(x) as s from t"),
                ElementsAre(R"({"s":18446744073709551614})"));
}

TEST(Sum, DoesNotDependOnTheOrderOrTheShards) {
    std::vector<std::string> values{"-1e308", "-1e308", "0.1", "0.25", "1e308", "1e308"};
    for (std::size_t turn = 0; std::ranges::next_permutation(values).found; ++turn) {
        ASSERT_THAT(rows_of(values, "select sum(x) as s from t", 1 + (turn % 3)),
                    ElementsAre(R"({"s":0.35})"));
    }
}

TEST(Sum, BeyondADoubleIsAnError) {
    EXPECT_THAT(rows_of({"1e308", "1e308"}, "select sum(x) from t").at(0),
                ::testing::StartsWith("out of range"));
    EXPECT_THAT(rows_of({"1e308", "1e308"}, "select avg(x) as a from t"),
                ElementsAre(R"({"a":1e+308})"));
}

TEST(Aggregates, LeaveOutValuesThatDoNotSuitThem) {
    const char* const sql = "select count(x) as n, sum(x) as s, min(x) as lo, max(x) as hi from t";

    EXPECT_THAT(rows_of({"2", R"("a")", "null", "{}", "false"}, sql),
                ElementsAre(R"({"n":4,"s":2,"lo":false,"hi":"a"})"));
    EXPECT_THAT(rows_of({}, sql), ElementsAre(R"({"n":0,"s":null,"lo":null,"hi":null})"));
}

TEST(Collector, ShowsAKeyThatIsNotUtf8AsBase64AndOnlyBuiltInFieldsOfOtherValues) {
    ModelTable table;
    table.put("\xff", "plain");
    table.put("k", R"( {"z": 1, "key": "\u202e"})");

    EXPECT_THAT(
        table.run_sql("select key, value, value.key, _size from t")->rows,
        ElementsAre(R"({"key":"k","value":{"z":1,"key":"\u202e"},"value.key":"\u202e","_size":26})",
                    R"({"key_base64":"/w==","value":null,"value.key":null,"_size":5})"));
}

TEST(Collector, CountsValuesThatAreNoObjects) {
    const Query query = *parse_sql("select a from t");
    Collector collector(query, {});

    ASSERT_TRUE(collector.add({.key = "k"}).ok());

    EXPECT_EQ(collector.counts().not_json, 1U);
}

TEST(Collector, KeepsOnlyOnePageInMemory) {
    const Query query = *parse_sql("select key from t order by key desc");
    Collector collector(query, {.bytes_max = 1000});

    for (int number = 0; number < 5000; ++number) {
        ASSERT_TRUE(collector.add({.key = std::to_string(number)}).ok());
        ASSERT_LE(collector.bytes(), 1000U);
    }

    EXPECT_EQ(collector.take_page()->rows.at(0), R"({"key":"999"})");
}

TEST(Collector, RefusesTooManyGroups) {
    const Query query = *parse_sql("select count(*) from t group by key");
    Collector collector(query, {});
    std::size_t count = 0;

    while (collector.add({.key = std::to_string(count)}).ok()) {
        ASSERT_LE(++count, kGroupsMax);
    }

    EXPECT_EQ(count, kGroupsMax);
}

TEST(Cursor, IsRefusedForAnotherQuery) {
    const Query query = *parse_sql("select key from t where key > 'a'");
    Collector collector(query, {.rows_max = 1});
    ASSERT_TRUE(collector.add({.key = "b"}).ok() && collector.add({.key = "c"}).ok());
    const std::string cursor = collector.take_page()->cursor;

    EXPECT_TRUE(PageRequest::of(query, cursor).ok());
    EXPECT_FALSE(PageRequest::of(*parse_sql("select key from t where key > 'b'"), cursor).ok());
    EXPECT_FALSE(PageRequest::of(query, cursor.substr(1)).ok());
}

}  // namespace
}  // namespace kvstore::query
