// A subset of JSON Schema. Its verdicts are replicated state, so they must never change.
//
// Checked:  type, properties, required, additionalProperties, items, enum, const, anyOf, minimum,
//           maximum, exclusiveMinimum, exclusiveMaximum, minLength, maxLength, minItems, maxItems,
//           and $ref into $defs or definitions, without cycles
// Ignored:  $schema, $id, $comment, title, description, default, examples, format, deprecated,
//           readOnly, writeOnly
//
// Any other keyword is refused by name. So is a checked keyword beside $ref, since the drafts of
// JSON Schema disagree about it.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "query/json.h"

namespace kvstore::query {

inline constexpr std::size_t kSchemaBytesMax = 64U << 10U;
// With references expanded.
inline constexpr std::size_t kSchemaNodesMax = 4096;

namespace internal {
struct SchemaNode;
}

// Runs on  Any core; immutable, and cheap to copy.
class Schema {
public:
    // Errors: kInvalidArgument and kTooLarge, which name the place in the schema.
    static Result<Schema> compile(std::string_view text);

    // `size` is that of the value's text. The work is at most proportional to it.
    // Errors: kInvalidArgument, which names the place in the value, and none of its data but names.
    [[nodiscard]] Status check(Json value, std::size_t size) const;

    // Whether the verdict on one member of an object can depend on the values of the others.
    [[nodiscard]] bool relates_members() const;
    // A member that the top of the schema both requires and forbids.
    [[nodiscard]] std::optional<std::string> find_impossible_member() const;

    // The sorted properties that allow numbers and no strings, for hash_as_json().
    [[nodiscard]] std::vector<std::string> numeric_properties() const;
    [[nodiscard]] std::vector<std::string> property_names() const;
    // The types that a value can have at this path, as a bit for each Json::Type. It may name too many.
    [[nodiscard]] unsigned types_at(std::span<const std::string> path) const;

private:
    std::shared_ptr<const std::vector<internal::SchemaNode>> nodes_;  // the first is the root
};

}  // namespace kvstore::query
