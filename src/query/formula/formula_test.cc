// Everyday statements, the functions where SQLite is no reference, and the limits of formulas.
#include <gmock/gmock.h>

#include "query/sql.h"
#include "query/testing/model_table.h"

namespace kvstore::query {
namespace {

using Examples = std::initializer_list<std::pair<const char*, const char*>>;

// Cells with commas between them, and rows with semicolons; or the error.
std::string cells_text(testing::ModelTable& table,
                       const std::string& sql,
                       std::size_t page_rows = 2) {
    const auto outcome = table.run_sql(sql, {.page_rows = page_rows});
    if (!outcome.ok()) {
        return std::string(outcome.status().message());
    }
    JsonParser parser;
    std::string text;
    for (const std::string& row : outcome->rows) {
        std::string_view separator = &row == outcome->rows.data() ? "" : ";";
        for (const JsonMember& member : parser.parse(row)->members()) {
            text += std::exchange(separator, ",");
            if (member.value.is(Json::Type::kString)) {
                text += member.value.as_string();
            } else {
                append_json(text, member.value);
            }
        }
    }
    return text;
}

// Of an expression over the member `x`.
std::string computed_text(const std::string& expression, const std::string& x) {
    testing::ModelTable table;
    table.put("k", R"({"x":)" + x + "}");
    return cells_text(table, "select " + expression + " as c from t");
}

void expect_of_movies(Examples examples) {
    testing::ModelTable table({"year"}, 3);
    table.put(
        "m1",
        R"({"title":"Up","genre":"family","year":2009,"cost":175,"gross":735,"rating":8.3,"seen":true,"at":"2026-01-05T20:00:00Z"})");
    table.put(
        "m2",
        R"({"title":"The Room","genre":"drama","year":2003,"cost":6,"gross":5,"rating":3.6,"seen":false,"at":"2026-01-31"})");
    table.put(
        "m3",
        R"({"title":"Amélie","genre":"comedy","year":2001,"cost":10,"gross":175,"rating":8.3,"seen":true,"at":"2026-02-14 19:30"})");
    table.put("m4",
              R"({"title":" The 100% Wolf ","genre":"family","year":2020,"cost":8,"zip":"0042"})");
    for (const auto& [sql, rows] : examples) {
        EXPECT_EQ(cells_text(table, sql), rows) << sql;
    }
}

TEST(EverydaySql, HasClausesSearchesAndArithmetic) {
    expect_of_movies(
        {{"select distinct genre from movies order by genre", "comedy;drama;family"},
         {"select distinct genre, seen from movies where year < 2010",
          "comedy,true;drama,false;family,true"},
         {"select count(1) from movies where 1;", "4"},
         {"select all lower(genre) g from movies order by left(g, 1) limit 2", "comedy;drama"},
         {"select count(distinct genre), count(distinct rating) from movies", "3,2"},
         {"select genre, count(*) from movies group by genre having count(*) > 1", "family,2"},
         {"select genre, sum(cost) cost from movies group by 1 having cost >= 10 order by 2 "
          "desc",
          "family,183;comedy,10"},
         {"select key from movies order by year limit 2 offset 1", "m2;m1"},
         {"select key from movies offset 3", "m4"},
         {"select key from movies where title like '%Room%'", "m2"},
         {"select key from movies where title like '_p'", "m1"},
         {"select key from movies where title not like '%The%'", "m1;m3"},
         {"select key from movies where title ilike '%AMÉL%'", "m3"},
         {R"(select key from movies where title like '%\%%' escape '\')", "m4"},
         {"select key from movies where gross > cost", "m1;m3"},
         {"select key from movies where 2005 < year", "m1;m4"},
         {"select gross - cost as profit from movies order by profit desc", "560;165;-1;null"},
         {"select round(gross / cost, 1) from movies where gross is not null", "4.2;0.8;17.5"},
         {"select key from movies where year % 2 = 0", "m4"},
         {"select year - year % 10 as decade, count(*) from movies group by decade",
          "2000,3;2020,1"}});
}

TEST(EverydaySql, HasFunctionsAliasesAndDates) {
    expect_of_movies(
        {{"select title || ' (' || year || ')' from movies limit 1", "Up (2009)"},
         {"select lower(title), upper(title), length(title) from movies where key = 'm3'",
          "amélie,AMÉLIE,6"},
         {"select upper(genre) as genre, count(*) from movies group by upper(genre) order by "
          "genre desc",
          "FAMILY,2;DRAMA,1;COMEDY,1"},
         {"select substr(title, 1, 3), instr(title, 'Room') from movies where key = 'm2'", "The,5"},
         {"select replace(trim(title), ' ', '_') from movies where key = 'm4'", "The_100%_Wolf"},
         {"select coalesce(rating, 0), ifnull(zip, '-') from movies where year > 2005",
          "8.3,-;0,0042"},
         {"select gross / nullif(cost - 6, 0) from movies where key = 'm2'", "null"},
         {"select abs(gross - cost), floor(rating), ceil(rating) from movies where key = 'm2'",
          "1,3,4"},
         {"select case when rating >= 8 then 'good' when rating < 8 then 'bad' else '?' end "
          "from movies",
          "good;bad;good;?"},
         {"select sum(case genre when 'family' then 1 else 0 end) * 100.0 / count(*) from "
          "movies",
          "50"},
         {"select round(avg(rating), 2), max(gross - cost), sum(rating > 8) from movies",
          "6.73,560,2"},
         {"select key from movies where gross between cost * 2 and cost * 5", "m1"},
         {"select key from movies where lower(title) in ('up', lower(genre))", "m1"},
         {"select key from movies where seen and not year = 2001 or seen is not true", "m1;m2;m4"},
         {"select m.title from movies m where m.year = 2009", "Up"},
         {"select m.* from movies as m where false", ""},
         {"select key from movies order by rating nulls last, 1 desc", "m2;m3;m1;m4"},
         {"select key from movies order by length(title) desc, cost * -1 limit 2", "m4;m2"},
         {"select cast(zip as int), cast(year as varchar(2)), cast(cost / 3 as decimal(9, 2)), "
          "zip::real from movies where zip <> ''",
          "42,20,2.67,42"},
         {"select strftime('%Y-%m', at) month, count(*) from movies where at is not null group "
          "by month",
          "2026-01,2;2026-02,1"},
         {"select extract(year from at), month(at), date(at, '+1 day') /* c */ from movies "
          "where date(at) = '2026-01-31'",
          "2026,1,2026-02-01"}});
}

TEST(Formula, ComputesWhatSqliteLacksOrDoesOtherwise) {
    for (const auto& [expression, x, result] : std::initializer_list<std::array<const char*, 3>>{
             {"x / 2", "7", "3.5"},
             {"x % 2", "5.5", "1.5"},
             {"x / 0", "7", "null"},
             {"x + 1", "18446744073709551614", "18446744073709551615"},
             {"x * x", "18446744073709551615", "3.402823669209385e+38"},
             {"x * x", "1e308", "null"},
             {"x + 1", R"("5")", "null"},
             {"x -1", "true", "0"},
             {"x * .5", "3", "1.5"},
             {"round(x, 2)", "2.675", "2.68"},
             {"round(x, 2)", "-9.999", "-10"},
             {"round(x, -2)", "1250", "1300"},
             {"round(x)", "0.5", "1"},
             {"round(x, 1)", "0.004", "0"},
             {"power(x, 2) + sqrt(x) + trunc(exp(1)) + ln(1) + log10(100)", "4", "22"},
             {"length(x)", "[1,[2,3]]", "2"},
             {"upper(x)", R"("ÿłжς ß÷")", "ŸŁЖΣ ß÷"},
             {"lower(x)", R"("ŸŁЖΣ×")", "ÿłжσ×"},
             {"split_part(x, '::', 2)", R"("a::b::c")", "b"},
             {"left(x, -1) || right(x, -2)", R"("abc")", "abc"},
             {"position('b' in x) || substring(x from 2 for 1)", R"("abc")", "2b"},
             {"ends_with(x, 'c')", R"("abc")", "true"},
             {"contains(x, 1 + 1)", "[1,2]", "true"},
             {"typeof(x) || typeof(y)", "{}", "objectnull"},
             {"date_trunc('week', x)", R"("2026-01-01")", "2025-12-29"},
             {"date_trunc('quarter', x)", R"("2026-06-30T23:00-0200")", "2026-07-01"},
             {"date_trunc('hour', x)", R"("1969-06-30T23:59:59.999999Z")", "1969-06-30 23:00:00"},
             {"julianday(x) - julianday('2026-01-01')", R"("2026-03-01 12:00")", "59.5"},
             {"cast(x as date)", R"("2026-02-30")", "null"},
             {"date(x, '+1 year')", R"("9999-02-01")", "null"}}) {
        EXPECT_EQ(computed_text(expression, x), result) << expression;
    }
}

TEST(Formula, TakesTheTimeFromTheParser) {
    const auto where = [](const std::string& test) {
        return parse_sql("select key from t where " + test, {}, 1'767'225'600'000);
    };

    EXPECT_TRUE(where("a > now()")->where == where("a > '2026-01-01T00:00:00Z'")->where);
    EXPECT_TRUE(where("a > date('now', '-1 day')")->where == where("a > '2025-12-31'")->where);
    EXPECT_NE(where("a > now()")->now_ms, 0U);
    EXPECT_EQ(where("a > 'now'")->now_ms, 0U);
}

TEST(Like, NeedsNoBacktracking) {
    const std::string text(1'000'000, 'a');
    std::string many_parts;
    while (many_parts.size() < 1000) {
        many_parts += "%a";
    }
    for (const std::string& pattern : {many_parts + "%b",
                                       '%' + std::string(1000, 'a') + "b%",
                                       '%' + std::string(1000, '_') + 'b'}) {
        std::uint64_t steps = 0;
        EXPECT_FALSE(LikePattern::parse(pattern, std::nullopt)->matches(text, steps, kStepsMax));
        EXPECT_LT(steps, 10'000U);
    }
}

TEST(Formula, RefusesTooMuchWorkAndTooLongTexts) {
    const std::string text = '"' + std::string(100'000, 'a') + '"';

    EXPECT_THAT(computed_text("x like '%" + std::string(1000, 'a') + "_b%'", text),
                ::testing::HasSubstr("more than 32 million steps"));
    EXPECT_THAT(computed_text("replace(x, 'a', x)", text), ::testing::HasSubstr("at most 16 MiB"));
    EXPECT_THAT(computed_text("'a' like x", text), ::testing::HasSubstr("at most 1,024 bytes"));
}

TEST(Distinct, IsRefusedBeyondItsMemory) {
    const std::string start(1000, 'k');
    for (const auto& [sql, message] :
         Examples{{"select distinct lower(key) from t", "100,000 distinct rows, or 48 MiB"},
                  {"select count(distinct key) from t", "500,000 distinct values, or 48 MiB"}}) {
        const Query query = *parse_sql(sql);
        Collector collector(query, {});
        Status added;
        for (int number = 0; added.ok() && number < 60'000; ++number) {
            added = collector.add({.key = std::to_string(number) + start});
        }
        EXPECT_THAT(added.message(), ::testing::HasSubstr(message));
    }
}

TEST(Offset, SkipsMoreThanAPage) {
    testing::ModelTable table({}, 2);
    for (int number = 0; number < 10'005; ++number) {
        table.put(std::to_string(100'000 + number), "{}");
    }

    EXPECT_EQ(cells_text(table, "select key from t limit 3 offset 10001"), "110001;110002;110003");
    EXPECT_EQ(cells_text(table, "select key from t limit 0 offset 5"), "");
    EXPECT_EQ(cells_text(table, "select key from t offset 9223372036854775807"), "");
}

}  // namespace
}  // namespace kvstore::query
