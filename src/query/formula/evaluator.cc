#include "query/formula/evaluator.h"

#include <algorithm>
#include <array>
#include <utility>

#include "query/formula/functions.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

constexpr std::uint64_t kStepsOfAPart = 32;
constexpr std::uint64_t kSearchedInAStep = 4;
// A row reports only its first mismatches.
constexpr std::size_t kMismatchesMax = 16;

bool is_null_value(const Bytes& value) {
    return tag_of(value) == Tag::kNull;
}

Bytes value_of_truth(Truth truth) {
    if (truth == Truth::kUnknown) {
        return null_value();
    }
    Bytes value;
    put_bool(value, truth == Truth::kTrue);
    return value;
}

Bytes type_name_of(const Bytes& value) {
    // In the order of Tag.
    constexpr auto kNames = std::to_array<std::string_view>(
        {"", "null", "boolean", "number", "text", "array", "object"});
    return text_value(kNames.at(static_cast<std::size_t>(tag_of(value))));
}

// These work on each character, or on each match, and the others copy.
std::uint64_t steps_per_byte(Operation operation) {
    switch (operation) {
        case Operation::kLower:
        case Operation::kUpper:
        case Operation::kIlike: return 8;
        case Operation::kTrim:
        case Operation::kLtrim:
        case Operation::kRtrim:
        case Operation::kReplace:
        case Operation::kSplitPart:
        case Operation::kStrftime: return 12;
        default: return 1;
    }
}

// Applies `left` and `cast`, as Field::put() does.
Bytes computed_from(const Field& field, Bytes stored) {
    if (field.left != 0) {
        if (tag_of(stored) != Tag::kString) {
            return null_value();
        }
        stored = text_value(first_characters(string_of(stored), field.left));
    }
    Bytes value;
    put_cast(value, stored, field.cast);
    return value;
}

}  // namespace

bool has_item(ByteView array, ByteView item) {
    for (array.remove_prefix(1); const auto size = size_of_first(array);) {
        if (array.substr(0, *size) == item) {
            return true;
        }
        array.remove_prefix(*size);
    }
    return false;
}

void Evaluator::enter_group(const GroupSlots& slots, std::span<const Bytes> values) {
    slots_ = &slots;
    group_ = values;
    mismatches_.clear();
}

void Evaluator::note(Mismatch mismatch) {
    if (mismatches_.size() < kMismatchesMax && std::ranges::count(mismatches_, mismatch) == 0) {
        mismatches_.push_back(mismatch);
    }
}

Bytes Evaluator::mismatch(const Field& formula) {
    note({.field = &formula});
    return null_value();
}

Bytes Evaluator::value_of(const Field& field, const Row& row) {
    if (!status_.ok()) {
        return null_value();
    }
    Bytes value = read(field, row);
    // Encoding an array or an object costs more than copying a text.
    steps_ += kStepsOfAPart + (value.size() * (tag_of(value) > Tag::kString ? 2 : 1));
    if (steps_ > steps_max_ && status_.ok()) {
        status_ = {Code::kTooLarge,
                   "the expressions need more than 32 million steps, and 16 for each byte, on " +
                       (is_in_group() ? "the groups" : "key " + in_quotes(row.key)) +
                       "; use fewer, shorten texts with left(text, n), or simplify a `like`"};
    }
    return value;
}

Bytes Evaluator::read(const Field& field, const Row& row) {
    if (is_in_group()) {
        const auto found = std::ranges::find(*slots_, &field, &GroupSlot::field);
        steps_ += static_cast<std::uint64_t>(found - slots_->begin()) / kSearchedInAStep;
        if (found != slots_->end()) {
            const Bytes& value = group_[found->index];
            return found->is_stored ? computed_from(field, value) : value;
        }
    }
    if (field.is_formula()) {
        return compute(field, row);
    }
    Bytes value;
    field.put(value, row);
    // A cast to a number reads the whole text.
    steps_ += field.reads_text() && tag_of(value) != Tag::kString ? row.size : 0;
    return value;
}

Bytes Evaluator::compute(const Field& formula, const Row& row) {
    if (formula.operation == Operation::kConstant) {
        return formula.constants.front();
    }
    switch (traits_of(formula.operation).family) {
        case OperationTraits::Family::kAggregate: return null_value();  // a group has its value
        case OperationTraits::Family::kTest: return value_of_truth(test(formula, row));
        case OperationTraits::Family::kAny: return choose(formula, row);
        default: return call(formula, row);
    }
}

