#include "json.h"

#include <algorithm>
#include <cstdint>

#include "text.h"

namespace kvstore::detail {
namespace {

std::string_view without_json_space(std::string_view json) {
    constexpr std::string_view kSpace = " \t\r\n";
    json.remove_prefix(std::min(json.find_first_not_of(kSpace), json.size()));
    return json.substr(0, json.find_last_not_of(kSpace) + 1);
}

// Removes "\uXXXX" from the front of `json`.
std::optional<std::uint32_t> take_utf16_unit(std::string_view& json) {
    if (json.size() < 6 || !json.starts_with("\\u")) {
        return std::nullopt;
    }
    const auto unit = parse_number<std::uint32_t>(json.substr(2, 4), 16);
    json.remove_prefix(6);
    return unit;
}

std::optional<std::uint32_t> take_code_point(std::string_view& json) {
    const auto high = take_utf16_unit(json);
    if (!high || *high >> 10U != 0xd800U >> 10U) {
        return high;
    }
    const auto low = take_utf16_unit(json);
    return low ? std::optional(0x10000U + ((*high & 0x3ffU) << 10U) + (*low & 0x3ffU)) : low;
}

void append_utf8(std::uint32_t point, std::string& text) {
    if (point < 0x80) {
        text.push_back(static_cast<char>(point));
        return;
    }
    unsigned more = 1U + (point >= 0x800 ? 1U : 0U) + (point >= 0x10000 ? 1U : 0U);
    text.push_back(static_cast<char>(0xff80U >> more | point >> (6 * more)));
    while (more-- > 0) {
        text.push_back(static_cast<char>(0x80U | (point >> (6 * more) & 0x3fU)));
    }
}

}  // namespace

std::string json_quoted(std::string_view text) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string json = "\"";
    for (const char each : text) {
        const auto byte = static_cast<unsigned char>(each);
        if (byte < ' ' || each == '"' || each == '\\') {
            json.append("\\u00").append({kDigits[byte / 16U], kDigits[byte % 16U]});
        } else {
            json.push_back(each);
        }
    }
    return json + '"';
}

std::optional<std::string> json_unquoted(std::string_view json) {
    constexpr std::string_view kEscapes = "\"\\/bfnrt";
    constexpr std::string_view kEscaped = "\"\\/\b\f\n\r\t";
    if (json.size() < 2 || json.front() != '"' || json.back() != '"') {
        return std::nullopt;
    }
    std::string text;
    for (json = json.substr(1, json.size() - 2); !json.empty();) {
        if (json[0] != '\\') {
            text.push_back(json[0]);
            json.remove_prefix(1);
        } else if (json.size() > 1 && kEscapes.contains(json[1])) {
            text.push_back(kEscaped[kEscapes.find(json[1])]);
            json.remove_prefix(2);
        } else if (const auto point = take_code_point(json)) {
            append_utf8(*point, text);
        } else {
            return std::nullopt;
        }
    }
    return text;
}

std::optional<std::vector<std::string_view>> json_parts(std::string_view json) {
    json = without_json_space(json);
    if (!(json.starts_with('{') && json.ends_with('}')) &&
        !(json.starts_with('[') && json.ends_with(']'))) {
        return std::nullopt;
    }
    json = without_json_space(json.substr(1, json.size() - 2));
    std::vector<std::string_view> parts;
    std::size_t begin = 0;
    std::int64_t depth = 0;
    bool is_quoted = false;
    for (std::size_t at = 0; at < json.size(); ++at) {
        const char each = json[at];
        if (is_quoted || each == '"') {
            is_quoted = is_quoted != (each == '"');
            at += each == '\\' ? 1 : 0;
        } else if (each == '{' || each == '[') {
            ++depth;
        } else if (each == '}' || each == ']') {
            --depth;
        } else if (depth == 0 && (each == ',' || each == ':')) {
            parts.push_back(without_json_space(json.substr(begin, at - begin)));
            begin = at + 1;
        }
    }
    if (!json.empty()) {
        parts.push_back(without_json_space(json.substr(begin)));
    }
    return depth == 0 && !is_quoted ? std::optional(std::move(parts)) : std::nullopt;
}

std::string_view json_member(std::string_view object, std::string_view name) {
    const auto parts = json_parts(object).value_or(std::vector<std::string_view>());
    for (std::size_t i = 0; i + 1 < parts.size(); i += 2) {
        if (json_unquoted(parts[i]) == name) {
            return parts[i + 1];
        }
    }
    return {};
}

}  // namespace kvstore::detail
