// Random queries over fields of one type each give the same rows as in SQLite.
#include <algorithm>
#include <cstdlib>
#include <map>
#include <memory>

#include <gtest/gtest.h>
#include <sqlite3.h>

#include "base/parse.h"
#include "base/random.h"
#include "query/sql.h"
#include "query/testing/model_table.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

using Cells = std::vector<Bytes>;  // of each row, as in ordered.h

// One part of a query in three languages.
struct Text {
    std::string sql;
    std::string json;
    std::string sqlite = sql;

    void append(const Text& next) {
        sql += next.sql;
        json += next.json;
        sqlite += next.sqlite;
    }
};

class Sqlite {
public:
    Sqlite() {
        sqlite3_open(":memory:", &database_);
        rows_of("create table t(key text, i integer, big, r real, s text, b integer, tags text)");
        rows_of("pragma case_sensitive_like = on");
    }
    Sqlite(const Sqlite&) = delete;
    Sqlite& operator=(const Sqlite&) = delete;
    ~Sqlite() { sqlite3_close(database_); }

    Cells rows_of(const std::string& sql) {
        sqlite3_stmt* statement = nullptr;
        EXPECT_EQ(sqlite3_prepare_v2(database_, sql.c_str(), -1, &statement, nullptr), SQLITE_OK)
            << sqlite3_errmsg(database_) << ": " << sql;
        Cells rows;
        while (sqlite3_step(statement) == SQLITE_ROW) {
            Bytes& row = rows.emplace_back();
            for (int column = 0; column < sqlite3_column_count(statement); ++column) {
                switch (sqlite3_column_type(statement, column)) {
                    case SQLITE_INTEGER:
                        put_integer(row, sqlite3_column_int64(statement, column));
                        break;
                    case SQLITE_FLOAT:
                        put_double(row, sqlite3_column_double(statement, column));
                        break;
                    case SQLITE_NULL: put_tag(row, Tag::kNull); break;
                    default: {
                        const auto* const text =
                            static_cast<const char*>(sqlite3_column_blob(statement, column));
                        put_string(
                            row,
                            {text,
                             static_cast<std::size_t>(sqlite3_column_bytes(statement, column))});
                    }
                }
            }
        }
        EXPECT_EQ(sqlite3_finalize(statement), SQLITE_OK) << sql;
        return rows;
    }

private:
    sqlite3* database_ = nullptr;
};

// SQLite has no booleans.
Cells cells_of(const std::vector<std::string>& rows) {
    JsonParser parser;
    Cells cells;
    for (const std::string& row : rows) {
        Bytes& bytes = cells.emplace_back();
        for (const JsonMember& member : parser.parse(row)->members()) {
            if (member.value.is(Json::Type::kBool)) {
                put_integer(bytes, member.value.as_bool() ? 1 : 0);
            } else {
                put_json(bytes, member.value);
            }
        }
    }
    return cells;
}

class RandomQueries {
public:
    explicit RandomQueries(std::uint64_t seed) : random(seed) {}

    void add_row(std::size_t number, testing::ModelTable& table, Sqlite& sqlite) {
        const std::string key = pick({"a", "ab", "b"}) + std::to_string(number);
        Text row{"insert into t values('" + key + "'", R"({"other":0)"};
        for (const std::string name : {"i", "big", "r", "s", "b"}) {
            const bool is_null = random.chance(1, 6);
            const Text value = is_null ? Text{"null", "null"} : constant(name);
            row.append({',' + value.sql,
                        is_null && random.chance(1, 2) ? "" : ",\"" + name + "\":" + value.json});
        }
        const std::string tags = pick({"null", "[]", "[1]", "[1,2,2]", "[3,0]"});
        sqlite.rows_of(row.sql + ",nullif('" + tags + "','null'))");
        table.put(key, row.json + R"(,"tags":)" + tags + '}');
    }

