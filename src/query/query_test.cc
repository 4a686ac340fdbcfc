// The two forms of a query, and their errors.
#include "query/query.h"

#include <gmock/gmock.h>

#include "query/ordered.h"
#include "query/sql.h"
#include "query/testing/model_table.h"

namespace kvstore::query {
namespace {

using ::testing::HasSubstr;
using testing::query_of;

std::string repeated(std::string_view text, std::size_t count) {
    std::string all;
    for (; count > 0; --count) {
        all += text;
    }
    return all;
}

TEST(Sql, GivesTheSameQueryAsJson) {
    const Result<Query> json = query_of(R"json({"table": "orders",
        "select": [{"field": "at", "left": 10, "as": "day"}, {"count": "*"}, {"sum": ["value", "key", "a.b"]}],
        "where": {"or": [{"field": "total", "ge": 1, "le": 2.5}, {"field": "tags", "contains": "it's"}]},
        "group_by": ["day"], "order_by": [{"count": "*", "descending": true}], "limit": 5})json");
    const Result<Query> sql = parse_sql(
        "\xef\xbb\xbf-- by day\r\nSELECT left(at, 10) AS day, Count(*), sum(value.key.\"a.b\") "
        "FROM orders\r\n"
        "WHERE (total <= 2.5 and total >= 1) or contains(tags, 'it''s') group by day order by "
        "count(*) desc limit 5;\n");

