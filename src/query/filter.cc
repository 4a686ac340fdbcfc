#include "query/filter.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

using Test = Condition::Test;
using Conditions = std::span<const Condition>;

Status check_constants(const Condition& condition) {
    const std::vector<Bytes>& constants = condition.constants;
    const std::string named = "the test of " + in_quotes(condition.field.text());
    if (condition.test != Test::kIn && constants.size() != (condition.test > Test::kIn ? 1U : 0U)) {
        return {Code::kInvalidArgument, named + " has a wrong number of constants"};
    }
    if (constants.size() > kConstantsMax) {
        return {Code::kTooLarge, named + " has more than 10,000 constants; split the query"};
    }
    for (const Bytes& constant : constants) {
        const Tag tag = tag_of(constant);
        if (tag == Tag::kNull) {
            return {Code::kInvalidArgument,
                    named + " compares with null; use `is null` or is_null"};
        }
        if (tag > Tag::kString || size_of_first(constant) != constant.size()) {
            return {Code::kInvalidArgument, named + " needs a string, a number or a boolean"};
        }
        if (condition.test == Test::kStartsWith && tag != Tag::kString) {
            return {Code::kInvalidArgument, named + " needs a string as the prefix"};
        }
    }
    return {};
}

// Removes the first condition and its operands from `rest`.
Conditions take_first(Conditions& rest) {
    const Conditions first = rest.first(rest.front().inner_count + std::size_t{1});
    rest = rest.subspan(first.size());
    return first;
}

Status check_tree(Conditions tree, std::size_t levels) {
    const Condition& top = tree.front();
    if (levels == 0) {
        return {Code::kTooLarge, "the filter has more than 32 levels of and, or and not"};
    }
    std::size_t operand_count = 0;
    Conditions rest = tree.subspan(1);
    for (; !rest.empty() && rest.front().inner_count < rest.size(); ++operand_count) {
        KVSTORE_TRY_OK(check_tree(take_first(rest), levels - 1));
    }
    if (!rest.empty() || top.test > Test::kContains || !top.field.is_valid() ||
        (top.test >= Test::kNot && operand_count != (top.test == Test::kNot ? 1U : 0U)) ||
        !std::ranges::is_sorted(top.constants)) {
        return {Code::kInvalidArgument, "the filter is malformed"};
    }
    return check_constants(top);
}

Truth test_contains(const Condition& condition, const Row& row, Bytes& item_bytes) {
    const std::optional<Json> array = condition.field.find_in(row);
    if (!array || !array->is(Json::Type::kArray) || condition.field.is_computed()) {
        return Truth::kUnknown;
    }
    return certain(std::ranges::any_of(array->items(), [&](Json item) {
        item_bytes.clear();
        put_json(item_bytes, item);
        return item_bytes == condition.constants.front();
    }));
}

Truth test_value(const Condition& condition, const Bytes& value) {
    const std::vector<Bytes>& constants = condition.constants;
    if (condition.test == Test::kIsNull) {
        return certain(tag_of(value) == Tag::kNull);
    }
    if (condition.test == Test::kIn &&
        (constants.empty() || std::ranges::binary_search(constants, value))) {
        return certain(!constants.empty());
    }
    const Bytes& constant = constants.front();
    if (tag_of(value) != tag_of(constant) || tag_of(value) != tag_of(constants.back())) {
        return Truth::kUnknown;
    }
    switch (condition.test) {
        case Test::kLess: return certain(value < constant);
        case Test::kAtMost: return certain(value <= constant);
        case Test::kGreater: return certain(value > constant);
        case Test::kAtLeast: return certain(value >= constant);
        case Test::kStartsWith: return certain(value.starts_with(without_terminator(constant)));
        default: return Truth::kFalse;
    }
}

template <typename TestField>
Truth evaluate(Conditions tree, const TestField& test) {
    const Condition& top = tree.front();
    Conditions rest = tree.subspan(1);
    if (top.test == Test::kNot) {
        const Truth inner = evaluate(rest, test);
        return inner == Truth::kUnknown ? inner : certain(inner == Truth::kFalse);
    }
    if (top.test == Test::kAnd || top.test == Test::kOr) {
        const bool is_and = top.test == Test::kAnd;
        Truth truth = certain(is_and);
        while (!rest.empty() && truth != certain(!is_and)) {
            const Truth next = evaluate(take_first(rest), test);
            truth = is_and ? std::min(truth, next) : std::max(truth, next);
        }
        return truth;
    }
    return test(top);
}

