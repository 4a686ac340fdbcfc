#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <limits>

#include "query/formula/functions.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

std::optional<Number> numeric_operand(const Bytes& ordered) {
    if (tag_of(ordered) == Tag::kBool) {
        return Number{.integer = ordered.back() != 0 ? 1 : 0};
    }
    if (tag_of(ordered) != Tag::kNumber) {
        return std::nullopt;
    }
    return number_of(ordered);
}

double real_of(const Number& number) {
    return number.integer ? static_cast<double>(*number.integer) : number.real;
}

Bytes real_result(double real) {
    Bytes result;
    if (std::isfinite(real)) {
        put_double(result, real);
    }
    return result;
}

Bytes whole_result(Int128 whole) {
    if (whole < std::numeric_limits<std::int64_t>::min() ||
        whole > std::numeric_limits<std::uint64_t>::max()) {
        return real_result(static_cast<double>(whole));
    }
    return integer_value(whole);
}

// Rounds the shortest decimal form, with halves away from zero. So 2.675 gives 2.68, although the
// nearest double is below it.
Bytes rounded(const Number& number, Int128 places) {
    if (number.integer && places >= 0) {
        return whole_result(*number.integer);
    }
    const double real = real_of(number);
    std::array<char, 32> buffer{};
    char* const end =
        std::to_chars(buffer.begin(), buffer.end(), std::abs(real), std::chars_format::scientific)
            .ptr;
    char* const mark = std::find(buffer.begin(), end, 'e');
    int exponent = 0;
    std::from_chars(mark + (mark[1] == '+' ? 2 : 1), end, exponent);
    std::string digits(buffer.begin(), mark);
    std::erase(digits, '.');
    const Int128 kept = exponent + 1 + places;
    if (kept < 0 || kept >= static_cast<Int128>(digits.size())) {
        return real_result(kept < 0 ? 0 : real);
    }
    std::uint64_t whole = 0;
    const auto count = static_cast<std::size_t>(kept);
    std::from_chars(digits.data(), &digits[count], whole);
    whole += digits[count] >= '5' ? 1U : 0U;
    const std::string text =
        std::to_string(whole) + 'e' + std::to_string(static_cast<int>(-places));
    double result = std::numeric_limits<double>::infinity();
    std::from_chars(text.data(), text.data() + text.size(), result);
    return real_result(std::copysign(result, real));
}

// Nullopt: the result needs a double.
std::optional<Int128> exact_result(Operation operation, Int128 left, Int128 right) {
    switch (operation) {
        case Operation::kAdd: return left + right;
        case Operation::kSubtract: return left - right;
        case Operation::kMultiply:
            return std::abs(static_cast<double>(left) * static_cast<double>(right)) < 0x1p100
                       ? std::optional(left * right)
                       : std::nullopt;
        case Operation::kDivide:
            return left % right == 0 ? std::optional(left / right) : std::nullopt;
        case Operation::kRemainder: return left % right;
        case Operation::kNegate: return -left;
        case Operation::kAbs: return left < 0 ? -left : left;
        case Operation::kFloor:
        case Operation::kCeil:
        case Operation::kTrunc: return left;
        default: return std::nullopt;
    }
}

double inexact_result(Operation operation, double left, double right) {
    switch (operation) {
        case Operation::kAdd: return left + right;
        case Operation::kSubtract: return left - right;
        case Operation::kMultiply: return left * right;
        case Operation::kDivide: return left / right;
        case Operation::kRemainder: return std::fmod(left, right);
        case Operation::kNegate: return -left;
        case Operation::kAbs: return std::abs(left);
        case Operation::kSign: return left == 0 ? 0 : std::copysign(1.0, left);
        case Operation::kFloor: return std::floor(left);
        case Operation::kCeil: return std::ceil(left);
        case Operation::kTrunc: return std::trunc(left);
        case Operation::kSqrt: return std::sqrt(left);
        case Operation::kPower: return std::pow(left, right);
        case Operation::kExp: return std::exp(left);
        case Operation::kLn: return std::log(left);
        default: return std::log10(left);
    }
}

}  // namespace

Bytes compute_number(Operation operation, std::span<const Bytes> operands) {
    const std::optional<Number> left = numeric_operand(operands[0]);
    const std::optional<Number> right =
        operands.size() > 1 ? numeric_operand(operands[1]) : Number{.integer = 0};
    if (!left || !right) {
        return {};
    }
    if (operation == Operation::kRound) {
        return right->integer ? rounded(*left, *right->integer) : Bytes();
    }
    if ((operation == Operation::kDivide || operation == Operation::kRemainder) &&
        right->integer == 0) {
        return null_value();
    }
    if (left->integer && right->integer) {
        if (const auto whole = exact_result(operation, *left->integer, *right->integer)) {
            return whole_result(*whole);
        }
    }
    return real_result(inexact_result(operation, real_of(*left), real_of(*right)));
}

}  // namespace kvstore::query
