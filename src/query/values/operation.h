// The operations of formulas. A formula is a Field whose value an operation computes from other
// fields, so it can stand wherever a field can. No index serves one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "query/values/field.h"

namespace kvstore::query {

inline constexpr std::size_t kFormulaDepthMax = 100;
// Of all formulas of a query together: their fields, constants and operations, and the bytes of
// their names and constants.
inline constexpr std::size_t kFormulaPartsMax = 4096;
inline constexpr std::size_t kFormulaBytesMax = 4U << 20U;

// The values are sent between nodes from cluster version 4 on. Add new ones at the end.
enum class Operation : std::uint8_t {
    kConstant,
    // Aggregates, with the values of Expression::Function.
    kCount,
    kSum,
    kMin,
    kMax,
    kAvg,
    kDistinct,  // the operand of an aggregate that takes each value once
    // Tests.
    kAnd,
    kOr,
    kNot,
    kIsNull,
    kIsTrue,
    kIsFalse,
    kIsSame,  // equality for which null is a value
    kEqual,
    kLess,
    kAtMost,
    kGreater,
    kAtLeast,
    kBetween,
    kIn,
    kInConstants,  // the list is Field::constants
    kContains,
    kStartsWith,
    kEndsWith,
    kLike,  // text, pattern, and perhaps the escape character
    kIlike,
    // Values of any type.
    kCase,    // pairs of a test and a result, and then the result of `else`
    kCaseOf,  // a value; then as kCase, with values in the place of tests
    kCoalesce,
    kNullIf,
    kGreatest,
    kLeast,
    kCast,  // to Field::cast
    kTypeOf,
    // Numbers.
    kAdd,
    kSubtract,
    kMultiply,
    kDivide,
    kRemainder,
    kNegate,
    kAbs,
    kSign,
    kRound,
    kFloor,
    kCeil,
    kTrunc,
    kSqrt,
    kPower,
    kExp,
    kLn,
    kLog10,
    // Texts.
    kJoin,  // ||
    kConcat,
    kLower,
    kUpper,
    kLength,
    kSubstr,
    kLeft,
    kRight,
    kTrim,
    kLtrim,
    kRtrim,
    kReplace,
    kInstr,
    kSplitPart,
    // Dates.
    kDate,
    kTime,
    kDatetime,
    kUnixepoch,
    kJulianday,
    kStrftime,
    kDatePart,
    kDateTrunc,
};

struct OperationTraits {
    enum class Syntax : std::uint8_t { kCall, kInfix, kSuffix, kOther };
    enum class Family : std::uint8_t { kAggregate, kTest, kAny, kNumber, kText, kDate };

    std::string_view name;
    Syntax syntax = Syntax::kCall;
    Family family = Family::kAny;
    std::size_t operands_min = 1;
    std::size_t operands_max = 1;
};

// Requires: it is one of the enumerators.
[[nodiscard]] const OperationTraits& traits_of(Operation operation);
// By the name of a function in lower case, or a synonym.
[[nodiscard]] std::optional<Operation> find_operation(std::string_view name);
[[nodiscard]] std::vector<std::string_view> function_names();
// What the operation needs of its operands, as advice after a mismatch.
[[nodiscard]] std::string_view operand_advice(Operation operation);

[[nodiscard]] Field make_constant(Bytes ordered);
[[nodiscard]] Field make_formula(Operation operation, std::vector<Field> operands);
[[nodiscard]] Field make_formula(Operation operation, Field operand);
// Uses Field::cast of the operand where that is free.
[[nodiscard]] Field make_cast(Field operand, Cast cast);

[[nodiscard]] inline bool is_operation(const Field& field, Operation operation) {
    return field.is_formula() && field.operation == operation;
}
// Null: it is no constant.
[[nodiscard]] inline const Bytes* find_constant(const Field& field) {
    return is_operation(field, Operation::kConstant) ? field.constants.data() : nullptr;
}
[[nodiscard]] bool is_aggregate_call(const Field& field);
[[nodiscard]] bool has_aggregate_call(const Field& field);
// Appends the fields that it reads from a row: itself, if it is no formula.
void append_leaves(std::vector<const Field*>& to, const Field& field);

// Adds up the sizes of formulas.
class FormulaSize {
public:
    // Errors: kTooLarge, which names the limit.
    Status add(const Field& field, std::size_t depth = 1);

private:
    std::size_t part_count_ = 0;
    std::size_t bytes_ = 0;
};

// Whether it and its operands have the forms that their operations need.
[[nodiscard]] bool is_valid_formula(const Field& formula);

enum class Constants : std::uint8_t { kShown, kHidden };
// As SQL. Requires: the field is valid.
[[nodiscard]] std::string formula_text(const Field& field, Constants constants);

}  // namespace kvstore::query
