// Sets of Unicode code points.
#pragma once

#include <string_view>
#include <utility>
#include <vector>

namespace kvstore::query {

inline constexpr char32_t kCodePointsEnd = 0x110000;

// The first and the last code point of each range. In *normal* form they rise, with gaps between them.
using CodeRanges = std::vector<std::pair<char32_t, char32_t>>;

[[nodiscard]] CodeRanges normalized(CodeRanges ranges);
// Requires: normal form.
[[nodiscard]] CodeRanges complement_of(const CodeRanges& ranges);

// Removes the first character. Requires: `text` is UTF-8, and not empty.
char32_t take_code_point(std::string_view& text);

}  // namespace kvstore::query
