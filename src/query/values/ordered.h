// JSON values as bytes that compare as the values do. Filters, sorting, groups, cursors, indexes
// and the constants of schemas all use them.
//
//     null     01
//     boolean  02, then 00 or 01
//     number   03, the largest double that is not above it (8 bytes), and the rest (2 bytes)
//     string   04, its bytes with 00 as 00 ff, then 00 01
//     array    05, its items, then 00
//     object   06, its names (as strings) and values by rising name, then 00
//
// So 1 and 1.0 are equal, and integers of 64 bits compare exactly with doubles. No encoding is the
// start of another, so several can follow each other, and inverted bytes sort in reverse.
//
// Indexes store these bytes. Changing them changes the data format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "query/values/json.h"

namespace kvstore::query {

enum class Tag : std::uint8_t { kEnd, kNull, kBool, kNumber, kString, kArray, kObject };

[[nodiscard]] inline Tag tag_of(ByteView ordered) {
    return ordered.empty() ? Tag::kEnd : static_cast<Tag>(ordered.front());
}
inline void put_tag(Bytes& to, Tag tag) {
    to += static_cast<char>(tag);
}

void put_bool(Bytes& to, bool value);
// Requires: it has at most 64 bits and a sign.
void put_integer(Bytes& to, Int128 number);
// Requires: it is finite.
void put_double(Bytes& to, double number);
void put_string(Bytes& to, ByteView text);
void put_json(Bytes& to, Json value);

// One value on its own.
[[nodiscard]] Bytes null_value();
[[nodiscard]] Bytes integer_value(Int128 number);
[[nodiscard]] Bytes text_value(ByteView text);

// Requires of both: `ordered` is one string.
[[nodiscard]] Bytes string_of(ByteView ordered);
// With this begin the encodings of all strings that begin with it.
[[nodiscard]] inline ByteView without_terminator(ByteView ordered) {
    return ordered.substr(0, ordered.size() - 2);
}

struct Number {
    std::optional<Int128> integer;  // if it is whole, and has at most 64 bits and a sign
    double real = 0;                // otherwise
};
// Requires: `ordered` is one number.
[[nodiscard]] Number number_of(ByteView ordered);

// The size of the first value. Nullopt: the bytes do not begin with one.
[[nodiscard]] std::optional<std::size_t> size_of_first(ByteView ordered);
// Requires: `ordered` is one value, and its strings are UTF-8.
void append_as_json(std::string& to, ByteView ordered);

void invert(Bytes& bytes, std::size_t from = 0);

}  // namespace kvstore::query
