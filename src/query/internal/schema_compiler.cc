// Turns the JSON of a schema into its nodes.
#include <algorithm>
#include <charconv>
#include <map>
#include <set>

#include "base/parse.h"
#include "query/internal/schema_keywords.h"
#include "query/internal/schema_node.h"
#include "query/schema.h"
#include "query/values/field.h"

namespace kvstore::query::internal {
namespace {

using Type = Json::Type;
using Role = SchemaKeyword::Role;

// References may chain without a level of JSON.
constexpr std::size_t kSchemaDepthMax = 2 * kJsonDepthMax;

Status schema_too_large() {
    return {Code::kTooLarge, "the schema has more than 4,096 parts or 64 levels"};
}

std::string without_pointer_escapes(std::string name) {
    for (std::size_t at = name.find('~'); at != std::string::npos; at = name.find('~', at + 1)) {
        if (name.compare(at, 2, "~0") == 0 || name.compare(at, 2, "~1") == 0) {
            name.replace(at, 2, name[at + 1] == '0' ? "~" : "/");
        }
    }
    return name;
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
    return without_pointer_escapes(std::move(name));
}

// Appends a step to a JSON pointer.
std::string place_below(std::string place, std::string_view name) {
    place += '/';
    for (const char sign : name) {
        if (sign == '~' || sign == '/') {
            place += sign == '~' ? "~0" : "~1";
        } else {
            place += sign;
        }
    }
    return place;
}

struct PlacedSchema {
    Json schema;
    std::string place;
};

Result<PlacedSchema> resolve_reference(Json root, Json reference, const std::string& place) {
    const std::string_view target = reference.is(Type::kString) ? reference.as_string() : "";
    if (target != "#" && !target.starts_with("#/")) {
        return wrong_schema(place, "a $ref other than # or #/PATH is not supported");
    }
    PlacedSchema found{.schema = root, .place = "#"};
    for (std::size_t at = 1; at < target.size();) {
        const std::size_t end = std::min(target.find('/', at + 1), target.size());
        const std::string name = decode_pointer_name(target.substr(at + 1, end - at - 1));
        std::optional<Json> next = found.schema.find(name);
        if (const auto index = parse_uint64(name); index && found.schema.is(Type::kArray)) {
            const std::vector<Json> items = found.schema.items();
            next = *index < items.size() ? std::optional(items[*index]) : std::nullopt;
        }
        if (!next) {
            return wrong_schema(place, "there is no definition " + in_quotes(target));
        }
        found = {.schema = *next, .place = place_below(found.place, name)};
        at = end;
    }
    return found;
}

// Sets `possible_types`, and refuses a schema that applies itself to the same value.
class TypeNarrowing {
public:
    TypeNarrowing(std::vector<SchemaNode>& nodes, const std::vector<std::string>& places)
        : nodes_(nodes), places_(places), states_(nodes.size()) {}

    Status visit(std::size_t number, std::size_t depth) {
        if (states_[number] == State::kDone) {
            return {};
        }
        if (std::exchange(states_[number], State::kOpen) == State::kOpen) {
            return wrong_schema(places_[number],
                                "it refers to itself without a member or an item between");
        }
        if (depth > kSchemaDepthMax) {
            return schema_too_large();
        }
        SchemaNode& node = nodes_[number];
        for (const std::size_t each : node.applied()) {
            KVSTORE_TRY_OK(visit(each, depth + 1));
        }
        node.possible_types = node.types & types_of_any(node.any_of) & types_of_any(node.one_of);
        for (const std::size_t each : node.all_of) {
            node.possible_types &= nodes_[each].possible_types;
        }
        states_[number] = State::kDone;
        return {};
    }

private:
    enum class State : std::uint8_t { kNew, kOpen, kDone };

    [[nodiscard]] unsigned types_of_any(const std::vector<std::size_t>& choices) const {
        unsigned types = choices.empty() ? kAllTypes : 0;
        for (const std::size_t each : choices) {
            types |= nodes_[each].possible_types;
        }
        return types;
    }

    std::vector<SchemaNode>& nodes_;
    const std::vector<std::string>& places_;
    std::vector<State> states_;
};

// In a basic schema, a reference is compiled again at each use, and exactly the schemas of level 3
// pass. In an extended one, each place has one node.
class SchemaCompiler {
public:
    enum class Dialect : std::uint8_t { kBasic, kExtended };

