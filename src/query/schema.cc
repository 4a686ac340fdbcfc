#include "query/schema.h"

#include <algorithm>
#include <utility>

#include "query/field.h"
#include "query/internal/schema_node.h"
#include "query/ordered.h"

namespace kvstore::query {
namespace {

using internal::bit_of;
using internal::SchemaNode;
using Type = Json::Type;

// Only `anyOf` looks at a value more than once. This much work ends a check, so that a write cannot
// stall its shard. A step is about one byte of the value.
constexpr std::size_t kStepsOfAByte = 32;
constexpr std::size_t kStepsMin = 1U << 20U;
constexpr std::size_t kStepsOfANode = 4;

std::string type_names(unsigned types) {
    std::string text;
    for (std::size_t type = 0; type < internal::kSchemaTypeNames.size(); ++type) {
        const bool is_implied =
            static_cast<Type>(type) == Type::kInteger && (types & bit_of(Type::kDouble)) != 0;
        if ((types & (1U << type)) != 0 && !is_implied) {
            text.append(text.empty() ? "" : " or ").append(internal::kSchemaTypeNames[type]);
        }
    }
    return text;
}

// One check of one value. Its functions return whether the value passes.
class Validation {
public:
    Validation(const std::vector<SchemaNode>& nodes, std::size_t size)
        : nodes_(nodes), steps_left_(kStepsMin + (size * kStepsOfAByte)) {}

    Status run(Json value) {
        if (check(0, value) && steps_left_ > 0) {
            return {};
        }
        if (steps_left_ == 0) {
            return {Code::kInvalidArgument,
                    "the value takes too long to check; give the schema fewer choices in anyOf"};
        }
        return {Code::kInvalidArgument, "value" + place_ + ' ' + fault_};
    }

private:
    bool spend(std::size_t steps) {
        steps_left_ -= std::min(steps, steps_left_);
        return steps_left_ > 0;
    }
    // The choices of `anyOf` fail often, and their reasons are not shown.
    template <typename Describe>
    bool fail(Describe describe_fault) {
        if (trial_depth_ == 0) {
            fault_ = describe_fault();
        }
        return false;
    }
    // Adds a step to the place of the fault, from the inside out.
    template <typename Describe>
    bool fail_within(Describe describe_step) {
        if (trial_depth_ == 0) {
            place_.insert(0, describe_step());
        }
        return false;
    }

    bool check_count(const internal::CountBounds& bounds, std::size_t count, const char* unit) {
        const bool is_few = count < bounds.least;
        return (!is_few && count <= bounds.most) || fail([&] {
                   return std::string("must have at ") + (is_few ? "least " : "most ") +
                          std::to_string(is_few ? bounds.least : bounds.most) + unit;
               });
    }

    bool check_constants(const SchemaNode& node, Json value) {
        if (node.choices.empty() && (node.bounds.empty() || !value.is_number())) {
            return true;
        }
        ordered_.clear();
        put_json(ordered_, value);
        for (const std::vector<Bytes>& choices : node.choices) {
            if (!spend(ordered_.size()) || !std::ranges::binary_search(choices, ordered_)) {
                return fail([] { return "is not allowed by the schema's enum or const"; });
            }
        }
        return !value.is_number() || std::ranges::all_of(node.bounds, [this](const auto& bound) {
            const bool passes = ordered_ == bound.limit
                                    ? !bound.is_exclusive
                                    : (ordered_ < bound.limit) == bound.is_upper;
            return passes || fail([&bound] {
                       std::string text = bound.is_upper ? "must be <" : "must be >";
                       append_as_json(text += bound.is_exclusive ? " " : "= ", bound.limit);
                       return text;
                   });
        });
    }

    bool check_string(const SchemaNode& node, std::string_view text) {
        // A character has one to four bytes.
        if (text.size() / 4 >= node.length.least && text.size() <= node.length.most) {
            return true;
        }
        return spend(text.size()) &&
               check_count(node.length, count_characters(text), " characters");
    }

    bool check_array(const SchemaNode& node, Json array) {
        const std::vector<Json> items = array.items();
        if (!spend(items.size()) || !check_count(node.item_count, items.size(), " items")) {
            return false;
        }
        for (std::size_t i = 0; node.items && i < items.size(); ++i) {
            if (!check(*node.items, items[i])) {
                return fail_within([i] { return '[' + std::to_string(i) + ']'; });
            }
        }
        return true;
    }

