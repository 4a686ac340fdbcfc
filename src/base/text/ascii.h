// Classes of ASCII characters, letter case, and digits. Other bytes belong to no class and have no
// case, whatever the locale is.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvstore {

[[nodiscard]] constexpr bool is_digit(char c) {
    return c >= '0' && c <= '9';
}
[[nodiscard]] constexpr bool is_letter(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}
[[nodiscard]] constexpr char to_lower(char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
[[nodiscard]] inline bool equals_ignoring_case(std::string_view a, std::string_view b) {
    return std::ranges::equal(a, b, {}, to_lower, to_lower);
}
// Whether the text has only letters, digits and characters of `others`.
[[nodiscard]] bool has_letters_or(std::string_view text, std::string_view others);
// Whether the text has only printable characters, and no space.
[[nodiscard]] bool is_visible_ascii(std::string_view text);

[[nodiscard]] std::string lower_case(std::string_view text);
[[nodiscard]] std::string upper_case(std::string_view text);
// Without any of `characters` at either end.
[[nodiscard]] std::string_view strip(std::string_view text, std::string_view characters);
// Removes the first piece of `text` and the separator after it, if any, and returns that piece.
[[nodiscard]] constexpr std::string_view take_until(std::string_view& text, char separator) {
    const std::string_view piece = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(piece.size() + 1, text.size()));
    return piece;
}
// As one word for a POSIX shell.
[[nodiscard]] std::string single_quoted(std::string_view text);

// Two digits for each byte, in lower case.
[[nodiscard]] std::string hex_text(std::string_view bytes);
// Always 16 digits, in lower case.
[[nodiscard]] std::string hex_number(std::uint64_t number);
// With at least `width` characters.
template <typename Integer>
[[nodiscard]] std::string with_zeros(Integer number, std::size_t width) {
    const std::string digits = std::to_string(number);
    return std::string(width - std::min(width, digits.size()), '0') + digits;
}
// The whole text, as std::from_chars() reads it. Unlike parse_uint64(), it accepts leading zeros.
template <typename Number>
[[nodiscard]] std::optional<Number> parse_whole(std::string_view text) {
    Number number{};
    const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
    return error == std::errc() && end == text.end() ? std::optional(number) : std::nullopt;
}

}  // namespace kvstore
