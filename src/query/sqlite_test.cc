// Random queries over fields of one type each give the same rows as in SQLite.
#include <cstdlib>
#include <memory>

#include <gtest/gtest.h>
#include <sqlite3.h>

#include "base/parse.h"
#include "base/random.h"
#include "query/ordered.h"
#include "query/sql.h"
#include "query/testing/model_table.h"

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

    Random random;

private:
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
};

TEST(RandomQueries, AgreeWithSqlite) {
    constexpr std::uint64_t kQueriesOfASeed = 200;
    const char* const wanted =
        std::getenv("KVSTORE_QUERIES");  // NOLINT(concurrency-mt-unsafe): one thread
    const std::uint64_t count = parse_uint64(wanted != nullptr ? wanted : "").value_or(3000);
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
            const Text text = queries.query();
            SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed) + ": " + text.sql + '\n' +
                         text.json);
            const Result<Query> query = parse_sql(text.sql);
            ASSERT_EQ(query.status().message(), "");
            ASSERT_TRUE(*query == *testing::query_of(text.json));

            const Cells expected = sqlite.rows_of(text.sqlite);
            for (const bool uses_indexes : {false, true}) {
                const auto outcome = table.run(
                    *query,
                    {.uses_indexes = uses_indexes, .page_rows = queries.random.between(1, 40)});
                ASSERT_EQ(cells_of(outcome->rows), expected) << "index: " << outcome->index;
                indexed_count += !outcome->index.empty() && !expected.empty() ? 1U : 0U;
            }
        }
    }
    EXPECT_GT(indexed_count, count / 5);
}

}  // namespace
}  // namespace kvstore::query
