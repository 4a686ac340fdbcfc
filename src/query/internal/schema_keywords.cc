#include "query/internal/schema_keywords.h"

#include <algorithm>

#include "base/parse.h"
#include "query/values/field.h"
#include "query/values/ordered.h"

namespace kvstore::query::internal {
namespace {

using Type = Json::Type;
using enum SchemaKeyword::Role;

constexpr bool kBasic = true;
// pydantic writes gt, ge, lt and le for the bounds of a union, an enum or a validated number.
// clang-format off
constexpr auto kSchemaKeywords = std::to_array<SchemaKeyword>({
    {"$schema", kAnnotation, kBasic}, {"$comment", kAnnotation, kBasic},
    {"title", kAnnotation, kBasic}, {"description", kAnnotation, kBasic},
    {"default", kAnnotation, kBasic}, {"examples", kAnnotation, kBasic},
    {"format", kAnnotation, kBasic}, {"deprecated", kAnnotation, kBasic},
    {"readOnly", kAnnotation, kBasic}, {"writeOnly", kAnnotation, kBasic},
    {"contentEncoding", kAnnotation}, {"contentMediaType", kAnnotation},
    {"contentSchema", kAnnotation}, {"discriminator", kAnnotation}, {"example", kAnnotation},
    {"id", kAnnotation},
    {"$id", kRootAnnotation, kBasic},
    {"$defs", kDefinitions, kBasic}, {"definitions", kDefinitions, kBasic},
    {"$ref", kReference, kBasic},
    {"type", kConstant, kBasic}, {"required", kConstant, kBasic}, {"enum", kConstant, kBasic},
    {"const", kConstant, kBasic}, {"minimum", kConstant, kBasic}, {"maximum", kConstant, kBasic},
    {"exclusiveMinimum", kConstant, kBasic}, {"exclusiveMaximum", kConstant, kBasic},
    {"minLength", kConstant, kBasic}, {"maxLength", kConstant, kBasic},
    {"minItems", kConstant, kBasic}, {"maxItems", kConstant, kBasic}, {"multipleOf", kConstant},
    {"uniqueItems", kConstant}, {"minProperties", kConstant}, {"maxProperties", kConstant},
    {"minContains", kConstant}, {"maxContains", kConstant}, {"gt", kConstant}, {"ge", kConstant},
    {"lt", kConstant}, {"le", kConstant},
    {"pattern", kPattern},
    {"items", kSchema, kBasic}, {"additionalProperties", kSchema, kBasic},
    {"additionalItems", kSchema}, {"contains", kSchema}, {"propertyNames", kSchema},
    {"not", kSchema}, {"if", kSchema}, {"then", kSchema}, {"else", kSchema},
    {"anyOf", kSchemaList, kBasic}, {"allOf", kSchemaList}, {"oneOf", kSchemaList},
    {"prefixItems", kSchemaList},
    {"properties", kSchemaMap, kBasic}, {"patternProperties", kSchemaMap},
    {"dependencies", kSchemaMap}, {"dependentRequired", kSchemaMap},
    {"dependentSchemas", kSchemaMap},
});
// clang-format on

Status read_types(Json value, const std::string& place, SchemaNode& node) {
    node.types = 0;
    for (const Json name : value.is(Type::kArray) ? value.items() : std::vector{value}) {
        const auto* const found =
            std::ranges::find(kSchemaTypeNames, name.is(Type::kString) ? name.as_string() : "");
        if (found == kSchemaTypeNames.end()) {
            node.types = 0;
            break;
        }
        const auto type = static_cast<Type>(found - kSchemaTypeNames.begin());
        node.types |= bit_of(type) | (type == Type::kDouble ? bit_of(Type::kInteger) : 0);
    }
    return node.types != 0 ? Status()
                           : wrong_schema(place,
                                          "must be null, boolean, integer, number, string, array "
                                          "or object, or an array of those");
}

Status read_size(Json value, const std::string& place, std::uint64_t& size) {
    Bytes ordered;
    put_json(ordered, value);
    const std::optional<Int128> whole =
        value.is_number() ? number_of(ordered).integer : std::nullopt;
    if (!whole || *whole < 0) {
        return wrong_schema(place, "must be an integer, 0 or more");
    }
    size = static_cast<std::uint64_t>(*whole);
    return {};
}

Status read_bound(JsonMember keyword, const std::string& place, SchemaNode& node) {
    if (!keyword.value.is_number()) {
        return wrong_schema(place, "must be a number");
    }
    const std::string_view name = keyword.name;
    node.bounds.push_back({.limit = {},
                           .is_upper = name.ends_with("aximum") || name.starts_with('l'),
                           .is_exclusive = name.starts_with("exclusive") || name.ends_with('t')});
    put_json(node.bounds.back().limit, keyword.value);
    return {};
}

Status read_choices(JsonMember keyword, const std::string& place, SchemaNode& node) {
    KVSTORE_TRY(
        const std::vector<Json> values,
        keyword.name == "enum" ? list_of(keyword.value, place) : std::vector{keyword.value});
    std::vector<Bytes>& choices = node.choices.emplace_back();
    for (const Json value : values) {
        put_json(choices.emplace_back(), value);
    }
    std::ranges::sort(choices);
    return {};
}

Status read_required(Json value, const std::string& place, SchemaNode& node) {
    KVSTORE_TRY(const std::vector<Json> names, list_of(value, place));
    for (const Json name : names) {
        if (!name.is(Type::kString)) {
            return wrong_schema(place, "must be an array of names");
        }
        node.required.emplace_back(name.as_string());
    }
    std::ranges::sort(node.required);
    node.required.erase(std::ranges::unique(node.required).begin(), node.required.end());
    return {};
}

Status read_divisor(Json value, const std::string& place, SchemaNode& node) {
    if (!value.is_number() ||
        (value.is(Type::kInteger) ? value.as_integer() <= 0 : value.as_double() <= 0)) {
        return wrong_schema(place, "must be a number above 0");
    }
    node.divisor = Decimal::of(value);
    append_json(node.divisor_text, value);
    return {};
}

CountBounds& counted_by(std::string_view keyword, SchemaNode& node) {
    if (keyword.ends_with("Items")) {
        return node.item_count;
    }
    if (keyword.ends_with("Properties")) {
        return node.member_count;
    }
    return keyword.ends_with("Contains") ? node.contained_count : node.length;
}

}  // namespace

const SchemaKeyword* find_keyword(std::string_view name) {
    static constexpr SchemaKeyword kOwn{.name = "x-"};
    const auto* const found = std::ranges::find(kSchemaKeywords, name, &SchemaKeyword::name);
    if (found != kSchemaKeywords.end()) {
        return found;
    }
    return name.starts_with(kOwn.name) ? &kOwn : nullptr;
}

std::string unsupported_text(std::string_view name, const std::string& place) {
    const std::string text =
        in_quotes(place) + ": the keyword " + in_quotes(name) + " is not supported; ";
    if (name == "nullable") {
        return text + R"(write "type": ["string", "null"])";
    }
    if (name.starts_with("unevaluated")) {
        return text + "use additionalProperties or items";
    }
    std::vector<std::string_view> checked;
    for (const SchemaKeyword& each : kSchemaKeywords) {
        if (each.role >= kConstant && each.name.size() > 3) {
            checked.push_back(each.name);
        }
    }
    const std::string_view near = nearest_spelling(name, checked);
    return text + (near.empty() ? "remove it, or begin its name with x- if it is only a note"
                                : "did you mean " + in_quotes(near) + "?");
}

Status wrong_schema(const std::string& place, std::string_view what) {
    return {Code::kInvalidArgument, "the schema at " + in_quotes(place) + ": " + std::string(what)};
}

Result<std::vector<Json>> list_of(Json value, const std::string& place) {
    if (!value.is(Type::kArray)) {
        return wrong_schema(place, "must be an array");
    }
    return value.items();
}

Status read_constant_keyword(JsonMember keyword, const std::string& place, SchemaNode& node) {
    const std::string_view name = keyword.name;
    if (name == "type") {
        return read_types(keyword.value, place, node);
    }
    if (name == "enum" || name == "const") {
        return read_choices(keyword, place, node);
    }
    if (name == "required") {
        return read_required(keyword.value, place, node);
    }
    if (name == "multipleOf") {
        return read_divisor(keyword.value, place, node);
    }
    if (name == "uniqueItems") {
        node.has_unique_items = keyword.value.is(Type::kBool) && keyword.value.as_bool();
        return keyword.value.is(Type::kBool) ? Status()
                                             : wrong_schema(place, "must be true or false");
    }
    if (name.ends_with("imum") || name.size() == 2) {
        return read_bound(keyword, place, node);
    }
    CountBounds& bounds = counted_by(name, node);
    return read_size(keyword.value, place, name.starts_with("min") ? bounds.least : bounds.most);
}

}  // namespace kvstore::query::internal
