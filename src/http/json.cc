#include "http/json.h"

#include <string>
#include <utility>

#include "base/json_escape.h"
#include "base/parse.h"
#include "base/text_encoding.h"

namespace kvstore::http {
namespace {

namespace json = boost::json;

constexpr std::size_t kJsonDepthMax = 32;

Status invalid(std::string message) {
    return {Code::kInvalidArgument, std::move(message)};
}

// Keys are strings, or objects with `key` or `key_base64`.
Result<Bytes> key_item(const json::value& value) {
    if (value.is_string()) {
        return Bytes(value.as_string().data(), value.as_string().size());
    }
    if (!value.is_object()) {
        return Status(Code::kInvalidArgument, "must be a string, or an object with 'key_base64'");
    }
    KVSTORE_TRY(auto key, bytes_member(value.as_object(), "key"));
    if (!key.has_value()) {
        return Status(Code::kInvalidArgument, "needs 'key' or 'key_base64'");
    }
    return *std::move(key);
}

}  // namespace

Result<json::value> parse_json(ByteView body, json::storage_ptr storage) {
    json::parse_options options;
    options.max_depth = kJsonDepthMax;
    boost::system::error_code error;
    const TextStart start = look_at_start(body);
    body.remove_prefix(start.mark_size);
    json::value value = json::parse(body, error, std::move(storage), options);
    if (error && (start.encoding != TextEncoding::kUtf8 || !is_utf8(body))) {
        return invalid(
            "the body is not JSON: it is not UTF-8; convert it, or send raw bytes as "
            "application/octet-stream");
    }
    if (error) {
        return invalid("the body is not JSON: " + error.message());
    }
    return value;
}

Result<json::object> parse_json_object(ByteView body) {
    KVSTORE_TRY(json::value value, parse_json(body));
    if (!value.is_object()) {
        return invalid("the body must be a JSON object");
    }
    return std::move(value.as_object());
}

void put_bytes(json::object& to, std::string_view name, ByteView bytes) {
    if (is_utf8(bytes)) {
        to[name] = json::string_view(bytes.data(), bytes.size());
    } else {
        to[std::string(name) + "_base64"] = base64_encode(bytes);
    }
}

Result<std::optional<Bytes>> bytes_member(const json::object& from, std::string_view name) {
    constexpr std::string_view kEncoded = "_base64";
    const json::value* plain = nullptr;
    const json::value* encoded = nullptr;
    for (const auto& member : from) {
        if (const std::string_view key = member.key(); key == name) {
            plain = &member.value();
        } else if (key.starts_with(name) && key.substr(name.size()) == kEncoded) {
            encoded = &member.value();
        }
    }
    const auto encoded_name = [&] {
        return std::string(name).append(kEncoded);
    };
    if (plain != nullptr && encoded != nullptr) {
        return invalid("give '" + std::string(name) + "' or '" + encoded_name() + "', not both");
    }
    if (plain != nullptr) {
        if (!plain->is_string()) {
            return invalid("'" + std::string(name) + "' must be a string");
        }
        return std::optional<Bytes>(Bytes(plain->as_string()));
    }
    if (encoded == nullptr) {
        return std::optional<Bytes>();
    }
    auto decoded = encoded->is_string() ? base64_decode(encoded->as_string()) : std::nullopt;
    if (!decoded) {
        return invalid("'" + encoded_name() + "' must be base64 text");
    }
    return decoded;
}

Result<std::optional<std::uint64_t>> number_member(const json::object& from,
                                                   std::string_view name,
                                                   std::uint64_t low,
                                                   std::uint64_t high) {
    const json::value* value = from.if_contains(name);
    if (value == nullptr || value->is_null()) {
        return std::optional<std::uint64_t>();
    }
    boost::system::error_code error;
    const auto number = value->to_number<std::uint64_t>(error);
    if (error || number < low || number > high) {
        return invalid("'" + std::string(name) + "' must be an integer from " +
                       std::to_string(low) + " to " + std::to_string(high));
    }
    return std::optional<std::uint64_t>(number);
}

Result<std::optional<std::int64_t>> integer_member(const json::object& from,
                                                   std::string_view name) {
    const json::value* value = from.if_contains(name);
    if (value == nullptr || value->is_null()) {
        return std::optional<std::int64_t>();
    }
    boost::system::error_code error;
    const auto number = value->to_number<std::int64_t>(error);
    if (error) {
        return invalid("'" + std::string(name) + "' must be a 64-bit integer");
    }
    return std::optional<std::int64_t>(number);
}

Result<const json::array*> array_member(const json::object& body,
                                        std::string_view name,
                                        std::size_t count_max) {
    const json::value* value = body.if_contains(name);
    if (value == nullptr || !value->is_array()) {
        return invalid("the body needs '" + std::string(name) + "', an array");
    }
    if (value->as_array().size() > count_max) {
        return Status(Code::kTooLarge,
                      "a batch may have at most " + std::to_string(count_max) +
                          " items (limits.batch_items_max)");
    }
    return &value->as_array();
}

Result<std::vector<Bytes>> keys_member(const json::object& body,
                                       std::string_view name,
                                       std::size_t count_max) {
    KVSTORE_TRY(const json::array* const array, array_member(body, name, count_max));
    std::vector<Bytes> keys;
    keys.reserve(array->size());
    for (const json::value& value : *array) {
        auto key = key_item(value);
        if (!key.ok()) {
            return key.status().with_context(std::string(name) + "[" + std::to_string(keys.size()) +
                                             "]");
        }
        keys.push_back(*std::move(key));
    }
    return keys;
}

}  // namespace kvstore::http
