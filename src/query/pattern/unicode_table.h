// The properties of Unicode 15.0 that patterns can name. They decide verdicts, so the table must
// never change: a newer Unicode needs a second table, and a level.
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
    // Two numbers of base 36 for each range, each followed by a blank: the distance of its first
    // code point from the last one before it, and that of its last from its first.
    std::string_view ranges;
};

[[nodiscard]] std::span<const UnicodeRow> unicode_table();

}  // namespace kvstore::query
