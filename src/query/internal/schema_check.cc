// Checks a value against a schema. The steps that it counts can decide a verdict, so they are as
// fixed as the meaning of the keywords.
#include <algorithm>
#include <iterator>
#include <memory>

#include "query/internal/schema_node.h"
#include "query/values/field.h"
#include "query/values/ordered.h"

namespace kvstore::query::internal {
namespace {

using Type = Json::Type;

// This much work ends a check, because the shard waits for it. A step is about one byte of the value.
constexpr std::size_t kStepsOfAByte = 32;
constexpr std::size_t kStepsMin = 1U << 20U;
constexpr std::size_t kStepsOfANode = 4;
constexpr std::size_t kStepsOfADivision = 32;
// Of schemas within each other. It bounds the stack. A basic schema has at most 64.
constexpr std::size_t kCheckDepthMax = 256;

// A basic schema is a tree, so its work is at most its size times that of the value. References
// could make the work of an extended one exponential, so it gets that product as a limit.
std::size_t steps_for(const CompiledSchema& schema, std::size_t value_size) {
    constexpr std::size_t kValueOverhead = 16;
    const std::size_t steps = kStepsMin + (value_size * kStepsOfAByte);
    const std::size_t product = (value_size + kValueOverhead) * (kStepsOfAByte + schema.size);
    return schema.extension.empty() ? steps : std::min(steps, product);
}

std::string type_names(unsigned types) {
    std::string text;
    for (std::size_t type = 0; type < kSchemaTypeNames.size(); ++type) {
        const bool is_implied =
            static_cast<Type>(type) == Type::kInteger && (types & bit_of(Type::kDouble)) != 0;
        if ((types & (1U << type)) != 0 && !is_implied) {
            text.append(text.empty() ? "" : " or ").append(kSchemaTypeNames[type]);
        }
    }
    return text;
}

// One check of one value. Its functions return whether the value passes.
class Validation {
public:
    Validation(const CompiledSchema& schema, std::size_t size)
        : nodes_(schema.nodes),
          is_extended_(!schema.extension.empty()),
          steps_left_(steps_for(schema, size)) {}

    Status run(Json value) {
        if (check(0, value) && steps_left_ > 0) {
            return {};
        }
        if (steps_left_ == 0) {
            return {
                Code::kInvalidArgument,
                is_extended_
                    ? "the value takes too long to check; give the schema fewer choices or simpler "
                      "patterns, or the value shorter strings or fewer levels"
                    : "the value takes too long to check; give the schema fewer choices in anyOf"};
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

    bool fail_in_member(std::string_view name) {
        return fail_within([name] {
            const std::string quoted = in_quotes(name);
            return '.' + quoted.substr(1, quoted.size() - 2);
        });
    }

    // Checks without keeping the reason of a failure.
    bool passes(std::size_t number, Json value) {
        ++trial_depth_;
        const bool has_passed = check(number, value);
        --trial_depth_;
        return has_passed;
    }

    bool check_count(const CountBounds& bounds, std::size_t count, const char* unit) {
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
            const bool is_inside = ordered_ == bound.limit
                                       ? !bound.is_exclusive
                                       : (ordered_ < bound.limit) == bound.is_upper;
            return is_inside || fail([&bound] {
                       std::string text = bound.is_upper ? "must be <" : "must be >";
                       append_as_json(text += bound.is_exclusive ? " " : "= ", bound.limit);
                       return text;
                   });
        });
    }

    bool check_number(const SchemaNode& node, Json number) {
        return !node.divisor ||
               (spend(kStepsOfADivision) && Decimal::of(number).is_multiple_of(*node.divisor)) ||
               fail([&node] { return "must be a multiple of " + node.divisor_text; });
    }

    bool check_string(const SchemaNode& node, std::string_view text) {
        // A character has one to four bytes.
        const bool is_within =
            text.size() / 4 >= node.length.least && text.size() <= node.length.most;
        return (is_within || (spend(text.size()) &&
                              check_count(node.length, count_characters(text), " characters"))) &&
               (!node.pattern || node.pattern->is_found_in(text, steps_left_) ||
                fail([&node] { return "does not match the pattern " + node.pattern_text; }));
    }

