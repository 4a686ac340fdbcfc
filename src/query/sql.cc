#include "query/sql.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/json_escape.h"
#include "query/internal/sql_expressions.h"
#include "query/internal/sql_tokens.h"

namespace kvstore::query {
namespace {

using Kind = internal::Token::Kind;
using internal::SqlTokens;

// What people write who know other SQL, by the token at which the parser stops.
constexpr auto kHints = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"`", "a name takes double quotes"},
    {"[", "a name takes double quotes, and contains(array, item) looks into an array"},
    {"$", "a parameter is written ?"},
    {"-", "a name with a hyphen takes double quotes"},
    {":", R"(a prefix is written as in from "order:*")"},
    {"fetch", "write `limit`"},
    {"regexp", "`like` and `ilike` search within a text"},
    {"~", "`like` and `ilike` search within a text"},
    {"collate", "use lower(text) to ignore case"},
});

constexpr auto kJoinWords =
    std::to_array<std::string_view>({"join", "inner", "left", "right", "full", "cross", "natural"});
constexpr auto kSetWords = std::to_array<std::string_view>({"union", "intersect", "except"});
constexpr auto kClauseWords =
    std::to_array<std::string_view>({"group", "having", "order", "limit", "offset", "fetch"});
constexpr auto kWritingWords = std::to_array<std::string_view>(
    {"insert", "update", "delete", "replace", "merge", "truncate", "create", "alter", "drop"});

bool is_at_any(const SqlTokens& tokens, std::span<const std::string_view> words) {
    return std::ranges::count(words, tokens.keyword()) != 0;
}

bool is_at_name(const SqlTokens& tokens) {
    return tokens.current().kind == Kind::kQuotedName ||
           (tokens.current().kind == Kind::kWord && !internal::is_reserved_word(tokens.keyword()));
}

bool is_at_table_alias(const SqlTokens& tokens) {
    return is_at_name(tokens) && !is_at_any(tokens, kJoinWords) && !is_at_any(tokens, kSetWords) &&
           !is_at_any(tokens, kClauseWords);
}

// Otherwise `all` is the name of a field.
bool is_at_quantifier_all(const SqlTokens& tokens) {
    constexpr auto kTestWords =
        std::to_array<std::string_view>({"between", "ilike", "in", "is", "like"});
    return tokens.is("all") && is_at_name(tokens.ahead()) && !is_at_any(tokens.ahead(), kTestWords);
}

// Takes one column, up to its comma or `from`. Functions and `is distinct from` have that word too.
void skip_column(SqlTokens& tokens) {
    for (int depth = 0; tokens.current().kind != Kind::kEnd; tokens.take()) {
        if (depth <= 0 && (tokens.is(",") || tokens.is("from"))) {
            return;
        }
        depth += (tokens.is("(") ? 1 : 0) - (tokens.is(")") ? 1 : 0);
        if (tokens.is("distinct") && tokens.ahead().is("from")) {
            tokens.take();
        }
    }
}

// The alias or the name after `from`, which is needed for the columns before it.
std::string find_table_name(std::string_view text) {
    SqlTokens tokens(text);
    do {
        skip_column(tokens);
    } while (tokens.accept(","));
    tokens.take();
    const std::string name = tokens.take().text;
    return tokens.accept("as") || is_at_table_alias(tokens) ? tokens.current().text : name;
}

// Takes `*` or `NAME.*`.
bool accept_star(SqlTokens& tokens, std::string_view table) {
    if (is_at_name(tokens) && tokens.current().text == table && tokens.ahead().is(".") &&
        tokens.ahead().ahead().is("*")) {
        tokens.take();
        tokens.take();
    }
    return tokens.accept("*");
}

class SqlParser {
public:
    SqlParser(std::string_view text, std::span<const Bytes> parameters, std::uint64_t now_ms)
        : tokens_(text),
          expressions_(tokens_, find_table_name(text), parameters, now_ms),
          now_ms_(now_ms) {}

