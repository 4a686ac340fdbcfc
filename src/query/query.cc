#include "query/query.h"

#include <algorithm>
#include <array>
#include <set>

#include "base/json_escape.h"
#include "query/internal/group_layout.h"

namespace kvstore::query {
namespace {

using Test = Condition::Test;

// In the order of Expression::Function.
constexpr auto kFunctionNames =
    std::to_array<std::string_view>({"", "count", "sum", "min", "max", "avg"});

// Those of `select` and `order_by`.
std::vector<const Expression*> expressions_of(const Query& query) {
    std::vector<const Expression*> all;
    all.reserve(query.select.size() + query.order_by.size());
    for (const Column& column : query.select) {
        all.push_back(&column.expression);
    }
    for (const Order& order : query.order_by) {
        all.push_back(&order.expression);
    }
    return all;
}

// The number before `limit` has these bits.
constexpr std::uint64_t kHasLimit = 1;
constexpr std::uint64_t kHasLevel4Members = 2;

bool has_level_4_members(const Query& query) {
    return query.offset != 0 || !query.having.empty() || query.is_distinct;
}

std::string shape_of(const Field& field) {
    return formula_text(field, Constants::kHidden);
}

// Of the first condition, with its operands.
std::string shape_of(std::span<const Condition> filter) {
    constexpr auto kSigns = std::to_array<std::string_view>(
        {" and ", " or ", "not ", " is null", " = ?", " < ?", " <= ?", " > ?", " >= ?"});
    const Condition& first = filter.front();
    if (first.test >= Test::kStartsWith) {
        return (first.test == Test::kContains ? "contains(" : "starts_with(") +
               shape_of(first.field) + ", ?)";
    }
    const std::string sign(kSigns.at(static_cast<std::size_t>(first.test)));
    if (first.test > Test::kNot) {
        std::string field = shape_of(first.field);
        if (first.field.is_formula() &&
            traits_of(first.field.operation).family == OperationTraits::Family::kTest) {
            if (first.test == Test::kIn && first.constants.size() == 1 &&
                first.constants[0].back() == 1) {
                return field;
            }
            field = '(' + field + ')';
        }
        return field + (first.constants.size() > 1 ? " in (?)" : sign);
    }
    std::string text;
    for (std::size_t at = 1; at <= first.inner_count; at += 1 + filter[at].inner_count) {
        const std::string operand = shape_of(filter.subspan(at));
        text += at > 1 || first.test == Test::kNot ? sign : "";
        text += filter[at].test < Test::kNot ? '(' + operand + ')' : operand;
    }
    return text;
}

Status check_fields(const Query& query) {
    FormulaSize size;
    for (const Field* const field : query.top_fields()) {
        KVSTORE_TRY_OK(size.add(*field));
    }
    KVSTORE_TRY_OK(check_filter(query.where));
    KVSTORE_TRY_OK(check_filter(query.having));
    const auto is_known = [](const Expression* expression) {
        return expression->function <= Expression::Function::kAvg;
    };
    if (!std::ranges::all_of(query.top_fields(), &Field::is_valid) ||
        !std::ranges::all_of(expressions_of(query), is_known) ||
        (query.is_distinct && !query.is_grouped())) {
        return {Code::kInvalidArgument, "the query is malformed"};
    }
    if (std::ranges::any_of(query.where, has_aggregate_call, &Condition::field)) {
        return {Code::kInvalidArgument, "`where` takes no aggregate; test it in `having`"};
    }
    if (std::ranges::any_of(query.group_by, has_aggregate_call)) {
        return {Code::kInvalidArgument, "`group by` takes no aggregate"};
    }
    return {};
}

}  // namespace

Status check_sizes(const Query& query) {
    if (query.select.size() > kColumnsMax) {
        return {Code::kTooLarge, "a query has at most 256 columns; select `value` to get all"};
    }
    if (query.order_by.size() > kSortFieldsMax ||
        query.group_by.size() > (query.is_distinct ? kColumnsMax : kSortFieldsMax)) {
        return {Code::kTooLarge, "a query can group and order by at most 16 fields"};
    }
    return {};
}

std::vector<Column> all_columns() {
    return {{.name = "key", .expression = {.field = {.source = Field::Source::kKey}}},
            {.name = "value"}};
}

const Column* find_named_column(const Query& query, const Field& field) {
    if (field.members.size() != 1 || field.is_computed()) {
        return nullptr;
    }
    const auto found = std::ranges::find(query.select, field.text(), &Column::name);
    return found != query.select.end() ? &*found : nullptr;
}

void Query::transfer(Bytes& to) const {
    field_list(table, select, where, group_by, order_by)(to);
    put_varint(to, (limit ? kHasLimit : 0) | (has_level_4_members(*this) ? kHasLevel4Members : 0));
    if (limit) {
        put_varint(to, *limit);
    }
    if (has_level_4_members(*this)) {
        field_list(offset, having, is_distinct)(to);
    }
}

void Query::transfer(Decoder& from) {
    field_list(table, select, where, group_by, order_by)(from);
    const std::uint64_t bits = from.varint();
    if ((bits & kHasLimit) != 0) {
        limit = from.varint();
    }
    if ((bits & kHasLevel4Members) != 0) {
        field_list(offset, having, is_distinct)(from);
    }
}

std::string Query::shape(std::string_view source) const {
    std::string text = is_distinct ? "select distinct " : "select ";
    const auto add_list = [&text](std::string_view start, const auto& items, auto text_of) {
        for (const auto& item : items) {
            text.append(&item == items.data() ? start : ", ").append(text_of(item));
        }
    };
    add_list(
        "", select, [](const Column& column) { return shape_of(column.expression.as_field()); });
    text.append(" from ").append(source);
    if (!where.empty()) {
        text += " where " + shape_of(where);
    }
    const auto is_key_of_groups = [](const Field& field, const Column& column) {
        return field == column.expression.field && !column.expression.is_aggregate();
    };
    if (!is_distinct || !std::ranges::equal(group_by, select, is_key_of_groups)) {
        add_list(" group by ", group_by, [](const Field& field) { return shape_of(field); });
    }
    if (!having.empty()) {
        text += " having " + shape_of(having);
    }
    add_list(" order by ", order_by, [](const Order& order) {
        return shape_of(order.expression.as_field()) + (order.is_descending ? " desc" : "");
    });
    return text + (limit ? " limit ?" : "") + (offset != 0 ? " offset ?" : "");
}

std::optional<Expression::Function> Expression::find_function(std::string_view name) {
    const auto* const found = std::ranges::find(kFunctionNames, name);
    if (name.empty() || found == kFunctionNames.end()) {
        return std::nullopt;
    }
    return static_cast<Function>(found - kFunctionNames.begin());
}

Expression Expression::of(Field field) {
    if (!is_aggregate_call(field)) {
        return {.field = std::move(field)};
    }
    return {.function = static_cast<Function>(field.operation),
            .field = std::move(field.operands.front())};
}

Field Expression::as_field() const {
    return is_aggregate() ? make_formula(static_cast<Operation>(function), field) : field;
}

bool Expression::has_aggregate() const {
    return is_aggregate() || has_aggregate_call(field);
}

std::string Expression::text() const {
    return is_aggregate() ? as_field().text() : field.text();
}

bool Query::is_grouped() const {
    return !group_by.empty() || !having.empty() ||
           std::ranges::any_of(select, &Expression::has_aggregate, &Column::expression) ||
           std::ranges::any_of(order_by, &Expression::has_aggregate, &Order::expression);
}

bool Query::needs_level_4() const {
    const auto is_new = [](const Field* field) {
        return field->is_formula() || field->cast != Cast::kNone;
    };
    const auto is_key_or_aggregate = [this](const Expression* expression) {
        return expression->is_aggregate() || std::ranges::count(group_by, expression->field) != 0;
    };
    return has_level_4_members(*this) || std::ranges::any_of(top_fields(), is_new) ||
           (is_grouped() && !std::ranges::all_of(expressions_of(*this), is_key_or_aggregate));
}

bool Query::reads_values() const {
    return std::ranges::count(all_fields(), Field::Source::kValue, &Field::source) != 0;
}

std::vector<const Field*> Query::top_fields() const {
    std::vector<const Field*> all;
    all.reserve(select.size() + order_by.size() + group_by.size() + where.size());
    for (const Column& column : select) {
        all.push_back(&column.expression.field);
    }
    for (const Order& order : order_by) {
        all.push_back(&order.expression.field);
    }
    for (const Field& field : group_by) {
        all.push_back(&field);
    }
    for (const Filter* const filter : {&where, &having}) {
        for (const Condition& condition : *filter) {
            if (condition.test > Condition::Test::kNot) {
                all.push_back(&condition.field);
            }
        }
    }
    return all;
}

std::vector<const Field*> Query::all_fields() const {
    std::vector<const Field*> top = top_fields();
    if (std::ranges::none_of(top, &Field::is_formula)) {
        return top;
    }
    std::vector<const Field*> all;
    for (const Field* const field : top) {
        append_leaves(all, *field);
    }
    return all;
}

std::optional<std::vector<std::string>> Query::first_names() const {
    std::set<std::string_view> names;
    for (const Field* const field : all_fields()) {
        if (field->source == Field::Source::kValue && field->members.empty()) {
            return std::nullopt;
        }
        names.insert(field->first_name());
    }
    return std::vector<std::string>(names.begin(), names.end());
}

std::uint64_t Query::weight() const {
    // Finding a member passes the others. `contains` also encodes each item of an array, and
    // aggregates and sort keys do if their field is one.
    constexpr std::uint64_t kContainsWeight = 8;
    constexpr std::uint64_t kEncodingWeight = 3;
    const auto is_of_value = [](const Field& field) {
        return field.source == Field::Source::kValue;
    };
    std::uint64_t sum = 0;
    for (const Condition& test : where) {
        if (test.test > Condition::Test::kNot && is_of_value(test.field)) {
            sum += test.test == Condition::Test::kContains ? kContainsWeight : 1;
        }
    }
    for (const Column& column : select) {
        if (is_of_value(column.expression.field)) {
            sum += column.expression.is_aggregate() ? kEncodingWeight : 1;
        }
    }
    // An Evaluator counts the rest of the work of a formula.
    std::vector<const Field*> operands;
    for (const Field* const field : top_fields()) {
        if (field->is_formula()) {
            append_leaves(operands, *field);
        }
    }
    sum += operands.size();
    // A cast may encode a whole value, and then write it as text.
    for (const Field* const field : all_fields()) {
        sum += field->cast != Cast::kNone ? kContainsWeight : 0;
    }
    return sum + (kEncodingWeight * (group_by.size() + order_by.size()));
}

Result<std::uint64_t> work_on(ByteView key, ByteView value, std::uint64_t weight) {
    constexpr std::uint64_t kBytesOfAStep = 32;
    constexpr std::uint64_t kWorkMax = 16U << 20U;
    if (weight <= kUsualWeightMax || !starts_like_object(value)) {
        return 0;
    }
    const auto item_count = static_cast<std::uint64_t>(std::ranges::count(value, ','));
    const std::uint64_t work = weight * (1 + item_count + (value.size() / kBytesOfAStep));
    if (work > kWorkMax) {
        return Status(Code::kTooLarge,
                      "the value of key " + in_quotes(key) +
                          " is too large for a query with so many conditions and columns; use "
                          "fewer, or `in` for a list");
    }
    return work;
}

Result<Query> complete_query(Query query) {
    KVSTORE_TRY_OK(check_sizes(query));
    if (query.select.empty()) {
        if (query.is_grouped()) {
            return Status(Code::kInvalidArgument, "a query with groups must name its columns");
        }
        query.select = all_columns();
    }
    if (query.is_distinct && !query.is_grouped()) {
        // Rows with their key are distinct already, and need no memory for it.
        const Expression key{.field = {.source = Field::Source::kKey}};
        query.is_distinct = std::ranges::count(query.select, key, &Column::expression) == 0;
        for (std::size_t i = 0; query.is_distinct && i < query.select.size(); ++i) {
            query.group_by.push_back(query.select[i].expression.field);
        }
    }
    KVSTORE_TRY_OK(check_query(query));
    return query;
}

Status check_query(const Query& query) {
    KVSTORE_TRY_OK(check_sizes(query));
    KVSTORE_TRY_OK(check_fields(query));
    KVSTORE_TRY_OK(query.is_distinct ? internal::check_distinct_order(query) : Status());
    KVSTORE_TRY_OK(query.is_grouped() ? internal::GroupLayout::of(query).status() : Status());
    std::set<std::string_view> names;
    for (const Column& column : query.select) {
        if (!is_utf8(column.name)) {
            return {Code::kInvalidArgument, "the name of a column must be UTF-8"};
        }
        if (!names.insert(column.name).second) {
            return {Code::kInvalidArgument,
                    "two columns are called " + in_quotes(column.name) + "; rename one with `as`"};
        }
    }
    return {};
}

}  // namespace kvstore::query