    Text query() {
        const bool is_grouped = random.chance(1, 3);
        groups_.clear();
        for (std::uint64_t left = is_grouped ? random.below(3) : 0; left > 0; --left) {
            groups_.push_back(field());
        }
        Text text{"select ", R"({"table":"t","select":[)"};
        for (std::uint64_t count = random.between(1, 3), i = 0; i < count; ++i) {
            const Text column = !is_grouped ? field() : (i == 0 ? aggregate() : of_group());
            const std::string name = "c" + std::to_string(i);
            text.append(
                wrap(i == 0 ? "" : ",", column, {" as " + name, R"(,"as":")" + name + "\"}"}));
        }
        text.append({" from t", "]"});
        if (random.chance(5, 6)) {
            text.append({" where ", R"(,"where":)"});
            text.append(condition(0));
        }
        for (std::size_t i = 0; i < groups_.size(); ++i) {
            text.append(i == 0 ? Text{" group by ", R"(,"group_by":[)"} : Text{",", ","});
            text.append(wrap("", groups_[i], {"", i + 1 == groups_.size() ? "}]" : "}"}));
        }
        text.append(order(is_grouped));
        const std::string limit = std::to_string(random.below(12));
        text.append(random.chance(1, 2) ? Text{" limit " + limit, R"(,"limit":)" + limit + '}'}
                                        : Text{"", "}"});
        return text;
    }

    // With expressions, `distinct`, `having` and `offset`. It has no JSON form.
    Text query_with_formulas() {
        const bool is_grouped = random.chance(1, 3);
        const bool is_distinct = random.chance(1, 4);
        keys_.clear();
        for (std::uint64_t left = is_grouped ? random.below(3) : 0; left > 0; --left) {
            keys_.push_back(formula_of_fields());
        }
        std::vector<Text> columns;
        Text text{is_distinct ? "select distinct " : "select ", ""};
        for (std::uint64_t count = random.between(1, 3), i = 0; i < count; ++i) {
            columns.push_back(!is_grouped ? formula_of_fields().second
                                          : (i == 0 ? expand("{A}") : formula_of_group()));
            text.append(expand(i == 0 ? "" : ", "));
            text.append(columns.back());
            text.append(expand(pick({" as c", " c"}) + std::to_string(i)));
        }
        text.append(
            expand(" from t m" + pick({"", " where {B}", " where {C} and {B}", " where {C}"})));
        for (std::size_t i = 0; i < keys_.size(); ++i) {
            text.append(expand(i == 0 ? " group by " : ", "));
            text.append(keys_[i].second);
        }
        if (is_grouped && random.chance(1, 2)) {
            text.append(expand(" having " +
                               pick({"{A} {=} {i}", "c0 {=} {i} or {A} is null", "{A} {=} {A}"})));
        }
        text.append(order_of_formulas(columns, is_grouped, is_distinct));
        const std::string offset = " offset " + std::to_string(random.below(15));
        const std::string limit = " limit " + std::to_string(random.below(12));
        const std::array<Text, 4> ends{
            {{"", ""}, {limit, ""}, {limit + offset, ""}, {offset, "", " limit -1" + offset}}};
        text.append(ends[random.below(ends.size())]);
        text.json.clear();
        return text;
    }

    Random random;