    SchemaCompiler(Json root, Dialect dialect, UnicodeProperties& properties)
        : root_(root), is_basic_(dialect == Dialect::kBasic), unicode_(properties) {}

    // If it is too much for a basic schema, the message says what is.
    Result<std::vector<SchemaNode>> run() {
        KVSTORE_TRY_OK(add(root_, "#").status());
        // A definition without a reference must not hide an unsupported keyword.
        KVSTORE_TRY_OK(add_definitions(root_, "#"));
        while (!waiting_.empty()) {
            const PlacedSchema next = waiting_.back();
            waiting_.pop_back();
            KVSTORE_TRY_OK(fill_node(numbers_.at(next.place), next.schema, next.place));
            KVSTORE_TRY_OK(add_definitions(next.schema, next.place));
        }
        KVSTORE_TRY_OK(check_all_supported());
        TypeNarrowing narrowing(nodes_, places_);
        for (std::size_t number = 0; number < nodes_.size(); ++number) {
            KVSTORE_TRY_OK(narrowing.visit(number, 0));
        }
        return std::move(nodes_);
    }

private:
    static Status extension(const std::string& what) { return {Code::kUnimplemented, what}; }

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
            const SchemaKeyword* const known = find_keyword(keyword.name);
            return (known != nullptr && known->role >= Role::kConstant) ||
                   keyword.name.starts_with('$');
        };
        if (count > 0 && std::ranges::none_of(root_.members(), is_checked)) {
            text += ". If this is a record and no schema, `kvstore table infer` makes one";
        }
        return count == 0 ? Status() : Status(Code::kInvalidArgument, text);
    }

    Status add_definitions(Json schema, const std::string& place) {
        for (const char* const folder : {"$defs", "definitions"}) {
            const std::optional<Json> definitions = schema.find(folder);
            if (definitions && !definitions->is(Type::kObject)) {
                return wrong_schema(place_below(place, folder), "must be an object");
            }
            for (const JsonMember& each :
                 definitions ? definitions->members() : std::vector<JsonMember>()) {
                const std::string own = place_below(place_below(place, folder), each.name);
                KVSTORE_TRY_OK(referred_.contains(own) ? Status() : add(each.value, own).status());
            }
        }
        return {};
    }

    std::size_t add_empty_node(const std::string& place) {
        nodes_.emplace_back();
        places_.push_back(place);
        return nodes_.size() - 1;
    }

    // Returns: the number of its node. That of an extended schema is filled later.
    Result<std::size_t> add(Json schema, const std::string& place) {
        if (const auto known = numbers_.find(place); known != numbers_.end()) {
            return known->second;
        }
        // Level 3 compares places without their escapes.
        const std::string plain = without_pointer_escapes(place);
        if (std::ranges::count(open_, plain) != 0) {
            return extension("a recursive $ref");
        }
        if (++visit_count_ > kSchemaNodesMax || open_.size() >= kSchemaDepthMax) {
            return is_basic_
                       ? extension("more than 4,096 parts or 64 levels with references expanded")
                       : schema_too_large();
        }
        open_.push_back(plain);
        Result<std::size_t> added =
            is_only_reference(schema) ? follow(schema, place) : add_node(schema, place);
        open_.pop_back();
        return added;
    }

    Result<std::size_t> add_node(Json schema, const std::string& place) {
        const std::size_t number = add_empty_node(place);
        if (is_basic_) {
            KVSTORE_TRY_OK(fill_node(number, schema, place));
        } else {
            numbers_.emplace(place, number);
            waiting_.push_back({.schema = schema, .place = place});
        }
        return number;
    }

    // Such a part of a basic schema has no node of its own.
    [[nodiscard]] bool is_only_reference(Json schema) const {
        const auto is_harmless = [this](const JsonMember& member) {
            const SchemaKeyword* const keyword = find_keyword(member.name);
            return keyword != nullptr && keyword->is_basic &&
                   (keyword->role == Role::kReference || is_ignored(*keyword, open_.back()));
        };
        return is_basic_ && schema.find("$ref") &&
               std::ranges::all_of(schema.members(), is_harmless);
    }

    [[nodiscard]] bool is_ignored(const SchemaKeyword& keyword, const std::string& place) const {
        return keyword.role == Role::kAnnotation ||
               (keyword.role == Role::kRootAnnotation && place == "#") ||
               (keyword.role == Role::kDefinitions && (place == "#" || !is_basic_));
    }

