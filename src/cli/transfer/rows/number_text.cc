#include "cli/transfer/rows/number_text.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdlib>

#include "base/text/ascii.h"

namespace kvstore::cli {
namespace {

// 2^53. JavaScript and jq round larger integers.
constexpr std::string_view kExactIntegerMax = "9007199254740992";
constexpr std::size_t kPhoneDigitsMin = 7;
constexpr std::size_t kMagnitudeMax = 308;
constexpr std::size_t kUnitBytesMax = 5;

// Also the no-break space, its narrow form, and the typographic apostrophe.
constexpr std::array<std::string_view, 5> kGroupSpaces{
    " ", "'", "\xc2\xa0", "\xe2\x80\xaf", "\xe2\x80\x99"};

bool take_text(std::string_view& text, std::string_view start) {
    const bool found = text.starts_with(start);
    text.remove_prefix(found ? start.size() : 0);
    return found;
}

bool take_char(std::string_view& text, char c) {
    const bool found = !text.empty() && text.front() == c;
    text.remove_prefix(found ? 1 : 0);
    return found;
}

std::string_view take_digits(std::string_view& text) {
    std::size_t count = 0;
    while (count < text.size() && is_digit(text[count])) {
        ++count;
    }
    const std::string_view digits = text.substr(0, count);
    text.remove_prefix(count);
    return digits;
}

// Returns: 0 if the text does not begin with a mark between thousands.
char take_group_mark(std::string_view& text, char decimal) {
    if (text.empty() || text.front() == decimal) {
        return 0;
    }
    if (const char other = decimal == '.' ? ',' : '.'; take_char(text, other)) {
        return other;
    }
    const auto take = [&text](std::string_view space) {
        return take_text(text, space);
    };
    return std::ranges::any_of(kGroupSpaces, take) ? ' ' : '\0';
}

// Returns: the digits before the decimal mark; nullopt if they are not in groups of three.
std::optional<std::string> take_whole_part(std::string_view& text, char decimal, char& group_mark) {
    std::string digits(take_digits(text));
    while (const char mark = take_group_mark(text, decimal)) {
        const bool can_follow = group_mark == 0
                                    ? !digits.empty() && digits.size() <= 3 && digits.front() != '0'
                                    : mark == group_mark;
        const std::string_view group = take_digits(text);
        if (!can_follow || group.size() != 3) {
            return std::nullopt;
        }
        group_mark = mark;
        digits += group;
    }
    return digits;
}

// Accepts an empty exponent.
bool is_valid_exponent(std::string_view text, std::size_t whole_digits) {
    if (text.empty()) {
        return whole_digits <= kMagnitudeMax;
    }
    if (!take_char(text, 'e') && !take_char(text, 'E')) {
        return false;
    }
    (void)(take_char(text, '-') || take_char(text, '+'));
    const std::string_view digits = take_digits(text);
    std::size_t power = 0;
    for (const char digit : digits.substr(0, 3)) {
        power = (power * 10) + static_cast<std::size_t>(digit - '0');
    }
    return text.empty() && !digits.empty() && digits.size() <= 3 &&
           power + whole_digits <= kMagnitudeMax;
}

CodeSign code_sign_of(std::string_view whole, bool has_fraction, bool has_plus) {
    if (whole.size() > 1 && whole.front() == '0') {
        return CodeSign::kLeadingZero;
    }
    if (has_fraction) {
        return CodeSign::kNone;
    }
    if (has_plus && whole.size() >= kPhoneDigitsMin) {
        return CodeSign::kPhoneNumber;
    }
    const bool is_long = whole.size() > kExactIntegerMax.size() ||
                         (whole.size() == kExactIntegerMax.size() && whole > kExactIntegerMax);
    return is_long ? CodeSign::kTooLong : CodeSign::kNone;
}

// Returns: empty if the text has no digit, or goes on for too long after the last.
std::string_view without_unit(std::string_view text) {
    for (const std::string_view currency : {"$", "\xe2\x82\xac", "\xc2\xa3", "\xc2\xa5"}) {
        (void)take_text(text, currency);
    }
    (void)take_char(text, ' ');
    const auto unit = static_cast<std::size_t>(std::find_if(text.rbegin(), text.rend(), is_digit) -
                                               text.rbegin());
    return text.substr(0, unit <= kUnitBytesMax ? text.size() - unit : 0);
}

struct Amount {
    double value = 0;
    std::size_t places = 0;
};

std::optional<Amount> read_amount(std::string_view number, char decimal) {
    std::string json;
    if (!read_number(number, decimal, &json)) {
        return std::nullopt;
    }
    const std::size_t mark = json.find('.');
    return Amount{.value = std::strtod(json.c_str(), nullptr),
                  .places = mark == std::string::npos ? 0 : json.size() - mark - 1};
}

double half_unit(std::size_t places) {
    return std::pow(10.0, -static_cast<double>(places)) / 2;
}

}  // namespace

std::optional<NumberShape> read_number(std::string_view text, char decimal, std::string* json) {
    const bool has_plus = take_char(text, '+');
    const bool has_minus = !has_plus && (take_char(text, '-') || take_text(text, "\xe2\x88\x92"));
    if (text.empty() || (!is_digit(text.front()) && text.front() != decimal)) {
        return std::nullopt;
    }
    NumberShape shape;
    const std::optional<std::string> whole = take_whole_part(text, decimal, shape.group_mark);
    const bool has_mark = take_char(text, decimal);
    const std::string_view fraction = take_digits(text);
    if (!whole || (has_mark && fraction.empty()) || (shape.group_mark != 0 && !text.empty()) ||
        !is_valid_exponent(text, whole->size())) {
        return std::nullopt;
    }
    shape.has_fraction = has_mark || !text.empty();
    shape.code = code_sign_of(*whole, shape.has_fraction, has_plus);
    if (json != nullptr) {
        const std::size_t first = whole->find_first_not_of('0');
        if (has_minus) {
            *json += '-';
        }
        *json += first == std::string::npos ? "0" : std::string_view(*whole).substr(first);
        if (has_mark) {
            *json += '.';
            *json += fraction;
        }
        *json += text;
    }
    return shape;
}

bool is_number_with_unit(std::string_view text) {
    const std::string_view number = without_unit(text);
    return read_number(number, '.').has_value() || read_number(number, ',').has_value();
}

bool survives_as_number(std::string_view text) {
    constexpr std::size_t kExactDigitsMax = 15;
    const bool has_minus = take_char(text, '-');
    const std::string_view whole = take_digits(text);
    if (whole.empty() ||
        code_sign_of(whole, /*has_fraction=*/false, /*has_plus=*/false) != CodeSign::kNone) {
        return false;
    }
    if (!take_char(text, '.')) {
        return text.empty() && !(has_minus && whole == "0");
    }
    // Three digits may be thousands.
    const std::string_view fraction = take_digits(text);
    return text.empty() && !fraction.empty() && fraction.back() != '0' && fraction.size() != 3 &&
           whole.size() + fraction.size() <= kExactDigitsMax;
}

void ColumnSum::add(std::string_view text) {
    const std::string_view number = without_unit(text);
    const bool is_marked = std::ranges::any_of(number, [](char c) { return c == '.' || c == ','; });
    std::optional<Amount> amount;
    for (Sum& sum : sums_) {
        amount = is_marked || sum.decimal == '.' ? read_amount(number, sum.decimal) : amount;
        if (amount) {
            sum.value += amount->value;
            sum.places = std::max(sum.places, amount->places);
            ++sum.count;
        }
    }
}

bool ColumnSum::matches(std::string_view text, std::uint64_t count_min) const {
    return std::ranges::any_of(sums_, [number = without_unit(text), count_min](const Sum& sum) {
        const auto total = read_amount(number, sum.decimal);
        if (!total || sum.count < count_min) {
            return false;
        }
        // Rounding errors mostly cancel, so they grow with the root of the count.
        const double rounding =
            sum.places == 0 ? 0
                            : 2 * std::sqrt(static_cast<double>(sum.count)) * half_unit(sum.places);
        return std::abs(total->value - sum.value) <=
               rounding + half_unit(total->places) + (std::abs(sum.value) * 1e-12);
    });
}

}  // namespace kvstore::cli
