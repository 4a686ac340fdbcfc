#include "query/inference.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "query/internal/schema_node.h"
#include "query/schema.h"

namespace kvstore::query {
namespace {

using internal::bit_of;
using Type = Json::Type;

// A level of the value takes two levels of the schema.
constexpr std::size_t kInferredDepthMax = (kJsonDepthMax / 2) - 2;
// Of one schema with all types and keywords, but without its names.
constexpr std::size_t kShapeBytesMax = 120 + (4 * kInferredDepthMax);

void append_types(std::string& to, unsigned types) {
    if ((types & bit_of(Type::kDouble)) != 0) {
        types &= ~bit_of(Type::kInteger);
    }
    to += std::has_single_bit(types) ? "" : "[";
    for (std::size_t type = 0; type < internal::kSchemaTypeNames.size(); ++type) {
        if ((types & (1U << type)) != 0) {
            append_json_string(to, internal::kSchemaTypeNames[type]);
            to += ',';
        }
    }
    to.pop_back();
    to += std::has_single_bit(types) ? "" : "]";
}

}  // namespace

// After the first refusal there is no new shape, since it would have missed a value.
std::optional<std::size_t> SchemaInference::try_add_shape(std::size_t name_size) {
    bytes_ += is_full_ ? 0 : kShapeBytesMax + (2 * name_size);
    is_full_ = is_full_ || bytes_ + kShapeBytesMax > kSchemaBytesMax;
    if (is_full_) {
        return std::nullopt;
    }
    shapes_.emplace_back();
    return shapes_.size() - 1;
}

Result<SchemaInference> SchemaInference::resume(std::string_view schema, bool is_full) {
    JsonParser parser;
    KVSTORE_TRY(const Json root, parser.parse(schema.substr(0, kSchemaBytesMax)));
    SchemaInference inference;
    inference.resume_shape(0, root, 0);
    inference.is_full_ = inference.is_full_ || is_full;
    return inference;
}

// All earlier objects count as one, which has the required members.
void SchemaInference::resume_shape(std::size_t number, Json schema, std::size_t depth) {
    const auto list_of = [schema](std::string_view keyword) {
        const std::optional<Json> found = schema.find(keyword);
        std::vector<std::string_view> texts;
        if (found) {
            for (const Json each : found->is(Type::kArray) ? found->items() : std::vector{*found}) {
                texts.push_back(each.is(Type::kString) ? each.as_string() : "");
            }
        }
        std::ranges::sort(texts);
        return texts;
    };
    const std::vector<std::string_view> types = list_of("type");
    for (std::size_t type = 0; type < internal::kSchemaTypeNames.size(); ++type) {
        if (std::ranges::binary_search(types, internal::kSchemaTypeNames[type])) {
            shapes_[number].types |= 1U << type;
        }
    }
    shapes_[number].types =
        shapes_[number].types == 0 ? internal::kAllTypes : shapes_[number].types;
    if (depth >= kInferredDepthMax) {
        return;
    }
    shapes_[number].object_count = (shapes_[number].types & bit_of(Type::kObject)) != 0 ? 1 : 0;
    if (const std::optional<Json> items = schema.find("items")) {
        if (const std::optional<std::size_t> shape = try_add_shape(0)) {
            shapes_[number].items = shape;
            resume_shape(*shape, *items, depth + 1);
        }
    }
    const std::optional<Json> properties = schema.find("properties");
    if (!properties || !properties->is(Type::kObject)) {
        return;
    }
    const std::vector<std::string_view> required = list_of("required");
    for (const JsonMember& member : distinct_members(*properties)) {
        std::string name;
        append_json_string(name, member.name);
        if (const std::optional<std::size_t> shape = try_add_shape(name.size())) {
            shapes_[number].members.emplace(std::move(name), *shape);
            shapes_[*shape].value_count = std::ranges::binary_search(required, member.name) ? 1 : 0;
            resume_shape(*shape, member.value, depth + 1);
        }
    }
}

void SchemaInference::add_to(std::size_t number, Json value, std::size_t depth) {
    // 1.0 suggests a field that may have fractions.
    shapes_[number].types |= bit_of(value.type());
    ++shapes_[number].value_count;
    if (value.is(Type::kArray) && depth < kInferredDepthMax) {
        for (const Json item : value.items()) {
            const auto shape = shapes_[number].items ? shapes_[number].items : try_add_shape(0);
            shapes_[number].items = shape;
            if (shape) {
                add_to(*shape, item, depth + 1);
            }
        }
    } else if (value.is(Type::kObject) && depth < kInferredDepthMax) {
        ++shapes_[number].object_count;
        for (const JsonMember& member : distinct_members(value)) {
            std::string name;
            append_json_string(name, member.name);
            const auto known = shapes_[number].members.find(name);
            const auto shape =
                known != shapes_[number].members.end() ? known->second : try_add_shape(name.size());
            if (shape) {
                shapes_[number].members.emplace(std::move(name), *shape);
                add_to(*shape, member.value, depth + 1);
            }
        }
    }
}

void SchemaInference::append_schema(std::string& to, const Shape& shape, std::size_t depth) const {
    const std::string line = '\n' + std::string(2 * depth, ' ');
    append_types(to += R"({"type":)", shape.types);
    if (shape.items) {
        append_schema(to += R"(,"items":)", shapes_[*shape.items], depth);
    }
    std::string required;
    std::string_view start = R"(,"properties":{)";
    for (const auto& [name, number] : shape.members) {
        to.append(std::exchange(start, ",")).append(line).append("  ").append(name) += ": ";
        append_schema(to, shapes_[number], depth + 1);
        if (shapes_[number].value_count == shape.object_count) {
            required.append(required.empty() ? "" : ",").append(name);
        }
    }
    to += shape.members.empty() ? "" : line + "}";
    to += required.empty() ? "}" : R"(,"required":[)" + required + "]}";
}

std::string SchemaInference::schema() const {
    std::string text;
    if (shapes_.front().types == 0) {
        return R"({"type":"object"})";
    }
    append_schema(text, shapes_.front(), /*depth=*/0);
    return text;
}

}  // namespace kvstore::query