    Result<std::size_t> follow(Json schema, const std::string& place) {
        const Json reference = *schema.find("$ref");
        KVSTORE_TRY(const PlacedSchema target, resolve_reference(root_, reference, place));
        const std::string_view text = reference.as_string();
        if (is_basic_ && (std::ranges::count(text, '/') != 2 ||
                          !(text.starts_with("#/$defs/") || text.starts_with("#/definitions/")))) {
            return extension("a $ref other than #/$defs/NAME");
        }
        referred_.insert(target.place);
        return add(target.schema, target.place);
    }

    Status fill_node(std::size_t number, Json schema, const std::string& place) {
        SchemaNode node;
        if (schema.is(Type::kBool)) {
            node.types = schema.as_bool() ? kAllTypes : 0;
        } else if (!schema.is(Type::kObject)) {
            return wrong_schema(place,
                                "a schema other than an object, true or false is not supported");
        } else {
            for (const JsonMember& member : schema.members()) {
                KVSTORE_TRY_OK(read_member({.schema = schema, .place = place}, member, node));
            }
        }
        nodes_[number] = std::move(node);
        return {};
    }

    Status read_member(const PlacedSchema& parent, JsonMember member, SchemaNode& node) {
        const std::string place = place_below(parent.place, member.name);
        const SchemaKeyword* const keyword = find_keyword(member.name);
        const bool is_skipped = keyword != nullptr && is_ignored(*keyword, parent.place);
        if (keyword == nullptr || (!is_skipped && keyword->role == Role::kRootAnnotation)) {
            unsupported_.insert(unsupported_text(member.name, place));
            return {};
        }
        if (is_basic_ &&
            (!keyword->is_basic || (!is_skipped && keyword->role < Role::kReference))) {
            return extension("the keyword " + in_quotes(member.name));
        }
        if (is_skipped) {
            return {};
        }
        switch (keyword->role) {
            case Role::kReference: return read_reference(parent, node);
            case Role::kPattern: {
                if (!member.value.is(Type::kString)) {
                    return wrong_schema(place, "must be a string");
                }
                KVSTORE_TRY(node.pattern, add_pattern(member.value.as_string(), place));
                node.pattern_text = in_quotes(member.value.as_string());
                return {};
            }
            case Role::kSchema: return read_schema(parent.schema, member, place, node);
            case Role::kSchemaList: return read_list(member, place, node);
            case Role::kSchemaMap: return read_map(member, place, node);
            default: return read_constant_keyword(member, place, node);
        }
    }

    Status read_reference(const PlacedSchema& parent, SchemaNode& node) {
        if (is_basic_) {
            return extension("a keyword beside $ref");
        }
        const std::optional<Json> draft = root_.find("$schema");
        if (draft && draft->is(Type::kString) && draft->as_string().contains("/draft-0")) {
            for (const JsonMember& member : parent.schema.members()) {
                const SchemaKeyword* const keyword = find_keyword(member.name);
                if (keyword != nullptr && keyword->role > Role::kReference) {
                    return wrong_schema(parent.place,
                                        in_quotes(member.name) +
                                            " beside $ref is not supported in this draft, which "
                                            "ignores it; use allOf, or remove $schema");
                }
            }
        }
        KVSTORE_TRY(node.all_of.emplace_back(), follow(parent.schema, parent.place));
        return {};
    }

    Result<Pattern> add_pattern(std::string_view text, const std::string& place) {
        if (const auto known = patterns_.find(text); known != patterns_.end()) {
            return known->second;
        }
        Result<Pattern> pattern = Pattern::compile(text, unicode_);
        if (!pattern.ok()) {
            return pattern.status().with_context("the schema at " + in_quotes(place));
        }
        patterns_size_ += pattern->size();
        if (patterns_size_ > kPatternSizeMax) {
            return Status(
                Code::kTooLarge,
                "with their counts written out, the patterns of the schema have more than "
                "20,000 parts; use minLength and maxLength instead of large counts");
        }
        patterns_.emplace(text, *pattern);
        return pattern;
    }

