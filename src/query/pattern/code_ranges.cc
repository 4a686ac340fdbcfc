#include "query/pattern/code_ranges.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <string>

#include "query/pattern/unicode_table.h"

namespace kvstore::query {
namespace {

// The format is described in unicode_table.h.
void append_ranges(CodeRanges& to, std::string_view numbers) {
    constexpr int kBase = 36;
    const auto take = [&numbers] {
        unsigned number = 0;
        const char* const end = std::from_chars(numbers.begin(), numbers.end(), number, kBase).ptr;
        numbers.remove_prefix(static_cast<std::size_t>(end - numbers.begin()) + 1);
        return number;
    };
    for (char32_t last = 0; !numbers.empty();) {
        const char32_t first = last + take();
        last = first + take();
        to.emplace_back(first, last);
    }
}

}  // namespace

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

std::optional<CodeRanges> find_unicode_property(std::string_view name) {
    UnicodeKind kind = UnicodeKind::kBinary;
    const std::size_t equals = name.find('=');
    if (equals != std::string_view::npos) {
        const std::string_view start = name.substr(0, equals);
        if (start == "Script" || start == "sc") {
            kind = UnicodeKind::kScript;
        } else if (start == "General_Category" || start == "gc") {
            kind = UnicodeKind::kCategory;
        } else {
            return std::nullopt;
        }
        name.remove_prefix(equals + 1);
    }
    const std::string word = '/' + std::string(name) + '/';
    CodeRanges ranges;
    for (const UnicodeRow& row : unicode_table()) {
        if ((equals == std::string_view::npos || row.kind == kind) &&
            row.names.find(word) != std::string_view::npos) {
            append_ranges(ranges, row.ranges);
        }
    }
    if (ranges.empty() || name.find('/') != std::string_view::npos) {
        return std::nullopt;
    }
    return normalized(std::move(ranges));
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
