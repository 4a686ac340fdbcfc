// Small conversions of text.
#pragma once

#include <charconv>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvstore::detail {

// Returns: nullopt unless all of `text` is a number that fits.
template <class Number, class... Format>
std::optional<Number> parse_number(std::string_view text, Format... format) {
    Number number{};
    const auto [end, error] =
        std::from_chars(text.data(), text.data() + text.size(), number, format...);
    return error == std::errc() && end == text.data() + text.size() ? std::optional(number)
                                                                    : std::nullopt;
}

// Cuts `text` at the first `mark`. Returns: the part behind it, if there was one.
std::optional<std::string_view> cut(std::string_view& text, char mark);
// Empty text has no parts.
std::vector<std::string_view> split(std::string_view text, char mark);
std::optional<std::string> percent_decoded(std::string_view text);
bool is_utf8(std::string_view text);
std::string to_base64(std::string_view bytes);
// Padding is optional. Returns: nothing for malformed text.
std::string from_base64(std::string text);
// Empty if the variable is not set.
std::string variable(const char* name);

}  // namespace kvstore::detail
