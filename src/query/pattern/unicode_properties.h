// The code points of the Unicode properties that the patterns of a schema name.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/fields.h"
#include "query/pattern/code_ranges.h"

namespace kvstore::query {

// Builds differ in their version of Unicode. So the node that accepts a schema looks up its
// properties, and they are stored with it. Replicas use the stored ones, and therefore agree.
struct UnicodeProperties {
    // For \p{NAME}: a general category, a script or a binary property. If it is not in `known`, it
    // is added from the table of this build. Returns: nullopt: there is no such property.
    [[nodiscard]] std::optional<CodeRanges> find_or_add(std::string_view name);

    // Each name with the first and the last code point of each of its ranges.
    std::vector<std::pair<std::string, std::vector<std::pair<std::uint32_t, std::uint32_t>>>>
        known{};

    static auto fields(auto& it) { return field_list(it.known); }
};

}  // namespace kvstore::query
