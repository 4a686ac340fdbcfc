#include "query/warnings.h"

#include <algorithm>
#include <bit>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "query/internal/schema_node.h"
#include "query/values/operation.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

using internal::bit_of;
using internal::kAllTypes;
using Type = Json::Type;

constexpr std::size_t kUsesMax = 64;
constexpr unsigned kNumberTypes = bit_of(Type::kInteger) | bit_of(Type::kDouble);

unsigned types_for(const Condition& test) {
    if (test.test == Condition::Test::kContains) {
        return bit_of(Type::kArray);
    }
    unsigned types = 0;
    for (const Bytes& constant : test.constants) {
        const Tag tag = tag_of(constant);
        types |= tag == Tag::kNumber ? kNumberTypes
                                     : bit_of(tag == Tag::kString ? Type::kString : Type::kBool);
    }
    return types != 0 ? types : kAllTypes;
}

std::string type_warning(const Field& field, unsigned types, std::string_view where) {
    const auto type = static_cast<Type>(std::countr_zero(types & ~bit_of(Type::kNull)));
    const std::string text = in_quotes(field.text()) + " is used as " +
                             std::string(describe(type)) + ", and " + std::string(where);
    if (type == Type::kArray) {
        return text + "; `contains` looks for an item, and not for a part of a text";
    }
    return text + "; a text never equals a number or a boolean" +
           (type == Type::kInteger ? ", and a hash has only text unless its schema says otherwise"
                                   : "");
}

// Whether the field ends a comparison, as "paid" does in status = "paid".
bool ends_comparison(const Field& formula, const Field& field) {
    const auto is_in = [&field](const Field& operand) {
        return ends_comparison(operand, field);
    };
    return (formula.operands.size() > 1 && formula.operation >= Operation::kEqual &&
            formula.operation <= Operation::kIlike && formula.operands.back() == field) ||
           std::ranges::any_of(formula.operands, is_in);
}

// Whether the field is an operand of a subtraction of two fields, as in first-name.
bool is_beside_minus(const Field& formula, const Field& field) {
    const auto is_in = [&field](const Field& operand) {
        return is_beside_minus(operand, field);
    };
    return (is_operation(formula, Operation::kSubtract) &&
            std::ranges::none_of(formula.operands, &Field::is_computed) &&
            std::ranges::count(formula.operands, field) > 0) ||
           std::ranges::any_of(formula.operands, is_in);
}

// Tables often have a column for each year, and sum(2020) adds up the number itself.
void warn_of_years(const Query& query, std::vector<std::string>& warnings) {
    constexpr int kYearMin = 1000;
    for (const Column& column : query.select) {
        const Bytes* const constant = find_constant(column.expression.field);
        if (constant == nullptr || tag_of(*constant) != Tag::kNumber ||
            number_of(*constant).integer.value_or(0) < kYearMin) {
            continue;
        }
        const std::string text = column.expression.field.text();
        if (column.expression.is_aggregate() || column.name == text) {
            warnings.push_back(text + " is a number; for a field of that name, write \"");
            warnings.back().append(text) += '"';
        }
    }
}

}  // namespace

FieldUses::FieldUses(const Query& query) : query_(query) {
    const auto add_expression = [this](const Expression& expression) {
        const bool adds = expression.function == Expression::Function::kSum ||
                          expression.function == Expression::Function::kAvg;
        add(expression.field, adds ? kNumberTypes | bit_of(Type::kNull) : kAllTypes);
    };
    for (const Condition& test : query.where) {
        if (test.test != Condition::Test::kIsNull) {
            add(test.field, types_for(test) | bit_of(Type::kNull));
        }
    }
    for (const Order& order : query.order_by) {
        add_expression(order.expression);
    }
    for (const Field& field : query.group_by) {
        add(field, kAllTypes);
    }
    for (const Column& column : query.select) {
        add_expression(column.expression);
    }
    // These come last, because nodes of cluster version 3 do not have them.
    for (const Condition& test : query.where) {
        if (test.test == Condition::Test::kIsNull) {
            add(test.field, kAllTypes);
        }
    }
    for (const Condition& test : query.having) {
        add(test.field, kAllTypes);
    }
}

