// What a query makes of unusual values, and what it says about them.
#include "query/omissions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "query/collector.h"
#include "query/json_repair.h"
#include "query/sql.h"
#include "query/testing/model_table.h"

namespace kvstore::query {
namespace {

struct WarnedResult {
    std::string rows;
    std::string warnings;
};

// Each value is on a shard of its own, at the keys k0, k1 and so on.
WarnedResult run_on_values(const std::string& sql, const std::vector<std::string>& values) {
    const Query query = *decode_fields<Query>(encode_fields(parse_sql(sql).value()), "a query");
    Collector merger(query, {});
    JsonParser parser;
    for (std::size_t i = 0; i < values.size(); ++i) {
        const Bytes key = "k" + std::to_string(i);
        Row row{.key = key};
        read_json_row(parser, values[i], row);
        Collector shard(query, {});
        EXPECT_TRUE(shard.add(row).ok() && merger.merge(shard.take_partial()).ok());
    }
    const Page page = *merger.take_page();
    WarnedResult result;
    for (const std::string& row : page.rows) {
        result.rows += row;
    }
    for (const std::string& text :
         OmissionCounter(query).warnings(page.counts.omissions, /*schema=*/nullptr)) {
        result.warnings += text + '\n';
    }
    return result;
}

TEST(JsonRepair, ReplacesOnlyWhatTheParserRefuses) {
    for (const auto& [stored, read] : std::vector<std::pair<std::string, std::string>>{
             {R"("\ud83d")", "\"\ufffd\""},
             {R"("\ude00\ud83d\ude00\\ud83d,}")", "\"\ufffd\U0001f600\\\\ud83d,}\""},
             {R"({"\uD83D":1})", "{\"\ufffd\":1}"},
             {"[100000000000000000000, 18446744073709551615]", "[1e+20,18446744073709551615]"},
             {"[1e999,1e2,NaN,-Infinity,true]", "[null,100,null,null,true]"},
             {std::string(400, '9'), "null"},
             {std::string(99, '[') + std::string(99, ']'),
              std::string(31, '[') + "null" + std::string(31, ']')}}) {
        const std::string value = R"({"m":"x","\u0074":)" + stored + R"(,"n":1})";
        const WarnedResult other = run_on_values("select m from t where n = 1", {value});
        const WarnedResult own = run_on_values("select t from t", {value});

        EXPECT_EQ(other.rows + other.warnings, R"({"m":"x"})") << stored;
        EXPECT_EQ(own.rows, R"({"t":)" + read + "}");
        EXPECT_THAT(own.warnings, ::testing::StartsWith("'t' could not be read exactly in 1 row"));
    }
}

TEST(JsonRepair, LeavesEveryTruncatedValueUnread) {
    const std::string whole = R"({"a":["\ud83d\ud83d\ude00\\",1e999],"n":1})";
    for (std::size_t size = 1; size < whole.size(); ++size) {
        EXPECT_THAT(run_on_values("select key from t where n is not null", {whole.substr(0, size)})
                        .warnings,
                    ::testing::StartsWith("the value could not be read in 1 row (key 'k0')"));
    }
}

TEST(Cast, ConvertsAValueOrWarns) {
    for (const auto& [stored, type, read] : std::vector<std::array<std::string, 3>>{
             {R"(" +019.5 ")", "number", "19.5"},
             {R"("18446744073709551615")", "number", "18446744073709551615"},
             {R"("-2.9")", "integer", "-2"},
             {"-0.5", "INT", "0"},
             {"true", "number", "1"},
             {"[1.5]", "text", R"("[1.5]")"},
             {R"("0")", "boolean", "false"},
             {"2", "boolean", "null"},
             {R"("12 kg")", "number", "null"},
             {R"("nan")", "number", "null"},
             {R"("1e999")", "number", "null"},
             {R"("")", "number", "null"}}) {
        const WarnedResult result = run_on_values("select cast(a as " + type + ") as a from t",
                                                  {R"({"a":)" + stored + "}"});

        EXPECT_EQ(result.rows, R"({"a":)" + read + "}");
        EXPECT_EQ(result.warnings.empty(), read != "null") << stored;
    }
}

TEST(Cast, HasAJsonFormAndKeepsTheBytesOfOtherFields) {
    EXPECT_EQ(
        *parse_sql("select sum(cast(left(a, 4) as integer)) from t where cast(b as text) = '1'"),
        *testing::query_of(R"({"table": "t", "select": [{"sum": "a", "left": 4, "cast": "integer"}],
                  "where": {"field": "b", "cast": "text", "eq": "1"}})"));
    EXPECT_FALSE(parse_sql("select cast(a as blob) from t").ok());
    EXPECT_EQ(encode_fields(Field{.source = Field::Source::kKey, .left = 3}), Bytes("\1\0\3", 3));
}

TEST(Omissions, AreReportedOnlyWhereTheyCanChangeTheResult) {
    const std::vector<std::string> values{R"({"a":"19.5","p":"9","g":1,"value":3})",
                                          R"({"a":null,"p":"100","g":2,"_type":"x"})",
                                          R"({"a":"x","g":1})",
                                          R"({"a":4,"g":2})"};
    for (const auto& [sql, warning] : std::vector<std::pair<std::string, std::string>>{
             {"select sum(a) from t", "another type in 2 rows (such as key 'k0')"},
             {"select sum(a) from t where g = 2", ""},
             {"select key from t where not a > 1", "another type in 2 rows"},
             {"select key from t where a > 1 and g = 2", ""},
             {"select key from t where a = 1 or a = 'x'", ""},
             {"select key from t where key = 1", "another type in 4 rows"},
             {"select max(a) from t", "compared by type first"},
             {"select max(p) from t", "'cast(p as number)'"},
             {"select key from t order by p", "stored as text in 2 rows"},
             {"select max(cast(p as text)), max(cast(p as number)) from t", ""},
             {"select left(a, 1) from t", "null in 1 row (key 'k3')"},
             {"select avg(value) from t", "write value.value"},
             {"select key from t where _type = 'x'", "write value._type"},
             {"select _type, value._type from t", ""},
             {"select * from t", ""}}) {
        const std::string found = run_on_values(sql, values).warnings;

        EXPECT_THAT(found, ::testing::HasSubstr(warning)) << sql;
        EXPECT_EQ(found.empty(), warning.empty()) << sql << ": " << found;
    }
    EXPECT_NE(run_on_values("select sum(a) from t", {"text"}).warnings, "");
    EXPECT_EQ(run_on_values("select a from t where a > 1 and value is not null", {"text"}).warnings,
              "");
}

TEST(Omissions, AreCountedWithinFormulas) {
    const std::vector<std::string> values{R"({"a":1,"b":2})", R"({"a":"5","b":2})", R"({"b":2})"};
    for (const auto& [sql, warning] : std::initializer_list<std::pair<const char*, const char*>>{
             {"select a * b from t",
              "'a * b' counts as null in 1 row (key 'k1'): it takes numbers"},
             {"select key from t where a < b",
              "'a < b' counts as null in 1 row (key 'k1'): it compares"},
             {"select sum(coalesce(a, 0)) from t", "in 1 row (key 'k1'): its type does not suit"},
             {"select sum(distinct a) from t", "in 1 row (key 'k1')"},
             {"select key from t where a like '%5'", "in 1 row (key 'k0'): it takes texts"},
             {"select sum(a) / count(*) from t",
              "'a' is used as a number, but has another type in 1 row"},
             {"select b from t group by b having max(a) > 1", "'max(a)' counts as null in 1 row"},
             {"select date(a) from t", "in 2 rows (such as key 'k0'): it takes a date"}}) {
        EXPECT_THAT(run_on_values(sql, values).warnings, ::testing::HasSubstr(warning)) << sql;
    }
    EXPECT_EQ(run_on_values("select cast(a as number) * b from t", values).warnings, "");
    EXPECT_EQ(run_on_values("select key from t where a + 1 > 0 and key = 'k0'", values).warnings,
              "");
    EXPECT_THAT(run_on_values("select a + 1 from t", {"plain"}).warnings,
                ::testing::HasSubstr("no JSON object or hash in 1 row"));
    EXPECT_THAT(run_on_values("select key from t where a + 1 > 0", {R"({"a":1e999})"}).warnings,
                ::testing::HasSubstr("'a' could not be read exactly"));
}

TEST(Cast, OfValueReadsAPlainString) {
    const std::vector<std::string> values{"hello", "41.5", R"({"b":1,"a":2})"};
    const WarnedResult text = run_on_values("select cast(value as text) as v from t", values);
    const WarnedResult sum = run_on_values("select sum(cast(value as number)) as s from t", values);
    const WarnedResult shown = run_on_values(*with_plain_strings("select * from t"), values);

    EXPECT_EQ(text.rows + text.warnings, R"({"v":"hello"}{"v":"41.5"}{"v":"{\"b\":1,\"a\":2}"})");
    EXPECT_EQ(sum.rows, R"({"s":41.5})");
    EXPECT_THAT(sum.warnings, ::testing::HasSubstr("counts as null in 2 rows (such as key 'k0')"));
    EXPECT_EQ(
        shown.rows + shown.warnings,
        R"({"key":"k0","value":"hello"}{"key":"k1","value":"41.5"}{"key":"k2","value":{"b":1,"a":2}})");
    EXPECT_EQ(run_on_values("select value from t", {"hello"}).rows, R"({"value":null})");
}

}  // namespace
}  // namespace kvstore::query
