// The Unicode properties that patterns can name. The build makes the table from the package
// unicode-data, with tools/make_unicode_table.py. Only unicode_properties.h may use it.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace kvstore::query {

enum class UnicodeKind : std::uint8_t { kCategory, kScript, kBinary };

// A property is the union of the rows that have its name.
struct UnicodeRow {
    UnicodeKind kind;
    std::string_view names;  // each between slashes
    // The first and the last code point of each range, in hexadecimal, each followed by a blank.
    std::string_view ranges;
};

[[nodiscard]] std::span<const UnicodeRow> unicode_table();

}  // namespace kvstore::query