    Status read_schema(Json parent, JsonMember member, const std::string& place, SchemaNode& node) {
        const std::string_view name = member.name;
        // Before draft 2020-12, `items` and `additionalItems` were `prefixItems` and `items`.
        if (name == "items" && member.value.is(Type::kArray)) {
            if (parent.find("prefixItems")) {
                return wrong_schema(place, "must be a schema beside prefixItems");
            }
            return is_basic_ ? extension("an array as 'items'") : read_list(member, place, node);
        }
        KVSTORE_TRY(const std::size_t number, add(member.value, place));
        const std::optional<Json> items = parent.find("items");
        const bool has_tuple = items && items->is(Type::kArray);
        const auto targets =
            std::to_array<std::pair<std::string_view, std::optional<std::size_t>*>>(
                {{has_tuple ? "additionalItems" : "items", &node.items},
                 {"additionalProperties", &node.other_properties},
                 {"contains", &node.contains},
                 {"propertyNames", &node.names},
                 {"not", &node.negated},
                 {"if", &node.condition},
                 {"then", &node.then_schema},
                 {"else", &node.else_schema}});
        for (const auto& [keyword, target] : targets) {
            *target = keyword == name ? number : *target;
        }
        return {};
    }

    Status read_list(JsonMember member, const std::string& place, SchemaNode& node) {
        KVSTORE_TRY(const std::vector<Json> schemas, list_of(member.value, place));
        std::vector<std::size_t>* list = &node.first_items;
        if (member.name.ends_with("Of")) {
            list = member.name == "anyOf" ? &node.any_of : &node.one_of;
            list = member.name == "allOf" ? &node.all_of : list;
            KVSTORE_TRY_OK(schemas.empty() ? wrong_schema(place, "needs at least one schema")
                                           : Status());
        }
        for (std::size_t i = 0; i < schemas.size(); ++i) {
            KVSTORE_TRY(list->emplace_back(),
                        add(schemas[i], place_below(place, std::to_string(i))));
        }
        return {};
    }

    Status read_map(JsonMember member, const std::string& place, SchemaNode& node) {
        if (!member.value.is(Type::kObject)) {
            return wrong_schema(place, "must be an object");
        }
        for (const auto& [name, value] : distinct_members(member.value)) {
            const std::string own = place_below(place, name);
            const bool has_names = member.name == "dependentRequired" ||
                                   (member.name == "dependencies" && value.is(Type::kArray));
            KVSTORE_TRY(const std::size_t number,
                        has_names ? add_required(value, own) : add(value, own));
            if (member.name == "properties") {
                node.properties.emplace_back(name, number);
            } else if (member.name == "patternProperties") {
                KVSTORE_TRY(const Pattern pattern, add_pattern(name, own));
                node.pattern_properties.emplace_back(pattern, number);
            } else {
                node.dependencies.push_back({.member = std::string(name), .schema = number});
            }
        }
        return {};
    }

    Result<std::size_t> add_required(Json names, const std::string& place) {
        if (++visit_count_ > kSchemaNodesMax) {
            return schema_too_large();
        }
        const std::size_t number = add_empty_node(place);
        KVSTORE_TRY_OK(
            read_constant_keyword({.name = "required", .value = names}, place, nodes_[number]));
        return number;
    }

    const Json root_;
    const bool is_basic_;
    UnicodeProperties& unicode_;
    std::vector<SchemaNode> nodes_;
    std::vector<std::string> places_;  // of `nodes_`
    std::vector<std::string> open_;    // the places of the schemas that are being added
    std::set<std::string> referred_;
    std::set<std::string> unsupported_;
    std::size_t visit_count_ = 0;

    // ---- only for an extended schema ----
    std::map<std::string, std::size_t> numbers_;  // of the nodes, by their places
    std::vector<PlacedSchema> waiting_;           // for fill_node()
    std::map<std::string, Pattern, std::less<>> patterns_;
    std::size_t patterns_size_ = 0;
};

}  // namespace

Result<CompiledSchema> compile_schema(Json root, UnicodeProperties& properties) {
    if (const std::optional<std::string_view> name = root.find_repeated_name()) {
        return wrong_schema("#", "an object has the member " + in_quotes(*name) + " twice");
    }
    CompiledSchema schema;
    auto nodes = SchemaCompiler(root, SchemaCompiler::Dialect::kBasic, properties).run();
    if (nodes.status().code() == Code::kUnimplemented) {
        schema.extension = nodes.status().message();
        nodes = SchemaCompiler(root, SchemaCompiler::Dialect::kExtended, properties).run();
    }
    KVSTORE_TRY(schema.nodes, std::move(nodes));
    for (const SchemaNode& node : schema.nodes) {
        schema.size += 1 + (node.pattern ? node.pattern->size() : 0);
        for (const auto& [pattern, number] : node.pattern_properties) {
            schema.size += pattern.size();
        }
    }
    return schema;
}

}  // namespace kvstore::query::internal
