#include "query/pattern/unicode_properties.h"

#include <algorithm>
#include <charconv>

#include "query/pattern/unicode_table.h"

namespace kvstore::query {
namespace {

// The format is described in unicode_table.h.
void append_ranges(CodeRanges& to, std::string_view numbers) {
    constexpr int kBase = 16;
    const auto take = [&numbers] {
        unsigned number = 0;
        const char* const end = std::from_chars(numbers.begin(), numbers.end(), number, kBase).ptr;
        numbers.remove_prefix(static_cast<std::size_t>(end - numbers.begin()) + 1);
        return number;
    };
    while (!numbers.empty()) {
        const char32_t first = take();
        to.emplace_back(first, take());
    }
}

std::optional<CodeRanges> find_in_table(std::string_view name) {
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
        if ((equals == std::string_view::npos || row.kind == kind) && row.names.contains(word)) {
            append_ranges(ranges, row.ranges);
        }
    }
    if (ranges.empty() || name.contains('/')) {
        return std::nullopt;
    }
    return normalized(std::move(ranges));
}

}  // namespace

std::optional<CodeRanges> UnicodeProperties::find_or_add(std::string_view name) {
    for (const auto& [known_name, stored] : known) {
        if (known_name == name) {
            CodeRanges ranges(stored.begin(), stored.end());
            const bool is_valid = std::ranges::all_of(ranges, [](const auto& range) {
                return range.first <= range.second && range.second < kCodePointsEnd;
            });
            return is_valid ? std::optional(normalized(std::move(ranges))) : std::nullopt;
        }
    }
    std::optional<CodeRanges> ranges = find_in_table(name);
    if (ranges) {
        known.emplace_back().first = name;
        known.back().second.assign(ranges->begin(), ranges->end());
    }
    return ranges;
}

}  // namespace kvstore::query