    Result<Query> read() {
        const Status read = read_query();
        if (read.ok()) {
            query_.now_ms = expressions_.has_used_time() ? now_ms_ : 0;
            return complete_query(std::move(query_));
        }
        const auto* const hint =
            std::ranges::find_if(kHints, [this](auto each) { return tokens_.is(each.first); });
        const std::string message(read.message());
        return hint != kHints.end() && message.contains(", found ")
                   ? read.with_message(message + "; " + std::string(hint->second))
                   : read;
    }

private:
    // Where the name of a column may stand for it.
    enum class Clause : std::uint8_t { kGroupBy, kHavingOrOrderBy };

    Status read_query() {
        if (is_at_any(tokens_, kWritingWords)) {
            return refuse(
                offset(),
                "a query only reads; write with `kvstore put`, `import` and `delete`, and "
                "define tables with `kvstore table` and `index`");
        }
        if (tokens_.is("with")) {
            return refuse(offset(), std::string(internal::kNoSubqueries));
        }
        KVSTORE_TRY_OK(tokens_.expect("select"));
        query_.is_distinct = tokens_.accept("distinct");
        if (!query_.is_distinct && is_at_quantifier_all(tokens_)) {
            tokens_.take();
        }
        KVSTORE_TRY_OK(read_list(&SqlParser::read_column));
        KVSTORE_TRY_OK(read_table());
        if (tokens_.accept("where")) {
            KVSTORE_TRY(Field test, expressions_.read());
            KVSTORE_TRY(query_.where, filter_of(std::move(test)));
        }
        for (const Field* const field : query_.all_fields()) {
            read_names_.emplace(field->first_name());
        }
        if (tokens_.accept("group")) {
            KVSTORE_TRY_OK(tokens_.expect("by"));
            KVSTORE_TRY_OK(read_list(&SqlParser::read_group));
        }
        if (tokens_.accept("having")) {
            KVSTORE_TRY(Field test, expressions_.read());
            KVSTORE_TRY_OK(resolve(test, Clause::kHavingOrOrderBy));
            KVSTORE_TRY(query_.having, filter_of(std::move(test)));
        }
        if (tokens_.accept("order")) {
            KVSTORE_TRY_OK(tokens_.expect("by"));
            KVSTORE_TRY_OK(read_list(&SqlParser::read_order));
        }
        KVSTORE_TRY_OK(read_limits());
        if (has_star_ && query_.is_grouped()) {
            return {Code::kInvalidArgument, "a query with groups must name its columns"};
        }
        return read_end();
    }

    [[nodiscard]] Status refuse(std::size_t offset, std::string message) const {
        return tokens_.locate({Code::kInvalidArgument, std::move(message)}, offset);
    }
    [[nodiscard]] std::size_t offset() const { return tokens_.current().offset; }

    Status read_list(Status (SqlParser::*read)()) {
        do {
            KVSTORE_TRY_OK((this->*read)());
            KVSTORE_TRY_OK(check_sizes(query_));
        } while (tokens_.accept(","));
        return {};
    }

    Status read_column() {
        if (accept_star(tokens_, expressions_.table())) {
            has_star_ = true;
            std::ranges::move(all_columns(), std::back_inserter(query_.select));
            return {};
        }
        const std::size_t start = offset();
        KVSTORE_TRY(Field field, expressions_.read());
        Column column{.name = std::string(tokens_.taken_since(start)),
                      .expression = Expression::of(std::move(field))};
        // A formula is named as it was written, and so is count(1).
        if (!column.expression.field.is_formula() && !column.name.ends_with("(1)")) {
            column.name = column.expression.text();
        }
        // In `select a frm t`, the mistake is `frm`, which is therefore not taken as a name.
        const bool is_at_alias =
            is_at_name(tokens_) && (tokens_.ahead().is(",") || tokens_.ahead().is("from"));
        if (is_at_alias || tokens_.accept("as")) {
            KVSTORE_TRY(std::string name, expressions_.read_name("the name of the column"));
            column.name = name.empty() ? column.name : std::move(name);
        }
        query_.select.push_back(std::move(column));
        return {};
    }