Bytes Evaluator::call(const Field& formula, const Row& row) {
    std::vector<Bytes> values;
    values.reserve(formula.operands.size());
    for (const Field& operand : formula.operands) {
        if (Bytes value = value_of(operand, row); !is_null_value(value)) {
            steps_ += value.size() * steps_per_byte(formula.operation);
            values.push_back(std::move(value));
        } else if (formula.operation != Operation::kConcat) {
            return value;
        }
    }
    Result<Bytes> result = Bytes();
    switch (traits_of(formula.operation).family) {
        case OperationTraits::Family::kNumber:
            result = compute_number(formula.operation, values);
            break;
        case OperationTraits::Family::kText:
            result = compute_text(formula.operation, values);
            break;
        default: result = compute_date(formula.operation, values); break;
    }
    if (!result.ok()) {
        status_ = status_.ok() ? result.status() : status_;
        return null_value();
    }
    return result->empty() ? mismatch(formula) : *std::move(result);
}

// The operations that take null and any type.
Bytes Evaluator::choose(const Field& formula, const Row& row) {
    std::span<const Field> rest = formula.operands;
    if (formula.operation == Operation::kCase) {
        while (rest.size() > 1 && truth_of(rest[0], row) != Truth::kTrue) {
            rest = rest.subspan(2);
        }
        return value_of(rest[rest.size() > 1 ? 1 : 0], row);
    }
    Bytes value = value_of(rest.front(), row);
    rest = rest.subspan(1);
    const auto equals = [&](const Field& other) {
        return compare(formula, Operation::kEqual, value, value_of(other, row)) == Truth::kTrue;
    };
    switch (formula.operation) {
        case Operation::kCaseOf:
            while (rest.size() > 1 && !equals(rest[0])) {
                rest = rest.subspan(2);
            }
            return value_of(rest[rest.size() > 1 ? 1 : 0], row);
        case Operation::kCoalesce:
            for (; !rest.empty() && is_null_value(value); rest = rest.subspan(1)) {
                value = value_of(rest[0], row);
            }
            return value;
        // nullif(price, '') is meant for values of both types.
        case Operation::kNullIf: return value == value_of(rest[0], row) ? null_value() : value;
        case Operation::kGreatest:
        case Operation::kLeast:
            for (const Field& operand : rest) {
                Bytes next = value_of(operand, row);
                const Truth is_less = compare(formula, Operation::kLess, value, next);
                if (is_less == Truth::kUnknown) {
                    return null_value();
                }
                if (is_less == certain(formula.operation == Operation::kGreatest)) {
                    value = std::move(next);
                }
            }
            return value;
        case Operation::kCast: {
            Bytes converted;
            put_cast(converted, value, formula.cast);
            return is_null_value(converted) && !is_null_value(value) ? mismatch(formula)
                                                                     : converted;
        }
        case Operation::kTypeOf: return type_name_of(value);
        default: return value;
    }
}

Truth Evaluator::truth_of(const Field& field, const Row& row) {
    const Bytes value = value_of(field, row);
    if (tag_of(value) == Tag::kBool) {
        return certain(value.back() != 0);
    }
    if (!is_null_value(value)) {
        note_unusable(field);
    }
    return Truth::kUnknown;
}

Truth Evaluator::compare(const Field& formula,
                         Operation test,
                         const Bytes& left,
                         const Bytes& right) {
    if (is_null_value(left) || is_null_value(right)) {
        return Truth::kUnknown;
    }
    if (tag_of(left) != tag_of(right)) {
        note({.field = &formula});
        return Truth::kUnknown;
    }
    switch (test) {
        case Operation::kLess: return certain(left < right);
        case Operation::kAtMost: return certain(left <= right);
        case Operation::kGreater: return certain(left > right);
        case Operation::kAtLeast: return certain(left >= right);
        default: return certain(left == right);
    }
}