void FieldUses::add(const Field& field, unsigned types) {
    for (const Field& operand : field.operands) {
        add(operand, kAllTypes);
    }
    types = field.cast != Cast::kNone ? kAllTypes : types;
    const auto is_same = [&](const Use& use) {
        return use.types == types && use.field->members == field.members;
    };
    if (!field.members.empty() && uses_.size() < kUsesMax && std::ranges::none_of(uses_, is_same)) {
        uses_.push_back({.field = &field, .types = types});
    }
}

void FieldUses::note(const Row& row, FieldsSeen& seen) const {
    for (auto i = static_cast<std::size_t>(std::countr_one(seen.comparable)); i < uses_.size();
         ++i) {
        const std::uint64_t bit = std::uint64_t{1} << i;
        if (const auto found =
                (seen.comparable & bit) == 0 ? uses_[i].field->find_in(row) : std::nullopt) {
            seen.present |= bit;
            seen.comparable |= (bit_of(found->type()) & uses_[i].types) != 0 ? bit : 0;
        } else if (!row.altered.empty() && uses_[i].field->is_incomplete_in(row)) {
            seen.merge({.present = bit, .comparable = bit});
        }
    }
}

void FieldUses::note_present(const Field& field, FieldsSeen& seen) const {
    for (std::size_t i = 0; i < uses_.size(); ++i) {
        if (uses_[i].field->members == field.members) {
            seen.merge({.present = std::uint64_t{1} << i, .comparable = std::uint64_t{1} << i});
        }
    }
}

std::string FieldUses::advice_for_missing(const Field& field, const Schema* schema) const {
    const std::vector<std::string> declared =
        schema != nullptr ? schema->property_names() : std::vector<std::string>();
    std::vector<std::string_view> names(declared.begin(), declared.end());
    const std::string text = field.text();
    for (const Column& column : query_.select) {
        if (column.name == column.expression.text()) {
            continue;
        }
        if (column.name == text) {
            return "; the name of a column works only in `group by`, `having` and `order by`";
        }
        names.push_back(column.name);
    }
    names.insert(names.end(), {"key", "value"});
    const std::string lower = lower_case(text);
    if (lower == "current_date" || lower == "current_timestamp") {
        return "; write date('now') or now() for the current time";
    }
    if (std::ranges::any_of(query_.top_fields(),
                            [&field](const Field* top) { return ends_comparison(*top, field); })) {
        return "; if you mean a text, put it in single quotes";
    }
    const std::string_view near = nearest_spelling(lower, names);
    if (!near.empty() && near != text) {
        return "; did you mean " + in_quotes(near) + "?";
    }
    const auto is_split = [&field](const Field* top) {
        return is_beside_minus(*top, field);
    };
    const auto is_renamed = [&](const Column& column) {
        return column.expression == Expression{.field = field} && column.name != text;
    };
    const bool may_be_part = field.members.size() > 1 ||
                             std::ranges::any_of(query_.top_fields(), is_split) ||
                             std::ranges::any_of(query_.select, is_renamed);
    return may_be_part ? "; a name with a dot, a hyphen or a blank needs double quotes" : "";
}

std::vector<std::string> FieldUses::warnings(FieldsSeen seen,
                                             bool has_rows,
                                             const Schema* schema,
                                             std::span<const Field> mistyped) const {
    std::vector<std::string> all;
    for (std::size_t i = 0; i < uses_.size(); ++i) {
        const auto& [field, types] = uses_[i];
        const std::uint64_t bit = std::uint64_t{1} << i;
        const unsigned allowed = schema != nullptr ? schema->types_at(field->members) : kAllTypes;
        const Field path{.members = field->members};
        std::string text;
        if ((seen.comparable & bit) != 0 || std::ranges::count(mistyped, *field) != 0) {
            continue;
        }
        if (allowed == 0) {
            text = "the schema has no field " + in_quotes(path.text()) +
                   advice_for_missing(path, schema);
        } else if ((allowed & types & ~bit_of(Type::kNull)) == 0 && types != kAllTypes) {
            text = type_warning(*field, types, "the schema gives it another type");
        } else if (allowed != kAllTypes || !has_rows) {
            continue;
        } else if ((seen.present & bit) != 0) {
            text = type_warning(*field, types, "no row that was read has that type there");
        } else {
            text = "no row that was read has the field " + in_quotes(path.text()) +
                   advice_for_missing(path, schema);
        }
        if (std::ranges::count(all, text) == 0) {
            all.push_back(std::move(text));
        }
    }
    warn_of_years(query_, all);
    return all;
}

}  // namespace kvstore::query
