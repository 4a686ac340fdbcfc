#include "query/internal/group_layout.h"

#include <algorithm>

namespace kvstore::query::internal {
namespace {

// The place in `keys` of the field, or of the value to which it applies `left` and `cast`.
std::optional<GroupSlot> find_key(std::span<const Field> keys, const Field& field) {
    auto found = std::ranges::find(keys, field);
    const bool is_stored =
        found == keys.end() && field.is_computed() && !field.is_formula() && !field.reads_text();
    // Applying `left` a second time changes nothing.
    for (const std::uint32_t left : {field.left, 0U}) {
        if (is_stored && found == keys.end()) {
            const Field stored{.source = field.source, .members = field.members, .left = left};
            found = std::ranges::find(keys, stored);
        }
    }
    if (found == keys.end()) {
        return std::nullopt;
    }
    return GroupSlot{.field = &field,
                     .index = static_cast<std::size_t>(found - keys.begin()),
                     .is_stored = is_stored};
}

bool follows_from(std::span<const Field> keys, const Field& field) {
    return find_key(keys, field) ||
           (field.is_formula() && !is_aggregate_call(field) &&
            std::ranges::all_of(field.operands, [keys](const Field& operand) {
                return follows_from(keys, operand);
            }));
}

Status refuse_ungrouped(const Field& field) {
    const std::string text = field.text();
    return {
        Code::kInvalidArgument,
        in_quotes(text) +
            (Expression::find_function(text)
                 ? " is no column; repeat the aggregate as in count(*), or name it with `as`"
                 : " has many values in a group; group by it, or use an aggregate such as min")};
}

class LayoutBuilder {
public:
    explicit LayoutBuilder(const Query& query) : keys_(query.group_by) {}

    Status add(const Expression& expression) {
        return expression.is_aggregate()
                   ? add_aggregate(expression.field, {expression.function, &expression.field})
                   : add(expression.field);
    }

    Status add(const Field& field) {
        if (const std::optional<GroupSlot> slot = find_key(keys_, field)) {
            layout.slots.push_back(*slot);
            return {};
        }
        if (is_aggregate_call(field)) {
            return add_aggregate(
                field, {static_cast<Expression::Function>(field.operation), field.operands.data()});
        }
        for (const Field& operand : field.operands) {
            KVSTORE_TRY_OK(add(operand));
        }
        return field.is_formula() ? Status() : refuse_ungrouped(field);
    }

    GroupLayout layout;

private:
    Status add_aggregate(const Field& owner, GroupLayout::Aggregation wanted) {
        if (has_aggregate_call(*wanted.operand)) {
            return {Code::kInvalidArgument,
                    "an aggregate cannot take another, as in " + in_quotes(wanted.operand->text())};
        }
        std::vector<GroupLayout::Aggregation>& all = layout.aggregates;
        const auto place = static_cast<std::size_t>(
            std::ranges::find_if(all,
                                 [wanted](GroupLayout::Aggregation each) {
                                     return each.function == wanted.function &&
                                            *each.operand == *wanted.operand;
                                 }) -
            all.begin());
        if (place == all.size()) {
            all.push_back(wanted);
        }
        layout.slots.push_back({.field = &owner, .index = keys_.size() + place});
        return {};
    }

    std::span<const Field> keys_;
};

}  // namespace

Result<GroupLayout> GroupLayout::of(const Query& query) {
    LayoutBuilder builder(query);
    for (const Column& column : query.select) {
        KVSTORE_TRY_OK(builder.add(column.expression));
    }
    for (const Order& order : query.order_by) {
        KVSTORE_TRY_OK(builder.add(order.expression));
    }
    for (const Condition& test : query.having) {
        KVSTORE_TRY_OK(test.test > Condition::Test::kNot ? builder.add(test.field) : Status());
    }
    return std::move(builder.layout);
}

Status check_distinct_order(const Query& query) {
    std::vector<Field> columns;
    columns.reserve(query.select.size());
    for (const Column& column : query.select) {
        columns.push_back(column.expression.as_field());
    }
    for (const Order& order : query.order_by) {
        if (!follows_from(columns, order.expression.as_field())) {
            return {Code::kInvalidArgument,
                    "with `distinct`, `order by` takes only columns; select " +
                        in_quotes(order.expression.text()) + " too, or use `group by`"};
        }
    }
    return {};
}

}  // namespace kvstore::query::internal
