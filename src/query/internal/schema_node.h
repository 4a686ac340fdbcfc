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
#include "query/pattern/pattern.h"
#include "query/values/json.h"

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

// A number without its sign, as digits times a power of ten.
struct Decimal {
    // A double counts as its shortest decimal text, so that 0.07 is a multiple of 0.01.
    [[nodiscard]] static Decimal of(Json number);
    // Requires: `divisor` is not 0.
    [[nodiscard]] bool is_multiple_of(Decimal divisor) const;

    std::uint64_t digits = 0;  // without zeros at the end
    int exponent = 0;
};

// A schema that applies to an object if that has the member.
struct Dependency {
    std::string member;
    std::size_t schema = 0;
};

// Other nodes are named by their place in the list. Those of a basic schema form a tree.
struct SchemaNode {
    // The schemas that apply to the same value.
    [[nodiscard]] std::vector<std::size_t> applied() const;
    [[nodiscard]] std::optional<std::size_t> find_property(std::string_view name) const;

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
    unsigned possible_types = kAllTypes;  // `types`, narrowed by the three lists of schemas

    // ---- only in an extended schema ----
    std::optional<Pattern> pattern{};
    std::string pattern_text{};  // for messages
    std::optional<Decimal> divisor{};
    std::string divisor_text{};
    std::vector<std::size_t> first_items{};  // `items` is for the others
    bool has_unique_items = false;
    std::optional<std::size_t> contains{};
    CountBounds contained_count{.least = 1};
    CountBounds member_count{};
    std::optional<std::size_t> names{};
    std::vector<std::pair<Pattern, std::size_t>> pattern_properties{};
    std::vector<Dependency> dependencies{};
    std::vector<std::size_t> all_of{};  // also a $ref with other keywords beside it
    std::vector<std::size_t> one_of{};
    std::optional<std::size_t> negated{};
    std::optional<std::size_t> condition{};
    std::optional<std::size_t> then_schema{};
    std::optional<std::size_t> else_schema{};
};

// Invariants  no cycle consists only of SchemaNode::applied()
struct CompiledSchema {
    std::vector<SchemaNode> nodes;  // the first is the root
    std::string extension;          // as Schema::extension()
    std::size_t size = 0;           // its nodes and the parts of its patterns
    bool relates_members = false;
};

// Errors: as Schema::compile().
Result<CompiledSchema> compile_schema(Json root, UnicodeProperties& properties);

// As Schema::check(), for a value without a repeated name.
Status check_against(const CompiledSchema& schema, Json value, std::size_t size);

}  // namespace kvstore::query::internal