Truth test_formula(const Condition& top, const Row& row, Evaluator& evaluator) {
    const Bytes value = evaluator.value_of(top.field, row);
    Truth truth = Truth::kUnknown;
    if (top.test != Test::kContains) {
        truth = test_value(top, value);
    } else if (tag_of(value) == Tag::kArray) {
        truth = certain(has_item(value, top.constants.front()));
    }
    if (truth == Truth::kUnknown && tag_of(value) != Tag::kNull) {
        evaluator.note_unusable(top.field);
    }
    return truth;
}

Truth test_field(const Condition& top, const Row& row, Evaluator& evaluator) {
    if (top.field.is_formula() || evaluator.is_in_group()) {
        return test_formula(top, row, evaluator);
    }
    Bytes& scratch = evaluator.scratch();
    if (top.test == Test::kContains) {
        return test_contains(top, row, scratch);
    }
    scratch.clear();
    if (const auto found = !top.field.is_computed() ? top.field.find_in(row) : std::nullopt;
        !found) {
        evaluator.put(scratch, top.field, row);
    } else if (found->type() < Json::Type::kArray) {
        put_json(scratch, *found);
    } else {
        put_tag(scratch, Tag::kArray);  // no constant has such a type, so the contents do not count
    }
    return test_value(top, scratch);
}

bool has_incomplete_member(const Field& field, const Row& row) {
    return (!field.members.empty() && field.is_incomplete_in(row)) ||
           std::ranges::any_of(field.operands, [&row](const Field& operand) {
               return has_incomplete_member(operand, row);
           });
}

Result<Filter> test_for_true(Field field) {
    // As in `where 1 and ...`, which programs generate.
    if (const Bytes* const constant = find_constant(field);
        constant != nullptr && tag_of(*constant) == Tag::kNumber) {
        field = make_cast(std::move(field), Cast::kBoolean);
    }
    std::vector<Bytes> constants(1);
    put_bool(constants.front(), /*value=*/true);
    return make_test(Test::kIn, std::move(field), std::move(constants));
}

Result<Filter> filter_of_all(Test join, std::vector<Field> formulas) {
    std::vector<Filter> operands;
    for (Field& formula : formulas) {
        KVSTORE_TRY(operands.emplace_back(), filter_of(std::move(formula)));
    }
    return combine(join, std::move(operands));
}

// `flipped` is the same test with its operands exchanged.
Result<Filter> filter_of_pair(Field formula, Test test, std::optional<Test> flipped) {
    std::vector<Field>& pair = formula.operands;
    if (find_constant(pair[1]) != nullptr) {
        return make_test(test, std::move(pair[0]), std::move(pair[1].constants));
    }
    if (flipped && find_constant(pair[0]) != nullptr) {
        return make_test(*flipped, std::move(pair[1]), std::move(pair[0].constants));
    }
    return test_for_true(std::move(formula));
}

Result<Filter> filter_of_like(Field formula) {
    std::vector<Bytes> texts;
    for (const Field& operand : std::span(formula.operands).subspan(1)) {
        const Bytes* const constant = find_constant(operand);
        if (constant == nullptr || tag_of(*constant) != Tag::kString) {
            return test_for_true(std::move(formula));
        }
        texts.push_back(string_of(*constant));
    }
    const auto escape = texts.size() > 1 ? std::optional<ByteView>(texts[1]) : std::nullopt;
    KVSTORE_TRY(const LikePattern pattern, LikePattern::parse(texts[0], escape));
    const Field& subject = formula.operands.front();
    std::vector<Bytes> prefix{text_value(pattern.prefix())};
    if (!pattern.has_wildcard() || pattern.is_prefix_test()) {
        return make_test(
            pattern.has_wildcard() ? Test::kStartsWith : Test::kIn, subject, std::move(prefix));
    }
    std::vector<Filter> tests;
    if (!pattern.prefix().empty() && !subject.is_computed()) {
        KVSTORE_TRY(tests.emplace_back(), make_test(Test::kStartsWith, subject, std::move(prefix)));
    }
    KVSTORE_TRY(tests.emplace_back(), test_for_true(std::move(formula)));
    return combine(Test::kAnd, std::move(tests));
}

}  // namespace

