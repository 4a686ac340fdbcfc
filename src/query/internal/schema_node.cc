#include "query/internal/schema_node.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <set>

#include "base/parse.h"
#include "query/field.h"
#include "query/ordered.h"
#include "query/schema.h"

namespace kvstore::query::internal {
namespace {

using Type = Json::Type;

constexpr auto kAnnotations = std::to_array<std::string_view>({"$schema",
                                                               "$comment",
                                                               "title",
                                                               "description",
                                                               "default",
                                                               "examples",
                                                               "format",
                                                               "deprecated",
                                                               "readOnly",
                                                               "writeOnly"});
// Elsewhere, they would change what a reference means, or could not be referred to.
constexpr auto kRootKeywords = std::to_array<std::string_view>({"$id", "$defs", "definitions"});
// References may chain without a level of JSON.
constexpr std::size_t kSchemaDepthMax = 2 * kJsonDepthMax;

Status wrong_schema(const std::string& place, std::string_view what) {
    return {Code::kInvalidArgument, "the schema at " + in_quotes(place) + ": " + std::string(what)};
}

// Undoes the escapes of a URI fragment, and then those of a JSON pointer.
std::string decode_pointer_name(std::string_view text) {
    std::string name;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const std::string_view digits = text.substr(at + 1, 2);
        unsigned char byte = 0;
        const bool is_escape =
            text[at] == '%' && digits.size() == 2 &&
            std::from_chars(digits.begin(), digits.end(), byte, 16).ptr == digits.end();
        name += is_escape ? static_cast<char>(byte) : text[at];
        at += is_escape ? 2 : 0;
    }
    for (std::size_t at = name.find('~'); at != std::string::npos; at = name.find('~', at + 1)) {
        if (name.compare(at, 2, "~0") == 0 || name.compare(at, 2, "~1") == 0) {
            name.replace(at, 2, name[at + 1] == '0' ? "~" : "/");
        }
    }
    return name;
}

Result<std::vector<Json>> list_of(Json value, const std::string& place) {
    if (!value.is(Type::kArray)) {
        return wrong_schema(place, "must be an array");
    }
    return value.items();
}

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
    node.bounds.push_back({.limit = {},
                           .is_upper = keyword.name.ends_with("aximum"),
                           .is_exclusive = keyword.name.starts_with("exclusive")});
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

constexpr auto kCheckedKeywords = std::to_array<std::string_view>({"type",
                                                                   "properties",
                                                                   "required",
                                                                   "additionalProperties",
                                                                   "items",
                                                                   "enum",
                                                                   "const",
                                                                   "anyOf",
                                                                   "minimum",
                                                                   "maximum",
                                                                   "exclusiveMinimum",
                                                                   "exclusiveMaximum",
                                                                   "minLength",
                                                                   "maxLength",
                                                                   "minItems",
                                                                   "maxItems"});

std::string unsupported_text(std::string_view name, const std::string& place) {
    const std::string text =
        in_quotes(place) + ": the keyword " + in_quotes(name) + " is not supported; ";
    if (name == "oneOf" || name == "nullable") {
        return text + (name == "oneOf" ? "use anyOf" : R"(write "type": ["string", "null"])");
    }
    constexpr auto kOthers = std::to_array<std::string_view>(
        {"allOf", "minProperties", "maxProperties", "additionalItems", "prefixItems"});
    const std::string_view near =
        std::ranges::count(kOthers, name) == 0 ? nearest_spelling(name, kCheckedKeywords) : "";
    return text + (near.empty() ? "remove it" : "did you mean " + in_quotes(near) + "?");
}

// The other checked keywords that have no subschema.
Status read_simple_keyword(JsonMember keyword, const std::string& place, SchemaNode& node) {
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
    if (name == "minimum" || name == "maximum" || name == "exclusiveMinimum" ||
        name == "exclusiveMaximum") {
        return read_bound(keyword, place, node);
    }
    CountBounds& bounds = name.ends_with("Items") ? node.item_count : node.length;
    return read_size(keyword.value, place, name.starts_with("min") ? bounds.least : bounds.most);
}

// A reference is compiled again at each use, so the nodes form a tree.
class SchemaCompiler {
public:
    explicit SchemaCompiler(Json root) : root_(root) {}

    Result<std::vector<SchemaNode>> run() {
        KVSTORE_TRY_OK(add(root_, "#").status());
        std::vector<SchemaNode> used = nodes_;
        // A definition without a reference must not hide an unsupported keyword.
        for (const char* const folder : {"$defs", "definitions"}) {
            const std::optional<Json> definitions = root_.find(folder);
            if (definitions && !definitions->is(Type::kObject)) {
                return wrong_schema(std::string("#/") + folder, "must be an object");
            }
            for (const JsonMember& each :
                 definitions ? definitions->members() : std::vector<JsonMember>()) {
                const std::string place = std::string("#/") + folder + '/' + std::string(each.name);
                KVSTORE_TRY_OK(std::ranges::count(referred_, place) == 0
                                   ? add(each.value, place).status()
                                   : Status());
            }
        }
        KVSTORE_TRY_OK(check_all_supported());
        return used;
    }

private:
    // All at once, since a generated schema may have many.
    [[nodiscard]] Status check_all_supported() const {
        constexpr std::size_t kShownMax = 10;
        std::string text;
        std::size_t count = 0;
        for (const std::string& each : unsupported_) {
            text += ++count > kShownMax ? "" : (count == 1 ? "the schema at " : ". At ") + each;
        }
        text += count > kShownMax ? ". There are " + std::to_string(count) + " in all" : "";
        const auto is_checked = [](const JsonMember& keyword) {
            return std::ranges::count(kCheckedKeywords, keyword.name) != 0 ||
                   keyword.name.starts_with('$');
        };
        if (count > 0 && std::ranges::none_of(root_.members(), is_checked)) {
            text += ". If this is a record and no schema, `kvstore table infer` makes one";
        }
        return count == 0 ? Status() : Status(Code::kInvalidArgument, text);
    }

