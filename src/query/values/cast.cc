#include "query/values/cast.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "base/text/ascii.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

using NamedCast = std::pair<std::string_view, Cast>;

// The first name of each type is its own.
constexpr auto kCastNames = std::to_array<NamedCast>({
    {"number", Cast::kNumber},   {"numeric", Cast::kNumber},  {"real", Cast::kNumber},
    {"float", Cast::kNumber},    {"double", Cast::kNumber},   {"decimal", Cast::kNumber},
    {"float4", Cast::kNumber},   {"float8", Cast::kNumber},   {"integer", Cast::kInteger},
    {"int", Cast::kInteger},     {"bigint", Cast::kInteger},  {"smallint", Cast::kInteger},
    {"tinyint", Cast::kInteger}, {"int4", Cast::kInteger},    {"int8", Cast::kInteger},
    {"signed", Cast::kInteger},  {"text", Cast::kText},       {"string", Cast::kText},
    {"varchar", Cast::kText},    {"nvarchar", Cast::kText},   {"char", Cast::kText},
    {"character", Cast::kText},  {"boolean", Cast::kBoolean}, {"bool", Cast::kBoolean},
});

std::optional<Number> number_in(std::string_view text) {
    constexpr std::string_view kBlanks = " \t\r\n";
    text = text.substr(0, text.find_last_not_of(kBlanks) + 1);
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(kBlanks)));
    text.remove_prefix(text.starts_with('+') && !text.starts_with("+-") ? 1 : 0);
    if (const auto whole = parse_whole<std::int64_t>(text)) {
        return Number{.integer = *whole};
    }
    if (const auto whole = parse_whole<std::uint64_t>(text)) {
        return Number{.integer = *whole};
    }
    const std::optional<double> real = parse_whole<double>(text);
    if (!real || !std::isfinite(*real)) {
        return std::nullopt;
    }
    return Number{.integer = std::nullopt, .real = *real};
}

void put_as_number(Bytes& to, ByteView ordered, Cast cast) {
    std::optional<Number> number;
    switch (tag_of(ordered)) {
        case Tag::kBool: number = Number{.integer = ordered.back() != 0 ? 1 : 0}; break;
        case Tag::kNumber: number = number_of(ordered); break;
        case Tag::kString: number = number_in(string_of(ordered)); break;
        default: break;
    }
    if (!number) {
        put_tag(to, Tag::kNull);
    } else if (number->integer) {
        put_integer(to, *number->integer);
    } else {
        put_double(to, cast == Cast::kInteger ? std::trunc(number->real) : number->real);
    }
}

void put_as_boolean(Bytes& to, std::string_view text) {
    const bool is_true = text == "true" || text == "1";
    if (is_true || text == "false" || text == "0") {
        put_bool(to, is_true);
    } else {
        put_tag(to, Tag::kNull);
    }
}

}  // namespace

std::string as_text(ByteView ordered) {
    if (tag_of(ordered) == Tag::kString) {
        return string_of(ordered);
    }
    std::string text;
    append_as_json(text, ordered);
    return text;
}

std::optional<Cast> find_cast(std::string_view name) {
    const auto* const found = std::ranges::find(kCastNames, name, &NamedCast::first);
    return found != kCastNames.end() ? std::optional(found->second) : std::nullopt;
}

std::string_view cast_name(Cast cast) {
    const auto* const found = std::ranges::find(kCastNames, cast, &NamedCast::second);
    return found != kCastNames.end() ? found->first : "?";
}

void put_cast(Bytes& to, ByteView ordered, Cast cast) {
    if (cast == Cast::kNone || tag_of(ordered) == Tag::kNull) {
        to += ordered;
    } else if (cast == Cast::kText) {
        put_string(to, as_text(ordered));
    } else if (cast == Cast::kBoolean) {
        put_as_boolean(to, as_text(ordered));
    } else {
        put_as_number(to, ordered, cast);
    }
}

bool is_number_text(std::string_view text) {
    // A scan asks for each row, and most texts start with a letter.
    return !text.empty() && text.front() <= '9' && number_in(text).has_value();
}

}  // namespace kvstore::query