unsigned Condition::tags() const {
    if (test == Test::kContains || test == Test::kIsNull) {
        return tag_bit(test == Test::kContains ? Tag::kArray : Tag::kNull);
    }
    unsigned all = 0;
    for (const Bytes& constant : constants) {
        all |= tag_bit(tag_of(constant));
    }
    return all;
}

Result<Filter> make_test(Test test, Field field, std::vector<Bytes> constants) {
    std::ranges::sort(constants);
    constants.erase(std::ranges::unique(constants).begin(), constants.end());
    Filter filter(1);
    filter.front() = {.test = test, .field = std::move(field), .constants = std::move(constants)};
    KVSTORE_TRY_OK(check_constants(filter.front()));
    return filter;
}

Filter combine(Test test, std::vector<Filter> operands) {
    KVSTORE_ASSERT(test < Test::kNot || (test == Test::kNot && operands.size() == 1));
    if (test != Test::kNot && operands.size() == 1) {
        return std::move(operands.front());
    }
    Filter filter(1);
    for (Filter& operand : operands) {
        KVSTORE_ASSERT(!operand.empty());
        std::ranges::move(operand, std::back_inserter(filter));
    }
    filter.front() = {.test = test, .inner_count = static_cast<std::uint32_t>(filter.size() - 1)};
    return filter;
}

Result<Filter> filter_of(Field formula) {
    std::vector<Field>& operands = formula.operands;
    switch (formula.is_formula() ? formula.operation : Operation::kConstant) {
        case Operation::kAnd: return filter_of_all(Test::kAnd, std::move(operands));
        case Operation::kOr: return filter_of_all(Test::kOr, std::move(operands));
        case Operation::kNot: return filter_of_all(Test::kNot, std::move(operands));
        case Operation::kIsNull: return make_test(Test::kIsNull, std::move(operands[0]), {});
        case Operation::kInConstants:
            return make_test(Test::kIn, std::move(operands[0]), std::move(formula.constants));
        case Operation::kEqual: return filter_of_pair(std::move(formula), Test::kIn, Test::kIn);
        case Operation::kLess:
            return filter_of_pair(std::move(formula), Test::kLess, Test::kGreater);
        case Operation::kAtMost:
            return filter_of_pair(std::move(formula), Test::kAtMost, Test::kAtLeast);
        case Operation::kGreater:
            return filter_of_pair(std::move(formula), Test::kGreater, Test::kLess);
        case Operation::kAtLeast:
            return filter_of_pair(std::move(formula), Test::kAtLeast, Test::kAtMost);
        case Operation::kStartsWith:
            return filter_of_pair(std::move(formula), Test::kStartsWith, std::nullopt);
        case Operation::kContains:
            return filter_of_pair(std::move(formula), Test::kContains, std::nullopt);
        case Operation::kLike: return filter_of_like(std::move(formula));
        case Operation::kBetween:
            // A formula would be computed twice.
            if (!operands[0].is_formula() || find_constant(operands[0]) != nullptr) {
                return filter_of_all(
                    Test::kAnd,
                    {make_formula(Operation::kAtLeast, {operands[0], operands[1]}),
                     make_formula(Operation::kAtMost, {operands[0], operands[2]})});
            }
            break;
        default: break;
    }
    return test_for_true(std::move(formula));
}

Status check_filter(const Filter& filter) {
    if (filter.size() > kConditionsMax) {
        return {Code::kTooLarge, "the filter has more than 1,024 conditions; use `in` for a list"};
    }
    if (!filter.empty() && filter.front().inner_count != filter.size() - 1) {
        return {Code::kInvalidArgument, "the filter is malformed"};
    }
    return filter.empty() ? Status() : check_tree(filter, kConditionDepthMax + 1);
}

Truth test_row(const Filter& filter, const Row& row, Evaluator& evaluator) {
    const auto test = [&](const Condition& each) {
        return test_field(each, row, evaluator);
    };
    return filter.empty() ? Truth::kTrue : evaluate(filter, test);
}

Truth test_complete_fields(const Filter& filter, const Row& row, Evaluator& evaluator) {
    const auto test = [&](const Condition& each) {
        return has_incomplete_member(each.field, row) ? Truth::kUnknown
                                                      : test_field(each, row, evaluator);
    };
    return filter.empty() ? Truth::kTrue : evaluate(filter, test);
}

}  // namespace kvstore::query
