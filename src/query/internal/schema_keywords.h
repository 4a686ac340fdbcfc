// The keywords of schemas, and those of their values that are no schemas.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "query/internal/schema_node.h"

namespace kvstore::query::internal {

struct SchemaKeyword {
    enum class Role : std::uint8_t {
        kAnnotation,
        kRootAnnotation,  // elsewhere, it would change what a reference means
        kDefinitions,
        kReference,
        kConstant,  // for read_constant_keyword()
        kPattern,
        kSchema,
        kSchemaList,
        kSchemaMap,
    };

    std::string_view name;
    Role role = Role::kAnnotation;
    bool is_basic = false;
};

// Null: it is not supported.
[[nodiscard]] const SchemaKeyword* find_keyword(std::string_view name);
// For a keyword that is not supported, with advice.
[[nodiscard]] std::string unsupported_text(std::string_view name, const std::string& place);

[[nodiscard]] Status wrong_schema(const std::string& place, std::string_view what);
// Errors of both: kInvalidArgument.
Result<std::vector<Json>> list_of(Json value, const std::string& place);
Status read_constant_keyword(JsonMember keyword, const std::string& place, SchemaNode& node);

}  // namespace kvstore::query::internal