private:
    // The forms of each kind of expression, after the forms without operands. {X} is an expression
    // of kind X, and {X'} one without operands. After " ~ " comes the form for SQLite, in which {0}
    // is the first operand again. Kind N has no rounding errors, so its sums are exact.
    static const std::map<char, std::pair<std::size_t, std::vector<std::string>>>& grammar() {
        // clang-format off
        static const std::map<char, std::pair<std::size_t, std::vector<std::string>>> kForms{
            {'i', {6, {"-2", "0", "1", "2", "3", "7"}}},
            {'=', {7, {"=", "==", "<>", "<", "<=", ">", ">="}}},
            {'t', {8, {"''", "'a'", "'ab'", "'b'", "'B'", "'é'", "' a '", "'a%'"}}},
            {'p', {12, {"'%a%'", "'a_'", "'_'", "'%b_'", "'a%1'", "'ab'", "'%'", "'_%a'", "'%_b%'",
                        "'a%b%1_'", "'%é%'", "'a%'"}}},
            {'u', {6, {"'days'", "'months'", "'years'", "'hours'", "'minutes'", "'seconds'"}}},
            {'I', {3, {"i", "m.i", "{i}", "({I} + {I})", "({I}-({I}))", "({I} * {I'})", "({I} % {I})",
                       "({I'} + {I'} * {I'} - {I'} % 3)", "(-({I}))", "abs({I})", "length({T})",
                       "instr({T}, {T})", "cast({N} as integer)", "coalesce({I}, {I})",
                       "nullif({I}, {I})", "max({I}, {I})", "sign({N})", "iif({B}, {I}, {I})",
                       "case {T} when {T} then {I} when {t} then {I} end",
                       "cast(cast({I} as text) as int)", "(unixepoch({D}) % 1000)",
                       "year({D}) ~ cast(strftime('%Y', {0}) as integer)"}}},
            {'N', {4, {"r", "r", "{I'}", "2.5", "{I}", "({N} + {N})", "({N} - {N})", "({N} * {N'})",
                       "abs({N})", "round({N})", "floor({N})", "ceil({N})", "ifnull({N}, {N})",
                       "min({N}, {N}, {N'})", "case when {B} then {N} else {N} end",
                       "cast({N} as real)", "mod({N}, 2)"}}},
            {'R', {1, {"{N'}", "{N}", "({N} / {N}) ~ (({0}) * 1.0 / {1})", "round({N}, 1)"}}},
            {'T', {4, {"s", "m.s", "key", "{t}", "({T} || {T})", "({T} || ({I}))", "substr({T}, {I})",
                       "substring({T}, {I}, {I})", "trim({T})", "ltrim({T}, {T})", "rtrim({T}, {t})",
                       "replace({T}, {T}, {t})", "coalesce({T}, {T}, {t})", "nullif({T}, {t})",
                       "lower({T}) ~ replace(lower({0}), 'É', 'é')",
                       "upper({T}) ~ replace(upper({0}), 'é', 'É')",
                       "left({T}, 2) ~ substr({0}, 1, 2)", "right({T}, 1) ~ substr({0}, -1)",
                       "concat({T}, {I}) ~ (ifnull({0}, '') || ifnull({1}, ''))",
                       "cast({I} as text)", "case when {B} then {T} when {B} then {T} end", "{D}",
                       "strftime('%Y/%m/%d %H:%M:%f %j %w %W %s', {D})", "time({D})"}}},
            {'D', {3, {"'2024-01-31'", "'2023-12-31T23:30:15.250-02:00'", "'2024-02-29 06:00'",
                       "datetime({D}, {I'} || ' ' || {u})", "date({D}, 'start of month', '-1 day')",
                       "datetime({I'} * 40000000, 'unixepoch')"}}},
            {'B', {3, {"b", "(i {=} r)", "({i} {=} i)", "({R} {=} {R})", "({T} {=} {T})",
                       "({B} and {B})", "({B} or {B})", "(not {B})", "({B} is true)",
                       "({B} is not false)", "({N} is null)", "({T} is not null)",
                       "({I} is distinct from {I})", "({N} between {N} and {N})",
                       "({T} not between {t} and {T})", "({I} in ({I}, {i}))",
                       "({T} not in ({t}, {t}))", "({T} like {p})", "({T} not like {p})",
                       "({T} like {T})", "({T} like 'a!%%' escape '!')",
                       "({T} ilike {p}) ~ (replace(lower({0}), 'É', 'é') like {1})",
                       "starts_with({T}, {T}) ~ (instr({0}, {1}) = 1)", "({B} = {B})"}}},
            {'A', {9, {"count(*)", "count(1)", "count({T})", "count(distinct {T})", "sum({N})",
                       "sum(distinct {I})", "sum({N} > 1)", "max({N})",
                       "count(*) filter (where {B})", "({A} + {A})", "({A} * {i})",
                       "length(min({T}))", "coalesce({A}, 0)", "case when avg({N}) > 1 then {A} end"}}}};
        // clang-format on
        return kForms;
    }

    Text expand_kind(char kind, std::size_t depth) {
        if (kind == 'C') {
            return condition(1);
        }
        const auto& [leaf_count, forms] = grammar().at(kind);
        const bool is_leaf = depth >= 3 || random.chance(depth, 4);
        const std::string& form = forms[random.below(is_leaf ? leaf_count : forms.size())];
        has_field_ = has_field_ || (form.back() >= 'a' && !form.contains('{'));
        return expand(form, depth + 1);
    }

    Text expand(const std::string& form, std::size_t depth = 0) {
        const std::size_t tilde = form.find(" ~ ");
        std::vector<Text> operands;
        Text text{"", ""};
        for (std::size_t at = 0; at < std::min(tilde, form.size()); ++at) {
            if (form[at] != '{') {
                text.append({std::string(1, form[at]), ""});
                continue;
            }
            operands.push_back(expand_kind(form[at + 1], form[at + 2] == '}' ? depth : 3));
            text.append(operands.back());
            at = form.find('}', at);
        }
        if (tilde != std::string::npos) {
            text.sqlite.clear();
            for (std::size_t at = tilde + 3; at < form.size(); at += form[at] == '{' ? 3U : 1U) {
                text.sqlite +=
                    form[at] == '{'
                        ? operands.at(static_cast<std::size_t>(form[at + 1] - '0')).sqlite
                        : std::string(1, form[at]);
            }
        }
        return text;
    }

    // With its kind. A constant would be the position of a column in `group by` and `order by`.
    std::pair<char, Text> formula_of_fields() {
        const char kind = pick({"I", "R", "T", "T", "B"}).front();
        for (;;) {
            has_field_ = false;
            if (Text text = expand_kind(kind, random.below(3)); has_field_) {
                return {kind, text};
            }
        }
    }

    Text formula_of_group() {
        if (keys_.empty() || random.chance(1, 2)) {
            return expand(pick({"{A}", "avg({N})", "max({T})", "{A} / 4 ~ ({0}) / 4.0"}));
        }
        const auto& [kind, key] = keys_[random.below(keys_.size())];
        if (random.chance(1, 2)) {
            return key;
        }
        Text text{kind == 'T' ? "length(" : "count(*) + (", ""};
        text.append(key);
        text.append({")", ""});
        return text;
    }

    // SQLite is told how ties are broken.
    Text order_of_formulas(const std::vector<Text>& columns, bool is_grouped, bool is_distinct) {
        const std::size_t column_count = columns.size();
        Text text{"", "", " order by "};
        std::string direction;
        for (std::uint64_t count = random.below(3), i = 0; i < count; ++i) {
            direction = pick({"", " desc"});
            const std::uint64_t place = random.below(column_count);
            text.append({i == 0 ? " order by " : ", ", "", ""});
            if (is_distinct || random.chance(1, 2)) {
                text.append(expand(random.chance(1, 2) ? std::to_string(place + 1)
                                                       : "c" + std::to_string(place)));
            } else {
                text.append(is_grouped ? formula_of_group() : formula_of_fields().second);
            }
            const std::string end = direction + pick({"", "", " nulls first", " nulls last"});
            text.append({end, "", end + ','});
        }
        // Distinct rows with their key are ordered as those without `distinct`.
        const bool is_by_columns =
            is_distinct && (is_grouped || std::ranges::count(columns, "key", &Text::sql) == 0);
        for (std::size_t i = 0; i < (is_by_columns ? column_count : keys_.size()); ++i) {
            text.sqlite +=
                (is_by_columns ? std::to_string(i + 1) : keys_[i].second.sqlite) + direction + ',';
        }
        text.sqlite += is_by_columns || is_grouped ? "null" : "key" + direction;
        return text;
    }

    std::string pick(std::initializer_list<const char*> all) {
        return std::data(all)[random.below(all.size())];
    }

    // The JSON of `inner` is the members of an object, which `end` closes.
    static Text wrap(const std::string& start, const Text& inner, const Text& end) {
        Text text{start, start + '{'};
        text.append(inner);
        text.append(end);
        return text;
    }

    // Quarters add up without rounding in SQLite too.
    Text constant(const std::string& name) {
        if (name == "s" || name == "key") {
            const std::string text = pick({"", "a", "ab", "ab1", "b", "b2", "B", "é", "éa", "a%"});
            return {'\'' + text + '\'', '"' + text + '"'};
        }
        const std::string number = name == "b"     ? pick({"true", "false"})
                                   : name == "big" ? pick({"9007199254740992",
                                                           "9007199254740993",
                                                           "9007199254740992.0",
                                                           "9223372036854775807",
                                                           "9.223372036854775808e18",
                                                           "-9223372036854775808",
                                                           "-1e19",
                                                           "1"})
                                   : name == "r" ? pick({"-1.25", "0.0", "0.25", "1", "2.5", "1e3"})
                                                 : pick({"-2", "0", "1", "2", "3", "7"});
        return {number, number};
    }

    static Text named(const std::string& name) { return {name, R"("field":")" + name + '"'}; }
    Text field() {
        if (random.chance(1, 8)) {
            const std::string name = pick({"s", "key"});
            return {"left(" + name + ",1)",
                    named(name).json + R"(,"left":1)",
                    "substr(" + name + ",1,1)"};
        }
        return named(pick({"key", "i", "big", "r", "s", "b"}));
    }
    Text aggregate() {
        const std::string function = pick({"count", "sum", "avg", "min", "max"});
        const std::string name = function == "count"         ? pick({"*", "s"})
                                 : function.starts_with('m') ? pick({"big", "s", "b", "key"})
                                                             : pick({"i", "r"});
        return {function + '(' + name + ')', '"' + function + R"(":")" + name + '"'};
    }
    Text of_group() {
        return groups_.empty() || random.chance(1, 2) ? aggregate()
                                                      : groups_[random.below(groups_.size())];
    }

    // SQLite is told how ties are broken.
    Text order(bool is_grouped) {
        Text text{"", "", " order by "};
        std::string direction;
        for (std::uint64_t count = random.below(3), i = 0; i < count; ++i) {
            direction = pick({"", " desc"});
            text.append(i == 0 ? Text{" order by ", R"(,"order_by":[)", ""} : Text{",", ",", ""});
            const std::string end =
                std::string(direction.empty() ? "}" : R"(,"descending":true})") +
                (i + 1 == count ? "]" : "");
            text.append(
                wrap("", is_grouped ? of_group() : field(), {direction, end, direction + ','}));
        }
        for (const Text& tie : is_grouped ? groups_ : std::vector{named("key")}) {
            text.sqlite += tie.sqlite + direction + ',';
        }
        text.sqlite += "null";
        return text;
    }

    Text test() {
        const std::string name = pick({"key", "i", "i", "big", "r", "s", "s", "b"});
        const std::string start = '{' + named(name).json;
        const Text one = constant(name);
        const Text two = constant(name);
        const Text prefix = constant("s");
        const std::string tag = pick({"1", "2", "3"});
        switch (random.below(10)) {
            case 0: return {name + " is null", start + R"(,"is_null":true})"};
            case 1: return {name + " is not null", start + R"(,"is_null":false})"};
            case 2:
                return {name + " in (" + one.sql + ',' + two.sql + ')',
                        start + R"(,"in":[)" + one.json + ',' + two.json + "]}"};
            case 3:
                return {name + " not between " + one.sql + " and " + two.sql,
                        R"({"not":{"and":[)" + start + R"(,"ge":)" + one.json + "}," + start +
                            R"(,"le":)" + two.json + "}]}}"};
            case 4:
                return {"starts_with(s," + prefix.sql + ')',
                        R"({"field":"s","starts_with":)" + prefix.json + '}',
                        "substr(s,1,length(" + prefix.sql + "))=" + prefix.sql};
            case 5:
                return {"contains(tags," + tag + ')',
                        R"({"field":"tags","contains":)" + tag + '}',
                        "instr(tags,'" + tag + "')>0"};
            default: break;
        }
        constexpr auto kTests = std::to_array<std::pair<const char*, const char*>>({{"=", "eq"},
                                                                                    {"=", "eq"},
                                                                                    {"!=", "ne"},
                                                                                    {"<", "lt"},
                                                                                    {"<=", "le"},
                                                                                    {">", "gt"},
                                                                                    {">=", "ge"}});
        const auto& [symbol, member] = kTests[random.below(kTests.size())];
        return {name + symbol + one.sql, start + ",\"" + member + "\":" + one.json + '}'};
    }

    Text condition(std::size_t depth) {
        if (depth == 3 || random.chance(1 + depth, 4)) {
            return test();
        }
        const std::string join = pick({"and", "and", "and", "or", "not"});
        Text text = join == "not" ? Text{"not (", R"({"not":)"} : Text{"(", "{\"" + join + "\":["};
        text.append(condition(depth + 1));
        if (join != "not") {
            text.append({' ' + join + ' ', ","});
            text.append(condition(depth + 1));
        }
        text.append({")", join == "not" ? "}" : "]}"});
        return text;
    }

    std::vector<Text> groups_;
    std::vector<std::pair<char, Text>> keys_;  // of the groups of formulas
    bool has_field_ = false;
};