    bool check_array(const SchemaNode& node, Json array) {
        const std::vector<Json> items = array.items();
        if (!spend(items.size()) || !check_count(node.item_count, items.size(), " items")) {
            return false;
        }
        const std::size_t first_count = node.first_items.size();
        for (std::size_t i = 0; i < items.size() && (node.items || i < first_count); ++i) {
            if (!check(i < first_count ? node.first_items[i] : *node.items, items[i])) {
                return fail_within([i] { return '[' + std::to_string(i) + ']'; });
            }
        }
        return (!node.has_unique_items || check_unique(items)) && check_contained(node, items);
    }

    bool check_unique(const std::vector<Json>& items) {
        std::vector<Bytes> all;
        for (const Json item : items) {
            put_json(all.emplace_back(), item);
            if (!spend(kStepsOfANode + all.back().size())) {
                return false;
            }
        }
        std::ranges::sort(all);
        return std::ranges::adjacent_find(all) == all.end() ||
               fail([] { return "must not have two equal items"; });
    }

    bool check_contained(const SchemaNode& node, const std::vector<Json>& items) {
        if (!node.contains) {
            return true;
        }
        std::size_t count = 0;
        for (const Json item : items) {
            count += passes(*node.contains, item) ? 1U : 0U;
        }
        return check_count(node.contained_count, count, " items that match `contains`");
    }

    // pydantic describes the keys of a dict as numbers if they are numbers in Python.
    bool check_name(std::size_t number, std::string_view name) {
        if (!spend(kStepsOfANode + name.size())) {
            return false;
        }
        if (name_parser_ == nullptr) {
            name_parser_ = std::make_unique<JsonParser>();
        }
        std::string text;
        append_json_string(text, name);
        const bool is_text = (nodes_[number].possible_types & bit_of(Type::kString)) != 0;
        const std::optional<Json> value = name_parser_->try_parse(is_text ? text : name);
        if (!value || !(is_text || value->is_number())) {
            return fail([] { return "has a name that is not allowed by the schema"; });
        }
        return check(number, *value) || fail([this] { return "has a name that " + fault_; });
    }

    bool check_member(const SchemaNode& node, const JsonMember& member) {
        if (node.names && !check_name(*node.names, member.name)) {
            return false;
        }
        const std::optional<std::size_t> own = node.find_property(member.name);
        bool is_other = !own;
        for (const auto& [pattern, schema] : node.pattern_properties) {
            const bool applies = pattern.is_found_in(member.name, steps_left_);
            if (steps_left_ == 0 || (applies && !check(schema, member.value))) {
                return false;
            }
            is_other = is_other && !applies;
        }
        const std::optional<std::size_t> schema = is_other ? node.other_properties : own;
        return !schema || check(*schema, member.value);
    }

    bool check_object(const SchemaNode& node, Json object) {
        const std::vector<JsonMember> members = object.members();
        if (!spend(members.size()) || !check_count(node.member_count, members.size(), " members")) {
            return false;
        }
        std::size_t required_count = 0;
        for (const JsonMember& member : members) {
            if (!check_member(node, member)) {
                return fail_in_member(member.name);
            }
            required_count +=
                std::ranges::binary_search(node.required, member.name, std::less<ByteView>()) ? 1U
                                                                                              : 0U;
        }
        for (const Dependency& each : node.dependencies) {
            if (!spend(members.size() + 1) ||
                (object.find(each.member) && !check(each.schema, object))) {
                return false;
            }
        }
        return required_count == node.required.size() || fail([&] {
                   const auto is_missing = [object](const std::string& name) {
                       return !object.find(name);
                   };
                   return "lacks the required member " +
                          in_quotes(*std::ranges::find_if(node.required, is_missing));
               });
    }

