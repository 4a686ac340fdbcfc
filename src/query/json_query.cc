#include "query/json_query.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "query/sql.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

using Test = Condition::Test;
using Type = Json::Type;
using Names = std::vector<std::string_view>;

constexpr auto kTestNames = std::to_array<std::pair<std::string_view, Test>>({
    {"eq", Test::kIn},
    {"ne", Test::kIn},
    {"lt", Test::kLess},
    {"le", Test::kAtMost},
    {"gt", Test::kGreater},
    {"ge", Test::kAtLeast},
    {"in", Test::kIn},
    {"starts_with", Test::kStartsWith},
    {"contains", Test::kContains},
    {"is_null", Test::kIsNull},
    {"like", Test::kIn},
    {"ilike", Test::kIn},
});

Status wrong_member(const std::string& place, std::string_view what) {
    return {Code::kInvalidArgument, place + ": " + std::string(what)};
}

Status check_type(Json value, Type type, const std::string& place) {
    return value.is(type) ? Status()
                          : wrong_member(place,
                                         "must be " + std::string(describe(type)) + ", not " +
                                             std::string(describe(value.type())));
}

Status check_names(Json object, const Names& known, const std::string& place) {
    KVSTORE_TRY_OK(check_type(object, Type::kObject, place));
    for (const JsonMember& member : object.members()) {
        if (std::ranges::count(known, member.name) == 0) {
            std::string text = in_quotes(member.name) + " is not known; valid names:";
            for (const std::string_view name : known) {
                text.append(1, ' ').append(name);
            }
            return wrong_member(place, text);
        }
    }
    return {};
}

// Calls `read` with each item of an array, and its place.
template <typename Item, typename Read>
Result<std::vector<Item>> read_list(std::optional<Json> list, const std::string& place, Read read) {
    std::vector<Item> all;
    if (!list) {
        return all;
    }
    KVSTORE_TRY_OK(check_type(*list, Type::kArray, place));
    for (const Json item : list->items()) {
        if (all.size() > kConstantsMax) {
            return Status(Code::kTooLarge, place + ": a list has at most 10,000 items");
        }
        KVSTORE_TRY(Item made, read(item, place + '[' + std::to_string(all.size()) + ']'));
        all.push_back(std::move(made));
    }
    return all;
}

Result<std::string> read_string(Json value, const std::string& place) {
    KVSTORE_TRY_OK(check_type(value, Type::kString, place));
    return std::string(value.as_string());
}

Result<std::uint64_t> read_count(Json value, const std::string& place, Int128 least, Int128 most) {
    if (!value.is(Type::kInteger) || value.as_integer() < least || value.as_integer() > most) {
        std::string text = "must be an integer from ";
        append_json_integer(text, least);
        append_json_integer(text += " to ", most);
        return wrong_member(place, text);
    }
    return static_cast<std::uint64_t>(value.as_integer());
}

Result<bool> read_flag(Json object, std::string_view name, const std::string& place) {
    const std::optional<Json> flag = object.find(name);
    KVSTORE_TRY_OK(flag ? check_type(*flag, Type::kBool, place) : Status());
    return flag && flag->as_bool();
}

Result<Bytes> read_constant(Json value, const std::string& /*place*/) {
    Bytes constant;
    put_json(constant, value);
    return constant;
}

// A path with dots, or an array of names, which may have dots themselves.
Result<Field> read_path(Json path, const std::string& place) {
    Result<Field> field = Field();
    if (path.is(Type::kArray)) {
        KVSTORE_TRY(auto names, read_list<std::string>(path, place, read_string));
        field = Field::of_names(std::move(names));
    } else {
        KVSTORE_TRY(const std::string text, read_string(path, place));
        field = Field::parse(text);
    }
    return field.ok() ? field : field.status().with_context(place);
}

// The member `name` of `object` has the path.
Result<Field> read_field(Json object, std::string_view name, const std::string& place) {
    const std::optional<Json> path = object.find(name);
    if (!path) {
        return wrong_member(place, "needs the member 'field'");
    }
    KVSTORE_TRY(Field field, read_path(*path, place + '.' + std::string(name)));
    if (const std::optional<Json> left = object.find("left")) {
        KVSTORE_TRY(const std::uint64_t count, read_count(*left, place + ".left", 1, kLeftMax));
        field.left = static_cast<std::uint32_t>(count);
    }
    if (const std::optional<Json> type = object.find("cast")) {
        const auto cast = find_cast(type->is(Type::kString) ? type->as_string() : "");
        if (!cast) {
            return wrong_member(place + ".cast", "must be " + std::string(kCastChoices));
        }
        field.cast = *cast;
    }
    return field;
}