    Status read_table() {
        if (!tokens_.accept("from")) {
            return tokens_.unexpected("'from' or a comma");
        }
        if (tokens_.is("(")) {
            return refuse(offset(), std::string(internal::kNoSubqueries));
        }
        KVSTORE_TRY(
            query_.table,
            expressions_.read_name(R"(the name of a table, or a prefix such as "order:*")"));
        if (tokens_.accept("as") || is_at_table_alias(tokens_)) {
            KVSTORE_TRY_OK(expressions_.read_name("the alias of the table").status());
        }
        if (tokens_.is(",") || is_at_any(tokens_, kJoinWords)) {
            return refuse(offset(), "joins are not supported; a query reads one table");
        }
        return {};
    }

    Status read_limits() {
        const bool has_offset = tokens_.accept("offset");
        if (has_offset) {
            KVSTORE_TRY(query_.offset, expressions_.read_count());
        }
        if (tokens_.accept("limit")) {
            KVSTORE_TRY(query_.limit, expressions_.read_count());
            if (tokens_.is(",")) {
                return refuse(offset(),
                              "`limit` has one number; write `limit COUNT offset SKIPPED`");
            }
        }
        if (!has_offset && tokens_.accept("offset")) {
            KVSTORE_TRY(query_.offset, expressions_.read_count());
        }
        return {};
    }

    Status read_end() {
        if (is_at_any(tokens_, kSetWords)) {
            return refuse(offset(),
                          in_quotes(tokens_.keyword()) +
                              " is not supported; combine conditions, or send two queries");
        }
        tokens_.accept(";");
        if (tokens_.current().kind != Kind::kEnd) {
            return tokens_.unexpected(
                "the end, or where, group by, having, order by, limit and offset in that order");
        }
        return expressions_.has_parameters_left()
                   ? Status(Code::kInvalidArgument, "there are more parameters than question marks")
                   : Status();
    }

    // ---- the columns in later clauses ----

    Status put_column(Field& to, const Column& column) {
        to = column.expression.as_field();
        // Each copy counts, also that of a plain field with a long name.
        return copies_.add(to, /*depth=*/2);
    }

    // Within an expression, a name that the query also reads as a field means that field. A group has
    // no fields but those of `group by`, so there the name means the column.
    Status resolve(Field& field, Clause clause) {
        if (is_aggregate_call(field) || std::ranges::count(query_.group_by, field) != 0) {
            return {};
        }
        for (Field& operand : field.operands) {
            KVSTORE_TRY_OK(resolve(operand, clause));
        }
        const Field stored{.source = field.source, .members = field.members};
        const Column* const column = find_named_column(query_, stored);
        if (column == nullptr || column->expression == Expression{.field = stored} ||
            std::ranges::count(query_.group_by, stored) != 0) {
            return {};
        }
        const std::string& name = field.members.front();
        // Released queries read left(name, n) from the field, whatever the columns are called.
        const bool is_field = (field.left != 0 && !column->expression.field.is_formula()) ||
                              read_names_.contains(name) ||
                              expressions_.qualified_names().contains(name);
        if (is_field && (clause == Clause::kGroupBy || !query_.is_grouped())) {
            return {};
        }
        const std::uint32_t left = field.left;
        const Cast cast = field.cast;
        KVSTORE_TRY_OK(put_column(field, *column));
        if (left != 0) {
            field = make_formula(Operation::kLeft, {field, make_constant(integer_value(left))});
        }
        field = cast != Cast::kNone ? make_cast(std::move(field), cast) : std::move(field);
        return {};
    }