    // False if the type of the value or a tag in it rules the schema out. A tag is a member with
    // `const` or `enum`. Testing tags first keeps a recursive union from taking exponential time.
    bool is_candidate(std::size_t number, Json value) {
        const SchemaNode* node = &nodes_[number];
        if (!spend(1) || (node->possible_types & bit_of(schema_type_of(value))) == 0) {
            return false;
        }
        node = &behind_references(*node);
        if (!value.is(Type::kObject) || node->properties.empty()) {
            return true;
        }
        const std::vector<JsonMember> members = value.members();
        return spend(members.size()) && std::ranges::all_of(members, [&](const JsonMember& member) {
                   const std::optional<std::size_t> own = node->find_property(member.name);
                   return !own || behind_references(nodes_[*own]).choices.empty() ||
                          passes(*own, member.value);
               });
    }

    // A schema that also applies to each value of this one, and may say more.
    const SchemaNode& behind_references(const SchemaNode& start) {
        const SchemaNode* node = &start;
        while (node->all_of.size() == 1 && node->properties.empty() && node->choices.empty() &&
               spend(1)) {
            node = &nodes_[node->all_of.front()];
        }
        return *node;
    }

    // `enough` is 1 for anyOf, and 2 for oneOf.
    bool check_choices(const std::vector<std::size_t>& choices, Json value, std::size_t enough) {
        if (choices.empty()) {
            return true;
        }
        std::vector<std::size_t> candidates;
        if (is_extended_) {
            std::ranges::copy_if(choices, std::back_inserter(candidates), [&](std::size_t each) {
                return is_candidate(each, value);
            });
        }
        if (candidates.size() == 1) {
            return check(candidates.front(), value);
        }
        std::size_t count = 0;
        for (const std::size_t each : is_extended_ ? candidates : choices) {
            if (passes(each, value) && ++count == enough) {
                break;
            }
        }
        return count == 1 || fail([&] {
                   return count > 1 ? "matches more than one schema of oneOf"
                                    : std::string("matches no schema of ") +
                                          (enough == 1 ? "anyOf" : "oneOf") + "; it is " +
                                          std::string(describe(value.type()));
               });
    }

    bool check_applied(const SchemaNode& node, Json value) {
        if (!check_choices(node.any_of, value, 1) || !check_choices(node.one_of, value, 2) ||
            !std::ranges::all_of(node.all_of,
                                 [&](std::size_t each) { return check(each, value); })) {
            return false;
        }
        if (node.negated && passes(*node.negated, value)) {
            return fail([] { return "is not allowed by the schema's `not`"; });
        }
        if (!node.condition) {
            return true;
        }
        const std::optional<std::size_t> branch =
            passes(*node.condition, value) ? node.then_schema : node.else_schema;
        return !branch || check(*branch, value);
    }

    bool check(std::size_t number, Json value) {
        const SchemaNode& node = nodes_[number];
        if (!spend(depth_ < kCheckDepthMax ? kStepsOfANode : steps_left_)) {
            return false;
        }
        if ((node.types & bit_of(schema_type_of(value))) == 0) {
            return fail([&] {
                return node.types == 0 ? "is not allowed by the schema"
                                       : "must be of type " + type_names(node.types) + "; it is " +
                                             std::string(describe(value.type()));
            });
        }
        ++depth_;
        const bool has_passed =
            check_constants(node, value) && (!value.is_number() || check_number(node, value)) &&
            (!value.is(Type::kString) || check_string(node, value.as_string())) &&
            (!value.is(Type::kArray) || check_array(node, value)) &&
            (!value.is(Type::kObject) || check_object(node, value)) && check_applied(node, value);
        --depth_;
        return has_passed;
    }

    const std::vector<SchemaNode>& nodes_;
    const bool is_extended_;
    std::size_t steps_left_;
    std::size_t depth_ = 0;
    std::size_t trial_depth_ = 0;
    std::string place_;
    std::string fault_;
    Bytes ordered_;
    std::unique_ptr<JsonParser> name_parser_;
};

}  // namespace

Status check_against(const CompiledSchema& schema, Json value, std::size_t size) {
    return Validation(schema, size).run(value);
}

}  // namespace kvstore::query::internal
