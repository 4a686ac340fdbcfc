#include "query/values/operation.h"

#include <algorithm>
#include <array>
#include <utility>

#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

using Syntax = OperationTraits::Syntax;
using Family = OperationTraits::Family;

constexpr std::size_t kMany = kFormulaPartsMax;

// In the order of Operation.
constexpr auto kTraits = std::to_array<OperationTraits>({
    {"?", Syntax::kOther, Family::kAny, 0, 0},
    {"count", Syntax::kCall, Family::kAggregate},
    {"sum", Syntax::kCall, Family::kAggregate},
    {"min", Syntax::kCall, Family::kAggregate},
    {"max", Syntax::kCall, Family::kAggregate},
    {"avg", Syntax::kCall, Family::kAggregate},
    {"distinct ", Syntax::kOther, Family::kAny},
    {"and", Syntax::kInfix, Family::kTest, 2, kMany},
    {"or", Syntax::kInfix, Family::kTest, 2, kMany},
    {"not ", Syntax::kOther, Family::kTest},
    {"is null", Syntax::kSuffix, Family::kTest},
    {"is true", Syntax::kSuffix, Family::kTest},
    {"is false", Syntax::kSuffix, Family::kTest},
    {"is not distinct from", Syntax::kInfix, Family::kTest, 2, 2},
    {"=", Syntax::kInfix, Family::kTest, 2, 2},
    {"<", Syntax::kInfix, Family::kTest, 2, 2},
    {"<=", Syntax::kInfix, Family::kTest, 2, 2},
    {">", Syntax::kInfix, Family::kTest, 2, 2},
    {">=", Syntax::kInfix, Family::kTest, 2, 2},
    {"between", Syntax::kInfix, Family::kTest, 3, 3},
    {"in", Syntax::kOther, Family::kTest, 2, kMany},
    {"in", Syntax::kOther, Family::kTest},
    {"contains", Syntax::kCall, Family::kTest, 2, 2},
    {"starts_with", Syntax::kCall, Family::kTest, 2, 2},
    {"ends_with", Syntax::kCall, Family::kTest, 2, 2},
    {"like", Syntax::kInfix, Family::kTest, 2, 3},
    {"ilike", Syntax::kInfix, Family::kTest, 2, 3},
    {"case", Syntax::kOther, Family::kAny, 3, kMany},
    {"case", Syntax::kOther, Family::kAny, 4, kMany},
    {"coalesce", Syntax::kCall, Family::kAny, 2, kMany},
    {"nullif", Syntax::kCall, Family::kAny, 2, 2},
    {"greatest", Syntax::kCall, Family::kAny, 2, kMany},
    {"least", Syntax::kCall, Family::kAny, 2, kMany},
    {"cast", Syntax::kOther, Family::kAny},
    {"typeof", Syntax::kCall, Family::kAny},
    {"+", Syntax::kInfix, Family::kNumber, 2, 2},
    {"-", Syntax::kInfix, Family::kNumber, 2, 2},
    {"*", Syntax::kInfix, Family::kNumber, 2, 2},
    {"/", Syntax::kInfix, Family::kNumber, 2, 2},
    {"%", Syntax::kInfix, Family::kNumber, 2, 2},
    {"-", Syntax::kOther, Family::kNumber},
    {"abs", Syntax::kCall, Family::kNumber},
    {"sign", Syntax::kCall, Family::kNumber},
    {"round", Syntax::kCall, Family::kNumber, 1, 2},
    {"floor", Syntax::kCall, Family::kNumber},
    {"ceil", Syntax::kCall, Family::kNumber},
    {"trunc", Syntax::kCall, Family::kNumber},
    {"sqrt", Syntax::kCall, Family::kNumber},
    {"power", Syntax::kCall, Family::kNumber, 2, 2},
    {"exp", Syntax::kCall, Family::kNumber},
    {"ln", Syntax::kCall, Family::kNumber},
    {"log10", Syntax::kCall, Family::kNumber},
    {"||", Syntax::kInfix, Family::kText, 2, 2},
    {"concat", Syntax::kCall, Family::kText, 1, kMany},
    {"lower", Syntax::kCall, Family::kText},
    {"upper", Syntax::kCall, Family::kText},
    {"length", Syntax::kCall, Family::kText},
    {"substr", Syntax::kCall, Family::kText, 2, 3},
    {"left", Syntax::kCall, Family::kText, 2, 2},
    {"right", Syntax::kCall, Family::kText, 2, 2},
    {"trim", Syntax::kCall, Family::kText, 1, 2},
    {"ltrim", Syntax::kCall, Family::kText, 1, 2},
    {"rtrim", Syntax::kCall, Family::kText, 1, 2},
    {"replace", Syntax::kCall, Family::kText, 3, 3},
    {"instr", Syntax::kCall, Family::kText, 2, 2},
    {"split_part", Syntax::kCall, Family::kText, 3, 3},
    {"date", Syntax::kCall, Family::kDate, 1, 8},
    {"time", Syntax::kCall, Family::kDate, 1, 8},
    {"datetime", Syntax::kCall, Family::kDate, 1, 8},
    {"unixepoch", Syntax::kCall, Family::kDate, 1, 8},
    {"julianday", Syntax::kCall, Family::kDate, 1, 8},
    {"strftime", Syntax::kCall, Family::kDate, 2, 9},
    {"date_part", Syntax::kCall, Family::kDate, 2, 2},
    {"date_trunc", Syntax::kCall, Family::kDate, 2, 2},
});
static_assert(kTraits.size() == static_cast<std::size_t>(Operation::kDateTrunc) + 1);