// An index must serve more than one in `indexed_share` of the queries.
void compare_with_sqlite(Text (RandomQueries::*next_query)(),
                         std::uint64_t usual_count,
                         std::uint64_t indexed_share) {
    constexpr std::uint64_t kQueriesOfASeed = 200;
    const char* const wanted =
        std::getenv("KVSTORE_QUERIES");  // NOLINT(concurrency-mt-unsafe): one thread
    const std::uint64_t count = parse_uint64(wanted != nullptr ? wanted : "").value_or(usual_count);
    std::uint64_t indexed_count = 0;
    for (std::uint64_t seed = testing::first_seed();
         seed < testing::first_seed() + (count / kQueriesOfASeed);
         ++seed) {
        RandomQueries queries(seed);
        testing::ModelTable table({"i", "s,i", "big", "b,r,s", "tags,i"},
                                  queries.random.between(1, 4));
        Sqlite sqlite;
        for (std::size_t left = queries.random.below(60); left > 0; --left) {
            queries.add_row(left, table, sqlite);
        }
        for (std::uint64_t number = 0; number < kQueriesOfASeed; ++number) {
            const Text text = (queries.*next_query)();
            SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed) + ": " + text.sql + '\n' +
                         (text.json.empty() ? text.sqlite : text.json));
            const Result<Query> query = parse_sql(text.sql);
            ASSERT_EQ(query.status().message(), "");
            ASSERT_TRUE(text.json.empty() || *query == *testing::query_of(text.json));

            const Cells expected = sqlite.rows_of(text.sqlite);
            const std::size_t page_rows = queries.random.between(1, 40);
            std::uint64_t scanned_count = 0;
            for (const bool uses_indexes : {false, true}) {
                const auto outcome =
                    table.run(*query, {.uses_indexes = uses_indexes, .page_rows = page_rows});
                ASSERT_EQ(outcome.status().message(), "");
                ASSERT_EQ(cells_of(outcome->rows), expected) << "index: " << outcome->index;
                scanned_count = uses_indexes ? scanned_count : outcome->read_count;
                ASSERT_LE(outcome->read_count, (3 * scanned_count) + 100);
                indexed_count += !outcome->index.empty() && !expected.empty() ? 1U : 0U;
            }
        }
    }
    EXPECT_GT(indexed_count, count / indexed_share);
}

TEST(RandomQueries, AgreeWithSqlite) {
    compare_with_sqlite(&RandomQueries::query, /*usual_count=*/3000, /*indexed_share=*/5);
}

TEST(RandomQueries, WithFormulasAgreeWithSqlite) {
    compare_with_sqlite(
        &RandomQueries::query_with_formulas, /*usual_count=*/600, /*indexed_share=*/30);
}

}  // namespace
}  // namespace kvstore::query