Result<Expression> read_expression(Json item, const std::string& place, Names known) {
    if (!item.is(Type::kObject)) {
        KVSTORE_TRY(Field field, read_path(item, place));
        return Expression{.field = std::move(field)};
    }
    const Names sources{"field", "count", "sum", "min", "max", "avg"};
    known.insert(known.begin(), sources.begin(), sources.end());
    KVSTORE_TRY_OK(check_names(item, known, place));
    const auto is_given = [item](std::string_view name) {
        return item.find(name).has_value();
    };
    if (std::ranges::count_if(sources, is_given) != 1) {
        return wrong_member(place, "needs exactly one of field, count, sum, min, max and avg");
    }
    const std::string_view name = *std::ranges::find_if(sources, is_given);
    KVSTORE_TRY(Field field, read_field(item, name, place));
    KVSTORE_TRY(const bool is_distinct, read_flag(item, "distinct", place + ".distinct"));
    const bool is_star = field == Field{.members = {"*"}};
    if (is_distinct && (name == "field" || is_star)) {
        return wrong_member(place, "'distinct' needs an aggregate of a field");
    }
    if (is_distinct && name != "min" && name != "max") {
        field = make_formula(Operation::kDistinct, std::move(field));
    }
    if (name == "count" && is_star) {
        return Expression::count_all();
    }
    return Expression{.function = Expression::find_function(name).value_or(Expression().function),
                      .field = std::move(field)};
}

Result<Column> read_column(Json item, const std::string& place) {
    Column column;
    KVSTORE_TRY(column.expression,
                read_expression(item, place, {"left", "cast", "distinct", "as"}));
    if (column.expression == Expression{.field = {.members = {"*"}}}) {
        return wrong_member(place, "for all fields, select 'value' or leave out `select`");
    }
    if (const std::optional<Json> name = item.find("as")) {
        KVSTORE_TRY(column.name, read_string(*name, place + ".as"));
    }
    column.name = column.name.empty() ? column.expression.text() : column.name;
    return column;
}

Result<Order> read_order(Json item, const std::string& place) {
    Order order;
    KVSTORE_TRY(order.expression,
                read_expression(item, place, {"left", "cast", "distinct", "descending"}));
    KVSTORE_TRY(order.is_descending, read_flag(item, "descending", place + ".descending"));
    return order;
}

Result<Field> read_group(Json item, const std::string& place) {
    if (!item.is(Type::kObject)) {
        return read_path(item, place);
    }
    KVSTORE_TRY_OK(check_names(item, {"field", "left", "cast"}, place));
    return read_field(item, "field", place);
}

Result<Filter> read_like(const Field& field, JsonMember member, const std::string& place) {
    KVSTORE_TRY(const std::string pattern, read_string(member.value, place));
    KVSTORE_TRY_OK(LikePattern::parse(pattern, std::nullopt).status().with_context(place));
    return filter_of(make_formula(member.name == "like" ? Operation::kLike : Operation::kIlike,
                                  {field, make_constant(text_value(pattern))}));
}

Result<Filter> read_test(const Field& field,
                         JsonMember member,
                         Test test,
                         const std::string& place) {
    if (member.name.ends_with("like")) {
        return read_like(field, member, place);
    }
    std::vector<Bytes> constants;
    bool is_negated = member.name == "ne";
    if (member.name == "in") {
        KVSTORE_TRY(constants, read_list<Bytes>(member.value, place, read_constant));
    } else if (test == Test::kIsNull) {
        KVSTORE_TRY_OK(check_type(member.value, Type::kBool, place));
        is_negated = !member.value.as_bool();
    } else {
        put_json(constants.emplace_back(), member.value);
    }
    Result<Filter> made = make_test(test, field, std::move(constants));
    KVSTORE_TRY_OK(made.status().with_context(place));
    return is_negated ? combine(Test::kNot, {*std::move(made)}) : made;
}

// Several tests of one field must all hold.
Result<Filter> read_tests(Json object, const std::string& place) {
    Names known{"and", "or", "not", "field", "left", "cast"};
    std::ranges::transform(
        kTestNames, std::back_inserter(known), [](auto each) { return each.first; });
    KVSTORE_TRY_OK(check_names(object, known, place));
    KVSTORE_TRY(const Field field, read_field(object, "field", place));
    std::vector<Filter> tests;
    for (const auto& [name, test] : kTestNames) {
        if (const std::optional<Json> operand = object.find(name)) {
            KVSTORE_TRY(tests.emplace_back(),
                        read_test(field, {name, *operand}, test, place + '.' + std::string(name)));
        }
    }
    if (tests.empty()) {
        return wrong_member(place, "needs a test such as eq, gt or in");
    }
    return combine(Test::kAnd, std::move(tests));
}