constexpr auto kSynonyms = std::to_array<std::pair<std::string_view, Operation>>({
    {"ifnull", Operation::kCoalesce},
    {"mod", Operation::kRemainder},
    {"ceiling", Operation::kCeil},
    {"pow", Operation::kPower},
    {"len", Operation::kLength},
    {"char_length", Operation::kLength},
    {"json_array_length", Operation::kLength},
    {"substring", Operation::kSubstr},
    {"strpos", Operation::kInstr},
});

std::string constant_text(const Bytes& constant, Constants constants) {
    if (constants == Constants::kHidden) {
        return "?";
    }
    return tag_of(constant) == Tag::kString ? in_quotes(string_of(constant)) : as_text(constant);
}

// In parentheses, unless it is a field, a constant or a call.
std::string operand_text(const Field& field, Constants constants) {
    const std::string text = formula_text(field, constants);
    const bool is_closed = !field.is_formula() || field.operands.empty() ||
                           field.operation == Operation::kCast ||
                           traits_of(field.operation).syntax == Syntax::kCall;
    return is_closed ? text : '(' + text + ')';
}

std::string list_text(std::span<const Field> items, Constants constants) {
    std::string text = "(";
    for (const Field& item : items) {
        text.append(&item == items.data() ? "" : ", ").append(formula_text(item, constants));
    }
    return text + ')';
}

std::string case_text(const Field& formula, Constants constants) {
    std::span<const Field> rest = formula.operands;
    std::string text = "case";
    if (formula.operation == Operation::kCaseOf) {
        text += ' ' + operand_text(rest.front(), constants);
        rest = rest.subspan(1);
    }
    for (; rest.size() > 1; rest = rest.subspan(2)) {
        text += " when " + formula_text(rest[0], constants);
        text += " then " + formula_text(rest[1], constants);
    }
    return text + " else " + formula_text(rest.front(), constants) + " end";
}

std::string infix_text(const Field& formula, Constants constants) {
    std::string text = operand_text(formula.operands.front(), constants);
    for (std::size_t i = 1; i < formula.operands.size(); ++i) {
        std::string_view sign = traits_of(formula.operation).name;
        if (i == 2 && formula.operation > Operation::kOr) {
            sign = formula.operation == Operation::kBetween ? "and" : "escape";
        }
        text.append(" ").append(sign).append(" ") += operand_text(formula.operands[i], constants);
    }
    return text;
}

bool has_valid_constants(const Field& formula) {
    const std::vector<Bytes>& all = formula.constants;
    const auto is_scalar = [](const Bytes& each) {
        return tag_of(each) <= Tag::kString && size_of_first(each) == each.size();
    };
    if (formula.operation == Operation::kInConstants) {
        return !all.empty() && std::ranges::is_sorted(all) && std::ranges::all_of(all, is_scalar);
    }
    return formula.operation == Operation::kConstant ? all.size() == 1 && is_scalar(all.front())
                                                     : all.empty();
}

}  // namespace

const OperationTraits& traits_of(Operation operation) {
    return kTraits.at(static_cast<std::size_t>(operation));
}

std::optional<Operation> find_operation(std::string_view name) {
    const auto* const found = std::ranges::find(kTraits, name, &OperationTraits::name);
    if (found != kTraits.end() && found->syntax == Syntax::kCall) {
        return static_cast<Operation>(found - kTraits.begin());
    }
    const auto* const other =
        std::ranges::find(kSynonyms, name, &decltype(kSynonyms)::value_type::first);
    return other != kSynonyms.end() ? std::optional(other->second) : std::nullopt;
}

std::vector<std::string_view> function_names() {
    std::vector<std::string_view> names;
    for (const OperationTraits& traits : kTraits) {
        if (traits.syntax == Syntax::kCall) {
            names.push_back(traits.name);
        }
    }
    return names;
}

