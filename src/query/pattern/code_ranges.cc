#include "query/pattern/code_ranges.h"

#include <algorithm>
#include <bit>

namespace kvstore::query {

CodeRanges normalized(CodeRanges ranges) {
    std::ranges::sort(ranges);
    CodeRanges joined;
    for (const auto& [first, last] : ranges) {
        if (!joined.empty() && first <= joined.back().second + 1) {
            joined.back().second = std::max(joined.back().second, last);
        } else {
            joined.emplace_back(first, last);
        }
    }
    return joined;
}

CodeRanges complement_of(const CodeRanges& ranges) {
    CodeRanges others;
    char32_t next = 0;
    for (const auto& [first, last] : ranges) {
        if (first > next) {
            others.emplace_back(next, first - 1);
        }
        next = last + 1;
    }
    if (next < kCodePointsEnd) {
        others.emplace_back(next, kCodePointsEnd - 1);
    }
    return others;
}

char32_t take_code_point(std::string_view& text) {
    const auto first = static_cast<unsigned char>(text.front());
    const auto ones = static_cast<unsigned>(std::countl_one(first));
    const std::size_t size = std::clamp<std::size_t>(ones, 1, text.size());
    char32_t code = first & (0x7fU >> ones);
    for (const char byte : text.substr(1, size - 1)) {
        code = (code << 6U) | (static_cast<unsigned char>(byte) & 0x3fU);
    }
    text.remove_prefix(size);
    return code;
}

}  // namespace kvstore::query
