// The two forms of a query, and their errors.
#include "query/query.h"

#include <gmock/gmock.h>

#include "query/sql.h"
#include "query/testing/model_table.h"
#include "query/values/ordered.h"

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
    EXPECT_EQ(parse_sql("select ? as p from t", parameters)->shape("t"), "select ? from t");
}

TEST(Sql, ErrorsSayWhatAndWhere) {
    for (const auto& [sql, message] : std::initializer_list<std::pair<const char*, const char*>>{
             {"", "line 1, column 1: expected 'select', found the end"},
             {"delete from t", "column 1: a query only reads"},
             {"insert into t values (1)", "a query only reads"},
             {"select a, from t",
              "column 11: expected a field or a value (a keyword needs double quotes), found "
              "'from'"},
             {"select distinct from t", "a keyword needs double quotes"},
             {"select a\nfrom t where a = 'é",
              "line 2, column 18: expected a field or a value, found a quote that is not closed"},
             {"select a from t /* b", "found a comment that is not closed"},
             {"select \"é\" from t where a = ‘x’",
              "column 29: expected a field or a value, found '‘'; use plain quotes"},
             {"select a from t where a = null",
              "column 27: the test of 'a' compares with null; use `is null`"},
             {"select a from t where a > 2026-10-15", "column 27: a date needs single quotes"},
             {"select a from t where a = 1e999", "column 27: '1e999' is malformed or too large"},
             {"select a from t where a = ?", "column 27: this question mark has no parameter"},
             {"select a from t where a like 1", "column 30: the pattern of `like` must be a text"},
             {"select a from t where a like 'x!' escape '!'", "ends with its escape character"},
             {"select a from t where a like 'x' escape 'ab'", "`escape` takes one character"},
             {"select a from t order by 2",
              "column 26: expected the position of a column, from 1 to 1"},
             {"select a from t order by 'a'", "a name takes double quotes"},
             {"select a from order:*", R"(as in from "order:*")"},
             {"select a from my-table", "a name with a hyphen takes double quotes"},
             {"select count(*) from t order by count", "as in count(*)"},
             {"select lowr(a) from t",
              "column 8: the function 'lowr' is not supported; did you mean 'lower'?"},
             {"select substr(a) from t", "'substr' takes 2 to 3 arguments, not 1"},
             {"select 'a' + 1 from t", "it takes numbers"},
             {"select date(a, '1 fortnight') from t", "the function 'date' has a wrong argument"},
             {"select strftime('%Q', a) from t", "formats with %Y"},
             {"select a from t where a > now() - interval '1 day'", "write date(x, '-7 days')"},
             {"select case when a then 1 from t", "expected 'end'"},
             {"select a from t join u", "column 17: joins are not supported"},
             {"select a from t x left join u", "joins are not supported"},
             {"select a from t, u", "joins are not supported"},
             {"select a from (select a from t)", "subqueries are not supported"},
             {"select a from t where a in (select a from u)", "subqueries are not supported"},
             {"select a from t where a > (select avg(a) from t)", "subqueries are not supported"},
             {"with u as (select a from t) select a from u", "subqueries are not supported"},
             {"select a from t union select a from u", "'union' is not supported"},
             {"select sum(a) over () from t", "window functions are not supported"},
             {"select a from t where sum(a) > 1", "test it in `having`"},
             {"select sum(a) from t group by 1", "`group by` takes no aggregate"},
             {"select max(count(a)) from t", "an aggregate cannot take another"},
             {"select a from t group by a having b > 1", "'b' has many values in a group"},
             {"select distinct a from t order by b", "`order by` takes only columns"},
             {"select a from t limit 1, 2", "`limit COUNT offset SKIPPED`"},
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
    for (const std::string& sql :
         {start + repeated("(", 100'000),
          start + repeated("not ", 100'000),
          start + repeated("a = 1 or ", 100'000),
          start + "a in (" + repeated("1,", 10'001),
          start + repeated("- ", 100'000),
          start + repeated("abs(", 100'000),
          start + repeated("case when ", 100'000),
          start + repeated("a + ", 100'000),
          start + "a" + repeated(" is null", 100'000),
          start + "a" + repeated("::text", 100'000),
          start + "concat(" + repeated("a,", 4096) + "a) = ''",
          start + "a like '" + repeated("%a", 513) + "'",
          "select concat(" + repeated("a,", 2000) + "a) c from t order by c || c || c",
          "select " + repeated("a,", 300) + "a from t",
          repeated(" ", kSqlBytesMax + 1)}) {
        EXPECT_EQ(parse_sql(sql).status().code(), Code::kTooLarge) << sql.substr(0, 40);
    }
    EXPECT_TRUE(parse_sql(start + repeated("(", 32) + "a = 1" + repeated(")", 32)).ok());
    EXPECT_TRUE(parse_sql(start + repeated("a = 1 or ", 1000) + "a = 1").ok());
}

TEST(Sql, ReservesNoWordThatWasAName) {
    for (const std::string word :
         {"case",  "when",   "then",     "else",         "end",    "having", "offset",
          "limit", "escape", "ilike",    "like",         "in",     "is",     "nulls",
          "first", "date",   "interval", "cast",         "exists", "filter", "over",
          "left",  "join",   "with",     "current_date", "all",    "order"}) {
        std::string sql =
            "select @, t.@ as b, sum(@) from t where @ = 1 and @ in (1) and not @ like 'a%' or @ "
            "is null or @ not between 1 and 2 or @.@ < 1 group by @ order by @ desc, @ limit 1";
        std::string quoted = sql;
        for (std::size_t at = 0; (at = sql.find('@')) != std::string::npos;) {
            sql.replace(at, 1, word);
            quoted.replace(quoted.find('@'), 1, '"' + word + '"');
        }
        const Result<Query> query = parse_sql(sql);

        ASSERT_EQ(query.status().message(), "") << sql;
        EXPECT_TRUE(*query == *parse_sql(quoted)) << sql;
        EXPECT_FALSE(query->needs_level_4()) << sql;
    }
}

TEST(Sql, GivesPlainConditionsWhereItCan) {
    for (const auto& [written, plain] : std::initializer_list<std::pair<const char*, const char*>>{
             {"5 < n", "n > 5"},
             {"(m.n) == 2 * 3 - 1", "n = 5"},
             {"n", "n = true"},
             {"s like 'abc'", "s = 'abc'"},
             {"s like 'a!_%' escape '!'", "starts_with(s, 'a_')"},
             {"s >= date('2026-03-01', '-1 day')", "s >= '2026-02-28'"}}) {
        EXPECT_TRUE(*parse_sql(std::string("select count(1) as c from t m where ") + written) ==
                    *parse_sql(std::string("select count(*) as c from t where ") + plain))
            << written;
    }
    EXPECT_TRUE(parse_sql("select a from t where s like 'abc%x'")->where.at(1) ==
                parse_sql("select a from t where s like 'abc%'")->where.at(0));
}

TEST(Query, HasTheBytesOfLevel3UnlessItNeedsLevel4) {
    const Query query = *parse_sql("select a from t where a is null order by a desc limit 7");
    const Bytes field("\0\1\1a\0", 5);
    const Bytes zero(1, '\0');

    EXPECT_EQ(encode_fields(query),
              "\1t\1\1a" + zero + field + "\1\3" + field + zero + zero + zero + "\1" + zero +
                  field + "\1\1\7");
    for (const char* sql : {"select distinct a from t",
                            "select a from t offset 1",
                            "select a + 1 from t",
                            "select count(*) from t having count(*) > 1",
                            "select count(distinct a) from t",
                            "select left(a, 1) from t group by a",
                            "select a from t order by a nulls last",
                            "select cast(a as text) from t"}) {
        const Query other = *parse_sql(sql);
        EXPECT_TRUE(other.needs_level_4()) << sql;
        EXPECT_TRUE(*decode_fields<Query>(encode_fields(other), "a query") == other) << sql;
    }
}

TEST(Query, RefusesADeepFormulaFromAPeer) {
    const Bytes level = encode_fields(make_formula(Operation::kNot, Field()));
    const Bytes leaf = encode_fields(Field());
    const std::string start = level.substr(0, level.size() - leaf.size());

    EXPECT_TRUE(decode_fields<Field>(repeated(start, 99) + leaf, "a field").ok());
    EXPECT_FALSE(decode_fields<Field>(repeated(start, 100'000) + leaf, "a field").ok());
}

TEST(Query, HasAShapeWithoutConstants) {
    EXPECT_EQ(parse_sql("select distinct case when a in ('x', 'y') then 'secret' end, sum(b * 17) "
                        "from t where c like '%secret' and lower(d) = 'secret' group by 1 having "
                        "max(e) > 17 order by 2 desc limit 17 offset 17")
                  ->shape("t"),
              "select distinct case when a in (?) then ? else ? end, sum(b * ?) from t where c "
              "like ? and lower(d) = ? group by case when a in (?) then ? else ? end having max(e) "
              "> ? order by sum(b * ?) desc limit ? offset ?");
}

TEST(JsonQuery, HasDistinctHavingOffsetAndLike) {
    const Result<Query> json = query_of(R"({"table": "t", "distinct": true, "offset": 2,
        "select": ["a", {"count": "b", "distinct": true, "as": "n"}], "group_by": ["a"],
        "where": {"field": "c", "ilike": "%x"}, "having": {"field": "n", "gt": 1}})");

    ASSERT_EQ(json.status().message(), "");
    EXPECT_TRUE(*json == *parse_sql("select distinct a, count(distinct b) n from t where c ilike "
                                    "'%x' group by a having n > 1 offset 2"));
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