    ASSERT_EQ(json.status().message(), "");
    ASSERT_EQ(sql.status().message(), "");
    EXPECT_TRUE(*json == *sql);
    EXPECT_EQ(sql->select[2].name, "sum(value.key.a.b)");
}

TEST(Sql, NeverReadsAParameterAsText) {
    std::vector<Bytes> parameters(1);
    put_string(parameters[0], "x' or 'a' = 'a");

    const Result<Query> query = parse_sql("select key from t where name = ?", parameters);

    ASSERT_EQ(query->where.size(), 1U);
    EXPECT_EQ(query->where[0].constants, parameters);
    EXPECT_THAT(parse_sql("select key from t", parameters).status().message(),
                HasSubstr("more parameters"));
    EXPECT_THAT(parse_sql("select key from t where a like ?", parameters).status().message(),
                HasSubstr("starts_with"));
}

TEST(Sql, ErrorsSayWhatAndWhere) {
    for (const auto& [sql, message] : std::initializer_list<std::pair<const char*, const char*>>{
             {"", "line 1, column 1: expected 'select', found the end"},
             {"delete from t", "column 1: expected 'select', found 'delete'"},
             {"select a, from t",
              "column 11: expected a field (a keyword needs double quotes), found 'from'"},
             {"select a\nfrom t where a = \"x\"",
              "line 2, column 18: expected a text in single quotes"},
             {"select a from t where a = 'é",
              "column 27: expected a text in single quotes, a number, true, false or ?, found a "
              "quote that is not closed"},
             {"select \"é\" from t where a = ‘x’",
              "column 29: expected a text in single quotes, a number, true, false or ?, found '‘'; "
              "use plain quotes"},
             {"select a from t where a = null",
              "column 27: the test of 'a' compares with null; use `is null`"},
             {"select a from t where a = 1e999", "column 27: '1e999' is malformed or too large"},
             {"select a from t where a = ?", "column 27: this question mark has no parameter"},
             {"select a from t where a like '%x'", "column 30: `like` takes only 'prefix%'"},
             {"select a from t where a like 'a_%'", "`like` takes only 'prefix%'"},
             {"select a as b from t order by t.b", "rename the column"},
             {"select distinct a from t", "use `group by`"},
             {"select a from t order by 1", "name the column"},
             {"select a b from t", "`as` before the name"},
             {"select a from t where a == 1", "equality is written ="},
             {"select a from order:*", R"(as in from "order:*")"},
             {"select count(*) from t order by count", "as in count(*)"},
             {"select a from t where a", "column 24: expected a test"},
             {"select a from t where lower(a) = 'x'",
              "column 23: the function 'lower' is not supported here"},
             {"select a from t join u", "column 17: 'join' is not supported"},
             {"select a from t limit 1 offset 1", "continue with the cursor"},
             {"select a from t limit -1", "column 23: expected an integer from 0"},
             {"select a from t; select", "column 18: expected the end"},
             {"select key.a from t", "column 8: 'key' is a built-in field; write value.key"},
             {"select a, count(*) from t", "'a' has many values in a group"},
             {"select * from t group by a", "must name its columns"},
             {"select a, b as a from t", "two columns are called 'a'"}}) {
        EXPECT_THAT(parse_sql(sql).status().message(), HasSubstr(message)) << sql;
    }
}

TEST(Sql, RefusesWhatIsBeyondItsLimits) {
    const std::string start = "select a from t where ";
    for (const std::string& sql : {start + repeated("(", 100'000),
                                   start + repeated("not ", 100'000),
                                   start + repeated("a = 1 or ", 100'000),
                                   start + "a in (" + repeated("1,", 10'001),
                                   "select " + repeated("a,", 300) + "a from t",
                                   repeated(" ", kSqlBytesMax + 1)}) {
        EXPECT_EQ(parse_sql(sql).status().code(), Code::kTooLarge) << sql.substr(0, 40);
    }
    EXPECT_TRUE(parse_sql(start + repeated("(", 32) + "a = 1" + repeated(")", 32)).ok());
    EXPECT_TRUE(parse_sql(start + repeated("a = 1 or ", 1000) + "a = 1").ok());
}

TEST(JsonQuery, ErrorsSayWhatAndWhere) {
    for (const auto& [json, message] : std::initializer_list<std::pair<const char*, const char*>>{
             {"[]", "the query: must be an object, not an array"},
             {R"({"filter": {}})", "'filter' is not known; valid names: sql table select where"},
             {R"({"limit": 1, "limit": 2})", "the member 'limit' twice"},
             {R"({"sql": "select a from t", "limit": 1})",
              "a query with `sql`: 'limit' is not known"},
             {R"({"parameters": [1]})", "'parameters' is not known"},
             {R"({"limit": "1"})", "limit: must be an integer"},
             {R"({"select": "a"})", "select: must be an array"},
             {R"({"select": ["*"]})", "select[0]: for all fields"},
             {R"({"select": ["a..b"]})", "select[0]: 'a..b' is no field"},
             {R"({"select": [{"min": "a", "max": "a"}]})", "select[0]: needs exactly one of"},
             {R"({"order_by": [{"field": "a", "descending": "yes"}]})",
              "order_by[0].descending: must be a boolean"},
             {R"({"where": {"field": "a"}})", "where: needs a test"},
             {R"({"where": {"eq": 1}})", "where: needs the member 'field'"},
             {R"({"where": {"not": {"field": "a", "eq": 1}, "field": "b"}})",
              "'not' must be the only member"},
             {R"({"where": {"and": [{"field": "a", "eq": 1}, {"field": "b", "eq": [1]}]}})",
              "where.and[1].eq: the test of 'b' needs a string"},
             {R"({"where": {"field": "a", "starts_with": 1}})", "needs a string as the prefix"}}) {
        EXPECT_THAT(query_of(json).status().message(), HasSubstr(message)) << json;
    }
}

TEST(Query, ReadsValuesOnlyIfItNamesThem) {
    EXPECT_FALSE(parse_sql("select left(key, 3), count(*), sum(_size) from t where not _length > 1 "
                           "group by left(key, 3)")
                     ->reads_values());
    for (const char* sql : {"select * from t",
                            "select key from t where a = 1",
                            "select key from t order by a",
                            "select count(*) from t group by a"}) {
        EXPECT_TRUE(parse_sql(sql)->reads_values()) << sql;
    }
}

}  // namespace
}  // namespace kvstore::query
