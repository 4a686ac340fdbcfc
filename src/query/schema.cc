#include "query/schema.h"

#include <algorithm>
#include <set>
#include <utility>

#include "query/internal/schema_node.h"
#include "query/values/field.h"

namespace kvstore::query {
namespace {

using internal::bit_of;
using internal::SchemaNode;

constexpr std::size_t kTopSchemasMax = 64;

// These schemas, and all that apply with them through allOf and $ref.
std::vector<const SchemaNode*> with_all_of(const std::vector<SchemaNode>& nodes,
                                           std::vector<std::size_t> numbers) {
    std::set<std::size_t> seen;
    std::vector<const SchemaNode*> all;
    while (!numbers.empty()) {
        const std::size_t number = numbers.back();
        numbers.pop_back();
        if (seen.insert(number).second) {
            all.push_back(&nodes[number]);
            numbers.insert(numbers.end(), all.back()->all_of.begin(), all.back()->all_of.end());
        }
    }
    return all;
}

// Some or all of the schemas that apply to a member, if `parents` apply to its object.
std::vector<std::size_t> schemas_of_member(const std::vector<const SchemaNode*>& parents,
                                           std::string_view name) {
    std::size_t steps_left = 4096;
    std::vector<std::size_t> schemas;
    for (const SchemaNode* const node : parents) {
        const std::size_t count = schemas.size();
        if (const std::optional<std::size_t> own = node->find_property(name)) {
            schemas.push_back(*own);
        }
        for (const auto& [pattern, schema] : node->pattern_properties) {
            if (steps_left > 0 && pattern.is_found_in(name, steps_left)) {
                schemas.push_back(schema);
            }
        }
        if (schemas.size() == count && node->other_properties && steps_left > 0) {
            schemas.push_back(*node->other_properties);
        }
    }
    return schemas;
}

}  // namespace

Result<Schema> Schema::compile(std::string_view text) {
    UnicodeProperties properties;
    return compile(text, properties);
}

Result<Schema> Schema::compile(std::string_view text, UnicodeProperties& properties) {
    if (text.size() > kSchemaBytesMax) {
        return Status(Code::kTooLarge, "a schema has at most 64 KiB");
    }
    JsonParser parser;
    const Result<Json> root = parser.parse(text);
    KVSTORE_TRY_OK(root.status().with_context("the schema"));
    KVSTORE_TRY(internal::CompiledSchema compiled, internal::compile_schema(*root, properties));
    const std::vector<const SchemaNode*> top = with_all_of(compiled.nodes, {0});
    // Each member is looked up in each of them.
    if (top.size() > kTopSchemasMax) {
        return Status(Code::kTooLarge,
                      "the top of a schema joins at most 64 schemas with allOf and $ref");
    }
    compiled.relates_members = std::ranges::any_of(top, [](const SchemaNode* node) {
        return node->applied().size() > node->all_of.size() || !node->choices.empty();
    });
    Schema schema;
    schema.compiled_ = std::make_shared<const internal::CompiledSchema>(std::move(compiled));
    return schema;
}

Status Schema::check(Json value, std::size_t size) const {
    // Other readers may take the second member, which the schema would not have seen.
    if (const std::optional<std::string_view> name = value.find_repeated_name()) {
        return {Code::kInvalidArgument,
                "the value has the member " + in_quotes(*name) + " twice in one object"};
    }
    return internal::check_against(*compiled_, value, size);
}

std::string_view Schema::extension() const {
    return compiled_->extension;
}

bool Schema::relates_members() const {
    return compiled_->relates_members;
}

std::optional<std::string> Schema::find_impossible_member() const {
    for (const SchemaNode* const node : with_all_of(compiled_->nodes, {0})) {
        for (const std::string& name : node->required) {
            if (types_at(std::span(&name, 1)) == 0) {
                return name;
            }
        }
    }
    return std::nullopt;
}

std::vector<std::string> Schema::property_names() const {
    std::set<std::string> names;
    for (const SchemaNode* const node : with_all_of(compiled_->nodes, {0})) {
        for (const auto& [name, number] : node->properties) {
            names.insert(name);
        }
    }
    return {names.begin(), names.end()};
}

unsigned Schema::types_at(std::span<const std::string> path) const {
    std::vector<std::size_t> numbers{0};
    for (const std::string& name : path) {
        numbers = schemas_of_member(with_all_of(compiled_->nodes, std::move(numbers)), name);
    }
    unsigned types = internal::kAllTypes;
    for (const std::size_t number : numbers) {
        types &= compiled_->nodes[number].possible_types;
    }
    return types;
}

std::vector<std::string> Schema::properties_of_type(Json::Type type) const {
    std::vector<std::string> names = property_names();
    std::erase_if(names, [&](const std::string& name) {
        const unsigned types = types_at(std::span(&name, 1));
        return (types & bit_of(type)) == 0 || (types & bit_of(Json::Type::kString)) != 0;
    });
    return names;
}

std::vector<std::string> Schema::numeric_properties() const {
    return properties_of_type(Json::Type::kInteger);
}

std::vector<std::string> Schema::boolean_properties() const {
    return properties_of_type(Json::Type::kBool);
}

}  // namespace kvstore::query