    bool check_object(const SchemaNode& node, Json object) {
        const std::vector<JsonMember> members = object.members();
        if (!spend(members.size())) {
            return false;
        }
        std::size_t required_count = 0;
        for (const JsonMember& member : members) {
            const auto known =
                std::ranges::lower_bound(node.properties, member.name, {}, [](const auto& each) {
                    return std::string_view(each.first);
                });
            const bool is_known = known != node.properties.end() && known->first == member.name;
            const std::optional<std::size_t> schema =
                is_known ? known->second : node.other_properties;
            if (schema && !check(*schema, member.value)) {
                return fail_within([&member] {
                    const std::string name = in_quotes(member.name);
                    return '.' + name.substr(1, name.size() - 2);
                });
            }
            required_count +=
                std::ranges::binary_search(node.required, member.name, std::less<ByteView>()) ? 1U
                                                                                              : 0U;
        }
        return required_count == node.required.size() || fail([&] {
                   const auto is_missing = [object](const std::string& name) {
                       return !object.find(name);
                   };
                   return "lacks the required member " +
                          in_quotes(*std::ranges::find_if(node.required, is_missing));
               });
    }

    bool check_any_of(const SchemaNode& node, Json value) {
        ++trial_depth_;
        const bool passes =
            node.any_of.empty() ||
            std::ranges::any_of(node.any_of, [&](std::size_t each) { return check(each, value); });
        --trial_depth_;
        return passes || fail([value] {
                   return "matches no schema of anyOf; it is " +
                          std::string(describe(value.type()));
               });
    }

    bool check(std::size_t number, Json value) {
        const SchemaNode& node = nodes_[number];
        if (!spend(kStepsOfANode)) {
            return false;
        }
        if ((node.types & bit_of(internal::schema_type_of(value))) == 0) {
            return fail([&] {
                return node.types == 0 ? "is not allowed by the schema"
                                       : "must be of type " + type_names(node.types) + "; it is " +
                                             std::string(describe(value.type()));
            });
        }
        return check_constants(node, value) &&
               (!value.is(Type::kString) || check_string(node, value.as_string())) &&
               (!value.is(Type::kArray) || check_array(node, value)) &&
               (!value.is(Type::kObject) || check_object(node, value)) && check_any_of(node, value);
    }

    const std::vector<SchemaNode>& nodes_;
    std::size_t steps_left_;
    std::size_t trial_depth_ = 0;
    std::string place_;
    std::string fault_;
    Bytes ordered_;
};

unsigned possible_types(const std::vector<SchemaNode>& nodes, std::size_t number) {
    unsigned of_choices = nodes[number].any_of.empty() ? internal::kAllTypes : 0;
    for (const std::size_t each : nodes[number].any_of) {
        of_choices |= possible_types(nodes, each);
    }
    return nodes[number].types & of_choices;
}

}  // namespace

Result<Schema> Schema::compile(std::string_view text) {
    if (text.size() > kSchemaBytesMax) {
        return Status(Code::kTooLarge, "a schema has at most 64 KiB");
    }
    JsonParser parser;
    const Result<Json> root = parser.parse(text);
    if (!root.ok()) {
        return root.status().with_context("the schema");
    }
    KVSTORE_TRY(std::vector<SchemaNode> nodes, internal::compile_schema(*root));
    Schema schema;
    schema.nodes_ = std::make_shared<const std::vector<SchemaNode>>(std::move(nodes));
    return schema;
}

Status Schema::check(Json value, std::size_t size) const {
    // Other readers may take the second member, which the schema would not have seen.
    if (const std::optional<std::string_view> name = value.find_repeated_name()) {
        return {Code::kInvalidArgument,
                "the value has the member " + in_quotes(*name) + " twice in one object"};
    }
    return Validation(*nodes_, size).run(value);
}

bool Schema::relates_members() const {
    return !nodes_->front().any_of.empty() || !nodes_->front().choices.empty();
}

std::optional<std::string> Schema::find_impossible_member() const {
    for (const std::string& name : nodes_->front().required) {
        if (types_at(std::span(&name, 1)) == 0) {
            return name;
        }
    }
    return std::nullopt;
}

std::vector<std::string> Schema::property_names() const {
    std::vector<std::string> names;
    for (const auto& [name, number] : nodes_->front().properties) {
        names.push_back(name);
    }
    return names;
}

unsigned Schema::types_at(std::span<const std::string> path) const {
    std::optional<std::size_t> number = 0;
    for (; number && !path.empty(); path = path.subspan(1)) {
        const SchemaNode& node = (*nodes_)[*number];
        const auto known = std::ranges::find(
            node.properties, path.front(), &std::pair<std::string, std::size_t>::first);
        number = known != node.properties.end() ? known->second : node.other_properties;
    }
    return number ? possible_types(*nodes_, *number) : internal::kAllTypes;
}

std::vector<std::string> Schema::numeric_properties() const {
    std::vector<std::string> names;
    for (const auto& [name, number] : nodes_->front().properties) {
        const unsigned types = possible_types(*nodes_, number);
        if ((types & bit_of(Type::kInteger)) != 0 && (types & bit_of(Type::kString)) == 0) {
            names.push_back(name);
        }
    }
    return names;
}

}  // namespace kvstore::query
