#include "config/internal/types.h"

#include <array>
#include <charconv>
#include <limits>

#include "base/json_escape.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "config/peer_list.h"

namespace kvstore::config {
namespace {

std::string format_integer(std::uint64_t value) {
    return std::to_string(value);
}

std::optional<std::uint64_t> parse_fractional_size(std::string_view text) {
    // Keeps the product of the fraction and the largest unit within 64 bits.
    constexpr std::size_t kDigitsMax = 6;
    const std::size_t point = text.find('.');
    if (point == std::string_view::npos) {
        return parse_size(text);
    }
    const std::string_view rest = text.substr(point + 1);
    const std::string_view digits = rest.substr(0, rest.find_first_not_of("0123456789"));
    const auto whole = parse_uint64(text.substr(0, point));
    const auto unit = parse_size("1" + std::string(rest.substr(digits.size())));
    if (!whole || !unit || *unit == 1 || digits.empty() || digits.size() > kDigitsMax ||
        *whole >= std::numeric_limits<std::uint64_t>::max() / *unit) {
        return std::nullopt;
    }
    std::uint64_t numerator = 0;
    std::uint64_t denominator = 1;
    for (const char digit : digits) {
        numerator = numerator * 10 + static_cast<std::uint64_t>(digit - '0');
        denominator *= 10;
    }
    return *whole * *unit + *unit * numerator / denominator;
}

std::optional<Duration> parse_duration_or_seconds(std::string_view text) {
    const auto seconds = parse_uint64(text);
    if (seconds && *seconds <= 1'000'000'000) {
        return std::chrono::seconds(*seconds);
    }
    return parse_duration(text);
}

std::optional<double> parse_ratio(std::string_view text) {
    double value = -1;
    const bool is_number = std::from_chars(text.begin(), text.end(), value).ptr == text.end();
    return is_number ? std::optional(value) : std::nullopt;
}

std::string format_ratio(double value) {
    std::array<char, 32> text{};
    return {text.data(), std::to_chars(text.begin(), text.end(), value).ptr};
}

std::optional<bool> parse_bool(std::string_view written) {
    // YAML has True and TRUE too.
    const std::string text = lower_case(written);
    const bool is_true = text == "true" || text == "yes" || text == "on" || text == "1";
    const bool is_false = text == "false" || text == "no" || text == "off" || text == "0";
    return is_true || is_false ? std::optional(is_true) : std::nullopt;
}

// Other nodes and clients receive the address as UTF-8.
std::optional<env::Address> parse_listen_address(std::string_view text) {
    const Result<env::Address> address = env::Address::parse(text);
    return address.ok() && is_utf8(text) ? std::optional(*address) : std::nullopt;
}

std::optional<env::Address> parse_advertised_address(std::string_view text) {
    if (text.empty()) {
        return env::Address();
    }
    const auto address = parse_listen_address(text);
    return address && !is_any_interface(*address) ? address : std::nullopt;
}

}  // namespace

std::optional<std::string> Text::parse(std::string_view text) const {
    return is_valid == nullptr || is_valid(text) ? std::optional<std::string>(text) : std::nullopt;
}

Range<std::uint64_t> count(std::uint64_t min, std::uint64_t max) {
    const std::string bounds = format_integer(min) + " to " + format_integer(max);
    return {.syntax = {.placeholder = "N", .accepted = "an integer from " + bounds},
            .parse_number = parse_uint64,
            .format = format_integer,
            .min = min,
            .max = max};
}

Range<std::uint64_t> size(std::uint64_t min, std::uint64_t max) {
    const bool has_max = max != std::numeric_limits<std::uint64_t>::max();
    const std::string bounds = has_max ? "from " + format_size(min) + " to " + format_size(max)
                                       : "of at least " + format_size(min);
    return {.syntax = {.placeholder = "SIZE",
                       .accepted = "a size " + bounds,
                       .hint = ", in bytes or with a unit such as KiB, MiB or GiB"},
            .parse_number = parse_fractional_size,
            .format = format_integer,
            .min = min,
            .max = max};
}

Range<Duration> duration(Duration min, Duration max) {
    const bool is_bounded = min != Duration() || max != Duration::max();
    const std::string bounds = " from " + format_duration(min) + " to " + format_duration(max);
    return {.syntax = {.placeholder = "DURATION",
                       .accepted = "a duration" + (is_bounded ? bounds : ""),
                       .hint = ", as integers with units, such as 250ms, 10s or 1h30m"},
            .parse_number = parse_duration,
            .format = format_duration,
            .min = min,
            .max = max};
}

Range<Duration> duration_or_seconds() {
    Range<Duration> type = duration();
    type.syntax.accepted = "a number of seconds, or a duration";
    type.parse_number = parse_duration_or_seconds;
    return type;
}

Range<double> ratio() {
    return {.syntax = {.placeholder = "RATIO", .accepted = "a number from 0 to 1"},
            .parse_number = parse_ratio,
            .format = format_ratio,
            .min = 0,
            .max = 1};
}

Custom<bool> boolean() {
    return {.syntax = syntax_of_words({"true", "false"}),
            .parse = parse_bool,
            .format = [](const bool& value) {
                return std::string(value ? "true" : "false");
            }};
}

Custom<bool> on_switch() {
    Custom<bool> type = boolean();
    type.syntax.placeholder.clear();
    return type;
}

Custom<env::Address> listen_address() {
    return {.syntax = {.placeholder = "HOST:PORT", .accepted = "HOST:PORT, [IPV6]:PORT or :PORT"},
            .parse = parse_listen_address,
            .format = [](const env::Address& address) {
                return address.to_string();
            }};
}

Custom<std::optional<env::Address>> optional_listen_address() {
    using Optional = std::optional<env::Address>;
    return {.syntax = listen_address().syntax,
            .parse = [](std::string_view text) -> std::optional<Optional> {
                const Optional address = text.empty() ? Optional() : parse_listen_address(text);
                return address || text.empty() ? std::make_optional(address) : std::nullopt;
            },
            .format =
                [](const Optional& address) {
                    return address ? address->to_string() : std::string();
                }};
}

Custom<env::Address> advertised_address() {
    return {.syntax = {.placeholder = "HOST:PORT",
                       .accepted = "HOST:PORT, with a host that others can connect to"},
            .parse = parse_advertised_address,
            .format = [](const env::Address& address) {
                return address.host.empty() ? std::string() : address.to_string();
            }};
}

Text text(std::string placeholder, std::string accepted, bool (*is_valid)(std::string_view text)) {
    return {.syntax = {.placeholder = std::move(placeholder), .accepted = std::move(accepted)},
            .is_valid = is_valid};
}

Text path() {
    return text("FILE", "a file name");
}

Text list(Text type) {
    type.syntax.is_list = true;
    return type;
}

Text url(Text type) {
    type.syntax.is_url = true;
    return type;
}

Syntax syntax_of_words(const std::vector<std::string_view>& words) {
    Syntax syntax;
    for (const std::string_view word : words) {
        if (word != words.front()) {
            syntax.placeholder += "|";
            syntax.accepted += word == words.back() ? " or " : ", ";
        }
        syntax.placeholder += word;
        syntax.accepted += word;
    }
    return syntax;
}

}  // namespace kvstore::config
