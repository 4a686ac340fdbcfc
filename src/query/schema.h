// JSON Schema, in the meaning of draft 2020-12. Its verdicts are replicated state, so they must
// never change. docs/reference/queries.md lists the keywords; any other is refused by name.
//
// A schema is *basic* if level 3 takes it: it has only the keywords of internal/schema_keywords.h
// that are marked so, and references into $defs or definitions, without cycles or other keywords
// beside them. Any other schema is *extended*, and needs level 4.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "query/pattern/unicode_properties.h"
#include "query/values/json.h"

namespace kvstore::query {

inline constexpr std::size_t kSchemaBytesMax = 64U << 10U;
// In a basic schema, with references expanded.
inline constexpr std::size_t kSchemaNodesMax = 4096;

namespace internal {
struct CompiledSchema;
}

// Runs on  Any core; immutable, and cheap to copy.
class Schema {
public:
    // Errors: kInvalidArgument and kTooLarge, which name the place in the schema.
    static Result<Schema> compile(std::string_view text);
    // For a schema that is stored: the properties that it adds must be stored too, and given again.
    static Result<Schema> compile(std::string_view text, UnicodeProperties& properties);

    // `size` is that of the value's text. The work is at most proportional to it.
    // Errors: kInvalidArgument, which names the place in the value, and none of its data but names.
    [[nodiscard]] Status check(Json value, std::size_t size) const;

    // What makes it extended, such as "the keyword 'pattern'". Empty: it is basic.
    [[nodiscard]] std::string_view extension() const;

    // Whether the verdict on one member of an object can depend on the values of the others.
    [[nodiscard]] bool relates_members() const;
    // A member that the top of the schema both requires and forbids.
    [[nodiscard]] std::optional<std::string> find_impossible_member() const;

    // The sorted properties that allow numbers and no strings, for hash_as_json().
    [[nodiscard]] std::vector<std::string> numeric_properties() const;
    // The same for booleans.
    [[nodiscard]] std::vector<std::string> boolean_properties() const;
    [[nodiscard]] std::vector<std::string> property_names() const;
    // The types that a value can have at this path, as a bit for each Json::Type. It may name too many.
    [[nodiscard]] unsigned types_at(std::span<const std::string> path) const;

private:
    [[nodiscard]] std::vector<std::string> properties_of_type(Json::Type type) const;

    std::shared_ptr<const internal::CompiledSchema> compiled_;
};

}  // namespace kvstore::query