Result<Filter> read_filter(Json object, const std::string& place) {
    for (const auto& [name, test] :
         {std::pair("and", Test::kAnd), std::pair("or", Test::kOr), std::pair("not", Test::kNot)}) {
        const std::optional<Json> operand = object.find(name);
        if (!operand) {
            continue;
        }
        if (object.members().size() > 1) {
            return wrong_member(place, in_quotes(name) + " must be the only member of its object");
        }
        std::vector<Filter> operands;
        if (test == Test::kNot) {
            KVSTORE_TRY(operands.emplace_back(), read_filter(*operand, place + ".not"));
        } else {
            KVSTORE_TRY(operands, read_list<Filter>(operand, place + '.' + name, read_filter));
        }
        return combine(test, std::move(operands));
    }
    return read_tests(object, place);
}

// In `having`, a field is the name of a column if there is one.
void name_columns_in(Field& field, const Query& query) {
    const auto column = std::ranges::find(query.select, field.text(), &Column::name);
    if (!field.is_formula() && column != query.select.end()) {
        field = column->expression.as_field();
        return;
    }
    for (Field& operand : field.operands) {
        name_columns_in(operand, query);
    }
}

// Lets the names of columns stand for them.
Status resolve_columns(Query& query) {
    KVSTORE_TRY_OK(check_sizes(query));
    KVSTORE_TRY_OK(check_filter(query.having));
    for (Field& field : query.group_by) {
        const Column* const column = find_named_column(query, field);
        if (column != nullptr && !column->expression.is_aggregate()) {
            field = column->expression.field;
        }
    }
    for (Order& order : query.order_by) {
        const Column* const column = find_named_column(query, order.expression.field);
        if (column != nullptr && !order.expression.is_aggregate()) {
            order.expression = column->expression;
        }
    }
    FormulaSize size;
    for (Condition& test : query.having) {
        if (test.test > Test::kNot) {
            name_columns_in(test.field, query);
            KVSTORE_TRY_OK(size.add(make_formula(Operation::kNot, test.field)));
        }
    }
    return {};
}

Result<Query> read_sql(Json body, Json sql, std::uint64_t now_ms) {
    KVSTORE_TRY_OK(check_type(sql, Type::kString, "sql"));
    KVSTORE_TRY(const std::vector<Bytes> parameters,
                read_list<Bytes>(body.find("parameters"), "parameters", read_constant));
    return parse_sql(sql.as_string(), parameters, now_ms);
}

}  // namespace

Result<Query> parse_json_query(Json body,
                               std::span<const std::string_view> other_names,
                               std::uint64_t now_ms) {
    if (const std::optional<std::string_view> name = body.find_repeated_name()) {
        return wrong_member("the query", "an object has the member " + in_quotes(*name) + " twice");
    }
    const std::optional<Json> sql = body.find("sql");
    Names known = sql ? Names{"sql", "parameters"}
                      : Names{"sql",
                              "table",
                              "select",
                              "where",
                              "group_by",
                              "order_by",
                              "limit",
                              "offset",
                              "distinct",
                              "having"};
    known.insert(known.end(), other_names.begin(), other_names.end());
    KVSTORE_TRY_OK(check_names(body, known, sql ? "a query with `sql`" : "the query"));
    if (sql) {
        return read_sql(body, *sql, now_ms);
    }
    Query query;
    if (const std::optional<Json> table = body.find("table")) {
        KVSTORE_TRY(query.table, read_string(*table, "table"));
    }
    if (const std::optional<Json> where = body.find("where")) {
        KVSTORE_TRY(query.where, read_filter(*where, "where"));
    }
    if (const std::optional<Json> limit = body.find("limit")) {
        KVSTORE_TRY(query.limit,
                    read_count(*limit, "limit", 0, std::numeric_limits<std::int64_t>::max()));
    }
    if (const std::optional<Json> offset = body.find("offset")) {
        KVSTORE_TRY(query.offset,
                    read_count(*offset, "offset", 0, std::numeric_limits<std::int64_t>::max()));
    }
    if (const std::optional<Json> having = body.find("having")) {
        KVSTORE_TRY(query.having, read_filter(*having, "having"));
    }
    KVSTORE_TRY(query.is_distinct, read_flag(body, "distinct", "distinct"));
    KVSTORE_TRY(query.select, read_list<Column>(body.find("select"), "select", read_column));
    KVSTORE_TRY(query.group_by, read_list<Field>(body.find("group_by"), "group_by", read_group));
    KVSTORE_TRY(query.order_by, read_list<Order>(body.find("order_by"), "order_by", read_order));
    KVSTORE_TRY_OK(resolve_columns(query));
    return complete_query(std::move(query));
}

}  // namespace kvstore::query