Truth Evaluator::test(const Field& formula, const Row& row) {
    const Field& first = formula.operands.front();
    switch (formula.operation) {
        case Operation::kAnd:
        case Operation::kOr: {
            const bool is_and = formula.operation == Operation::kAnd;
            Truth truth = certain(is_and);
            for (std::size_t i = 0; i < formula.operands.size() && truth != certain(!is_and); ++i) {
                const Truth next = truth_of(formula.operands[i], row);
                truth = is_and ? std::min(truth, next) : std::max(truth, next);
            }
            return truth;
        }
        case Operation::kNot: {
            const Truth inner = truth_of(first, row);
            return inner == Truth::kUnknown ? inner : certain(inner == Truth::kFalse);
        }
        case Operation::kIsTrue: return certain(truth_of(first, row) == Truth::kTrue);
        case Operation::kIsFalse: return certain(truth_of(first, row) == Truth::kFalse);
        case Operation::kIsNull: return certain(is_null_value(value_of(first, row)));
        default: return test_values(formula, value_of(first, row), row);
    }
}

// `value` is that of the first operand.
Truth Evaluator::test_values(const Field& formula, const Bytes& value, const Row& row) {
    const auto compare_with = [&](Operation test, std::size_t place) {
        return compare(formula, test, value, value_of(formula.operands[place], row));
    };
    switch (formula.operation) {
        case Operation::kIsSame: return certain(value == value_of(formula.operands[1], row));
        case Operation::kBetween:
            return std::min(compare_with(Operation::kAtLeast, 1),
                            compare_with(Operation::kAtMost, 2));
        case Operation::kIn: {
            Truth truth = Truth::kFalse;
            for (std::size_t i = 1; i < formula.operands.size() && truth != Truth::kTrue; ++i) {
                truth = std::max(truth, compare_with(Operation::kEqual, i));
            }
            return truth;
        }
        case Operation::kInConstants:
            if (!is_null_value(value) && std::ranges::binary_search(formula.constants, value)) {
                return Truth::kTrue;
            }
            return std::max(compare(formula, Operation::kEqual, value, formula.constants.front()),
                            compare(formula, Operation::kEqual, value, formula.constants.back()));
        default: break;
    }
    if (formula.operation < Operation::kContains) {
        return compare_with(formula.operation, 1);
    }
    const Tag wanted = formula.operation == Operation::kContains ? Tag::kArray : Tag::kString;
    std::vector<Bytes> values(1, value);
    for (const Field& operand : std::span(formula.operands).subspan(1)) {
        values.push_back(value_of(operand, row));
    }
    if (std::ranges::any_of(values, is_null_value)) {
        return Truth::kUnknown;
    }
    if (tag_of(value) != wanted || (wanted == Tag::kString && (tag_of(values[1]) != wanted ||
                                                               tag_of(values.back()) != wanted))) {
        note({.field = &formula});
        return Truth::kUnknown;
    }
    switch (formula.operation) {
        case Operation::kContains: return certain(has_item(value, values[1]));
        case Operation::kStartsWith:
            return certain(value.starts_with(without_terminator(values[1])));
        case Operation::kEndsWith: return certain(string_of(value).ends_with(string_of(values[1])));
        default: return test_like(formula, values);
    }
}

Truth Evaluator::test_like(const Field& formula, std::span<const Bytes> values) {
    const auto text_of = [&formula](const Bytes& value) {
        return formula.operation == Operation::kIlike ? lower_text(string_of(value))
                                                      : string_of(value);
    };
    auto known = std::ranges::find(patterns_, &formula, &decltype(patterns_)::value_type::first);
    steps_ += patterns_.size() / kSearchedInAStep;
    if (known == patterns_.end() ||
        !std::ranges::all_of(std::span(formula.operands).subspan(1), find_constant)) {
        const std::string escape = values.size() > 2 ? text_of(values[2]) : "";
        Result<LikePattern> pattern = LikePattern::parse(
            text_of(values[1]),
            values.size() > 2 ? std::optional<std::string_view>(escape) : std::nullopt);
        if (!pattern.ok()) {
            status_ = status_.ok() ? pattern.status() : status_;
            return Truth::kUnknown;
        }
        steps_ += kStepsOfAPart * values[1].size();
        if (known == patterns_.end()) {
            known = patterns_.emplace(known, &formula, LikePattern());
        }
        known->second = *std::move(pattern);
    }
    steps_ += values[0].size() * steps_per_byte(formula.operation);
    return certain(known->second.matches(text_of(values[0]), steps_, steps_max_));
}

}  // namespace kvstore::query