    Result<std::size_t> add(Json schema, const std::string& place) {
        if (std::ranges::count(open_, place) != 0) {
            return wrong_schema(place, "it refers to itself, which is not supported");
        }
        if (++visit_count_ > kSchemaNodesMax || open_.size() >= kSchemaDepthMax) {
            return Status(
                Code::kTooLarge,
                "with its references expanded, the schema has more than 4,096 parts or 64 levels");
        }
        open_.push_back(place);
        Result<std::size_t> added =
            schema.find("$ref") ? follow(schema, place) : add_node(schema, place);
        open_.pop_back();
        return added;
    }

    [[nodiscard]] bool is_ignored(std::string_view keyword) const {
        return std::ranges::count(kAnnotations, keyword) != 0 ||
               (open_.back() == "#" && std::ranges::count(kRootKeywords, keyword) != 0);
    }

    Result<std::size_t> follow(Json schema, const std::string& place) {
        std::string_view target;
        for (const JsonMember& keyword : schema.members()) {
            if (keyword.name == "$ref") {
                target = keyword.value.is(Type::kString) ? keyword.value.as_string() : "";
            } else if (!is_ignored(keyword.name)) {
                return wrong_schema(
                    place,
                    in_quotes(keyword.name) +
                        " beside $ref is not supported; move it into the definition");
            }
        }
        for (const std::string_view start : {"#/$defs/", "#/definitions/"}) {
            if (!target.starts_with(start) || target.find('/', start.size()) != target.npos) {
                continue;
            }
            const std::string name = decode_pointer_name(target.substr(start.size()));
            const std::optional<Json> folder = root_.find(start.substr(2, start.size() - 3));
            const std::optional<Json> definition = folder ? folder->find(name) : std::nullopt;
            if (!definition) {
                return wrong_schema(place, "there is no definition " + in_quotes(target));
            }
            referred_.push_back(std::string(start) + name);
            return add(*definition, std::string(start) + name);
        }
        return wrong_schema(place, "a $ref other than #/$defs/NAME is not supported");
    }

    Result<std::size_t> add_node(Json schema, const std::string& place) {
        const std::size_t number = nodes_.size();
        nodes_.emplace_back();
        SchemaNode node;
        if (schema.is(Type::kBool)) {
            node.types = schema.as_bool() ? kAllTypes : 0;
        } else if (!schema.is(Type::kObject)) {
            return wrong_schema(place,
                                "a schema other than an object, true or false is not supported");
        } else {
            for (const JsonMember& keyword : schema.members()) {
                KVSTORE_TRY_OK(
                    is_ignored(keyword.name)
                        ? Status()
                        : read_keyword(keyword, place + '/' + std::string(keyword.name), node));
            }
        }
        nodes_[number] = std::move(node);
        return number;
    }

    Status read_keyword(JsonMember keyword, const std::string& place, SchemaNode& node) {
        if (std::ranges::count(kCheckedKeywords, keyword.name) == 0) {
            unsupported_.insert(unsupported_text(keyword.name, place));
        } else if (keyword.name == "items" || keyword.name == "additionalProperties") {
            KVSTORE_TRY((keyword.name == "items" ? node.items : node.other_properties),
                        add(keyword.value, place));
        } else if (keyword.name == "properties") {
            if (!keyword.value.is(Type::kObject)) {
                return wrong_schema(place, "must be an object");
            }
            for (const JsonMember& each : distinct_members(keyword.value)) {
                KVSTORE_TRY(const std::size_t number,
                            add(each.value, place + '/' + std::string(each.name)));
                node.properties.emplace_back(each.name, number);
            }
        } else if (keyword.name == "anyOf") {
            KVSTORE_TRY(const std::vector<Json> schemas, list_of(keyword.value, place));
            for (const Json each : schemas) {
                KVSTORE_TRY(const std::size_t number,
                            add(each, place + '/' + std::to_string(node.any_of.size())));
                node.any_of.push_back(number);
            }
            return schemas.empty() ? wrong_schema(place, "needs at least one schema") : Status();
        } else {
            return read_simple_keyword(keyword, place, node);
        }
        return {};
    }

    const Json root_;
    std::vector<SchemaNode> nodes_;
    std::vector<std::string> open_;  // the places of the schemas that are being compiled
    std::vector<std::string> referred_;
    std::set<std::string> unsupported_;
    std::size_t visit_count_ = 0;
};

}  // namespace

Json::Type schema_type_of(Json value) {
    return value.is(Type::kDouble) && value.as_double() == std::trunc(value.as_double())
               ? Type::kInteger
               : value.type();
}

Result<std::vector<SchemaNode>> compile_schema(Json root) {
    if (const std::optional<std::string_view> name = root.find_repeated_name()) {
        return wrong_schema("#", "an object has the member " + in_quotes(*name) + " twice");
    }
    return SchemaCompiler(root).run();
}

}  // namespace kvstore::query::internal