std::string_view operand_advice(Operation operation) {
    switch (operation) {
        case Operation::kCast: return "the value cannot be converted";
        case Operation::kContains: return "it takes an array; `like` searches within a text";
        case Operation::kLeft:
        case Operation::kRight: return "it takes a text and an integer";
        case Operation::kStartsWith:
        case Operation::kEndsWith:
        case Operation::kLike:
        case Operation::kIlike: return "it takes texts; convert others with cast(x as text)";
        default: break;
    }
    switch (traits_of(operation).family) {
        case Family::kNumber:
            return "it takes numbers, and needs a finite result; convert a text with cast(x as "
                   "number)";
        case Family::kText: return "it takes no array or object, and positions are integers";
        case Family::kDate:
            return "it takes a date such as '2026-01-31' or '2026-01-31T12:00:00Z', modifiers such "
                   "as '-7 days', 'start of month' or 'unixepoch', units such as 'month', and "
                   "formats with %Y %m %d %H %M %S %f %j %w %W %s %F %T";
        default: return "it compares values of different types; convert one with a cast";
    }
}

Field make_constant(Bytes ordered) {
    Field field{.source = Field::Source::kFormula, .operation = Operation::kConstant};
    field.constants.push_back(std::move(ordered));
    return field;
}

Field make_formula(Operation operation, std::vector<Field> operands) {
    return {
        .source = Field::Source::kFormula, .operation = operation, .operands = std::move(operands)};
}

Field make_formula(Operation operation, Field operand) {
    Field field{.source = Field::Source::kFormula, .operation = operation};
    field.operands.push_back(std::move(operand));
    return field;
}

Field make_cast(Field operand, Cast cast) {
    if (operand.is_formula() || operand.cast != Cast::kNone) {
        operand = make_formula(Operation::kCast, std::move(operand));
    }
    operand.cast = cast;
    return operand;
}

bool is_aggregate_call(const Field& field) {
    return field.is_formula() && field.operation >= Operation::kCount &&
           field.operation <= Operation::kAvg;
}

bool has_aggregate_call(const Field& field) {
    return is_aggregate_call(field) || std::ranges::any_of(field.operands, has_aggregate_call);
}

void append_leaves(std::vector<const Field*>& to, const Field& field) {
    if (!field.is_formula()) {
        to.push_back(&field);
    }
    for (const Field& operand : field.operands) {
        append_leaves(to, operand);
    }
}

Status FormulaSize::add(const Field& field, std::size_t depth) {
    if (depth == 1 && !field.is_formula()) {
        return {};
    }
    for (const auto* const texts : {&field.members, &field.constants}) {
        for (const Bytes& text : *texts) {
            bytes_ += sizeof(Bytes) + text.size();
        }
    }
    if (depth > kFormulaDepthMax) {
        return {Code::kTooLarge, "an expression has more than 100 levels of operations"};
    }
    if (++part_count_ > kFormulaPartsMax || bytes_ > kFormulaBytesMax) {
        return {Code::kTooLarge,
                "the expressions of a query have at most 4,096 fields, constants and operations, "
                "and 4 MiB"};
    }
    for (const Field& operand : field.operands) {
        KVSTORE_TRY_OK(add(operand, depth + 1));
    }
    return {};
}

bool is_valid_formula(const Field& formula) {
    if (formula.operation > Operation::kDateTrunc || formula.left != 0 ||
        !formula.members.empty() ||
        (formula.cast != Cast::kNone) != (formula.operation == Operation::kCast)) {
        return false;
    }
    const OperationTraits& traits = traits_of(formula.operation);
    const std::size_t count = formula.operands.size();
    return count >= traits.operands_min && count <= traits.operands_max &&
           (traits.name != "case" || count % 2 == traits.operands_min % 2) &&
           has_valid_constants(formula) && std::ranges::all_of(formula.operands, &Field::is_valid);
}

std::string formula_text(const Field& field, Constants constants) {
    if (!field.is_formula()) {
        return field.text();
    }
    const OperationTraits& traits = traits_of(field.operation);
    const std::string name(traits.name);
    const std::span<const Field> operands = field.operands;
    switch (traits.syntax) {
        case Syntax::kInfix: return infix_text(field, constants);
        case Syntax::kSuffix: return operand_text(operands[0], constants) + ' ' + name;
        case Syntax::kCall:
            return field.operation == Operation::kCount &&
                           operands[0] == Field{.source = Field::Source::kKey}
                       ? "count(*)"
                       : name + list_text(operands, constants);
        case Syntax::kOther: break;
    }
    switch (field.operation) {
        case Operation::kConstant: return constant_text(field.constants.front(), constants);
        case Operation::kCase:
        case Operation::kCaseOf: return case_text(field, constants);
        case Operation::kCast:
            return "cast(" + formula_text(operands[0], constants) + " as " +
                   std::string(cast_name(field.cast)) + ')';
        case Operation::kIn:
            return operand_text(operands[0], constants) + " in " +
                   list_text(operands.subspan(1), constants);
        case Operation::kInConstants:
            return operand_text(operands[0], constants) + " in (" +
                   constant_text(field.constants.front(), constants) +
                   (constants == Constants::kShown && field.constants.size() > 1 ? ", ...)" : ")");
        default: return name + operand_text(operands[0], constants);
    }
}

}  // namespace kvstore::query
