#include "query/internal/schema_node.h"

#include <algorithm>
#include <charconv>
#include <cmath>

namespace kvstore::query::internal {

Json::Type schema_type_of(Json value) {
    return value.is(Json::Type::kDouble) && value.as_double() == std::trunc(value.as_double())
               ? Json::Type::kInteger
               : value.type();
}

Decimal Decimal::of(Json number) {
    Decimal decimal;
    if (number.is(Json::Type::kInteger)) {
        const Int128 whole = number.as_integer();
        decimal.digits = static_cast<std::uint64_t>(whole < 0 ? -whole : whole);
    } else {
        // Such as 1.25e-07.
        std::array<char, 32> text{};
        const double real = std::abs(number.as_double());
        char* const end =
            std::to_chars(text.begin(), text.end(), real, std::chars_format::scientific).ptr;
        char* const mark = std::find(text.begin(), end, 'e');
        std::from_chars(mark + (mark[1] == '+' ? 2 : 1), end, decimal.exponent);
        decimal.exponent -= text[1] == '.' ? static_cast<int>(mark - text.begin()) - 2 : 0;
        std::from_chars(text.begin(), std::remove(text.begin(), mark, '.'), decimal.digits);
    }
    for (; decimal.digits != 0 && decimal.digits % 10 == 0; decimal.digits /= 10) {
        ++decimal.exponent;
    }
    return decimal;
}

bool Decimal::is_multiple_of(Decimal divisor) const {
    if (digits == 0 || exponent < divisor.exponent) {
        return digits == 0;
    }
    // The divisor has fewer than 64 factors of 2 or 5, so more zeros change nothing.
    Int128 rest = digits % divisor.digits;
    for (int zeros = std::min(exponent - divisor.exponent, 64); zeros > 0 && rest != 0; --zeros) {
        rest = rest * 10 % divisor.digits;
    }
    return rest == 0;
}

std::vector<std::size_t> SchemaNode::applied() const {
    std::vector<std::size_t> all = any_of;
    all.insert(all.end(), all_of.begin(), all_of.end());
    all.insert(all.end(), one_of.begin(), one_of.end());
    for (const std::optional<std::size_t>& each : {negated, condition, then_schema, else_schema}) {
        if (each) {
            all.push_back(*each);
        }
    }
    for (const Dependency& each : dependencies) {
        all.push_back(each.schema);
    }
    return all;
}

std::optional<std::size_t> SchemaNode::find_property(std::string_view name) const {
    const auto found = std::ranges::lower_bound(
        properties, name, {}, [](const auto& each) { return std::string_view(each.first); });
    return found != properties.end() && found->first == name ? std::optional(found->second)
                                                             : std::nullopt;
}

}  // namespace kvstore::query::internal