    // An item of `group by` or `order by`. A name or a number on its own is that of a column.
    Result<Field> read_item(Clause clause) {
        const internal::Token first = tokens_.current();
        const std::size_t second = tokens_.ahead().current().offset;
        KVSTORE_TRY(Field field, expressions_.read());
        const bool is_one_token = offset() == second;
        const Column* column = is_one_token ? find_named_column(query_, field) : nullptr;
        if (is_one_token && first.kind == Kind::kNumber) {
            const Int128 place = number_of(field.constants.front()).integer.value_or(0);
            if (place < 1 || place > static_cast<Int128>(query_.select.size())) {
                return refuse(first.offset,
                              "expected the position of a column, from 1 to " +
                                  std::to_string(query_.select.size()));
            }
            column = &query_.select[static_cast<std::size_t>(place - 1)];
        } else if (find_constant(field) != nullptr) {
            return refuse(first.offset,
                          "a constant neither groups nor orders; a name takes double quotes");
        } else if (column != nullptr && clause == Clause::kGroupBy &&
                   column->expression.has_aggregate()) {
            return field;
        }
        KVSTORE_TRY_OK(column != nullptr ? put_column(field, *column) : resolve(field, clause));
        return field;
    }

    Status read_group() {
        KVSTORE_TRY(Field field, read_item(Clause::kGroupBy));
        query_.group_by.push_back(std::move(field));
        return {};
    }

    Status read_order() {
        KVSTORE_TRY(Field field, read_item(Clause::kHavingOrOrderBy));
        const bool is_descending = !tokens_.accept("asc") && tokens_.accept("desc");
        if (tokens_.accept("nulls")) {
            const bool is_first = tokens_.accept("first");
            if (!is_first && !tokens_.accept("last")) {
                return tokens_.unexpected("'first' or 'last'");
            }
            // Null is the lowest value, so the other place needs an order of its own.
            if (is_first == is_descending) {
                query_.order_by.push_back(
                    {.expression = {.field = make_formula(Operation::kIsNull, field)},
                     .is_descending = is_descending});
            }
        }
        query_.order_by.push_back(
            {.expression = Expression::of(std::move(field)), .is_descending = is_descending});
        return {};
    }

    SqlTokens tokens_;
    internal::SqlExpressions expressions_;
    const std::uint64_t now_ms_;
    Query query_;
    bool has_star_ = false;
    std::set<std::string> read_names_;  // the first names of the fields in `select` and `where`
    FormulaSize copies_;                // of columns
};

}  // namespace

Result<Query> parse_sql(std::string_view text,
                        std::span<const Bytes> parameters,
                        std::uint64_t now_ms) {
    if (text.size() > kSqlBytesMax) {
        return Status(Code::kTooLarge, "the SQL text has more than 1 MiB");
    }
    if (!is_utf8(text)) {
        return Status(Code::kInvalidArgument,
                      "the SQL text is not UTF-8; save it in that encoding");
    }
    return SqlParser(text, parameters, now_ms).read();
}

std::optional<std::string> with_plain_strings(std::string_view text) {
    SqlTokens tokens(text);
    const std::string table = find_table_name(text);
    if (!tokens.accept("select") || tokens.is("distinct")) {
        return std::nullopt;
    }
    do {
        const std::size_t start = tokens.current().offset;
        const bool is_star = accept_star(tokens, table);
        if (is_star || (is_at_name(tokens) && tokens.current().text == "value" &&
                        (tokens.ahead().is(",") || tokens.ahead().is("from")))) {
            skip_column(tokens);
            const std::string_view before = tokens.taken_since(0).substr(0, start);
            const std::string_view after = tokens.rest();
            return std::string(before) + (is_star ? " key," : "") +
                   " coalesce(value, cast(value as text)) as value " + std::string(after);
        }
        skip_column(tokens);
    } while (tokens.accept(","));
    return std::nullopt;
}

}  // namespace kvstore::query
