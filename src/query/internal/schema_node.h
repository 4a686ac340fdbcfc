// One compiled schema or subschema.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "query/json.h"

namespace kvstore::query::internal {

// In the order of Json::Type. A set of types has a bit for each.
inline constexpr auto kSchemaTypeNames = std::to_array<std::string_view>(
    {"null", "boolean", "integer", "number", "string", "array", "object"});
inline constexpr unsigned kAllTypes = (1U << kSchemaTypeNames.size()) - 1;

[[nodiscard]] constexpr unsigned bit_of(Json::Type type) {
    return 1U << static_cast<unsigned>(type);
}
// 1.0 is an integer.
[[nodiscard]] Json::Type schema_type_of(Json value);

struct CountBounds {
    std::uint64_t least = 0;
    std::uint64_t most = std::numeric_limits<std::uint64_t>::max();
};

struct NumberBound {
    Bytes limit;  // as in ordered.h
    bool is_upper = false;
    bool is_exclusive = false;
};

// Other nodes are named by their place in the list.
struct SchemaNode {
    unsigned types = kAllTypes;                 // 0: the schema `false`
    std::vector<std::vector<Bytes>> choices{};  // of `enum` and of `const`; each sorted
    std::vector<NumberBound> bounds{};
    CountBounds length{};
    CountBounds item_count{};
    std::optional<std::size_t> items{};
    std::vector<std::pair<std::string, std::size_t>> properties{};  // sorted
    std::optional<std::size_t> other_properties{};
    std::vector<std::string> required{};
    std::vector<std::size_t> any_of{};
};

// The first node is the root. Errors: as Schema::compile().
Result<std::vector<SchemaNode>> compile_schema(Json root);

}  // namespace kvstore::query::internal
