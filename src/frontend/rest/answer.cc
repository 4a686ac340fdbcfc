#include "frontend/rest/internal/answer.h"

#include <utility>

#include "base/parse.h"
#include "frontend/rest/internal/json_cost.h"
#include "kv/lease/leases.h"
#include "kv/types/summary.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

constexpr std::string_view kProblemType = "application/problem+json";
constexpr std::size_t kJsonValuesMax = 65'536;
constexpr std::size_t kJsonValuesPerItem = 32;
// The memory of one parsed value, in the parser's stack and in the tree.
constexpr std::size_t kJsonValueBytes = 64;

http::Response problem_response(unsigned status, json::object body) {
    http::Response response{
        .status = status, .content_type = std::string(kProblemType), .body = json::serialize(body)};
    if (status == 401) {
        response.headers.emplace_back("WWW-Authenticate",
                                      R"(Basic realm="kvstore", charset="UTF-8")");
        response.headers.emplace_back("WWW-Authenticate", R"(Bearer realm="kvstore")");
    }
    if (status == 429 || status == 503) {
        response.headers.emplace_back("Retry-After", "1");
    }
    return response;
}

}  // namespace

http::Response json_response(unsigned status, const json::value& value) {
    return {
        .status = status, .content_type = std::string(kJsonType), .body = json::serialize(value)};
}

http::Response json_response(unsigned status, const json::object& object) {
    return {
        .status = status, .content_type = std::string(kJsonType), .body = json::serialize(object)};
}

http::Response problem(const Status& error) {
    json::object body = http::problem_object(error);
    const auto status = body.at("status").to_number<unsigned>();
    return problem_response(status, std::move(body));
}

http::Response problem(unsigned status, std::string_view title, std::string_view detail) {
    return problem_response(status, http::problem_body(status, title, detail));
}

http::Response key_not_found(ByteView key) {
    json::object body = http::problem_body(404, "key not found", "key not found");
    http::put_bytes(body, "key", key);
    return problem_response(404, std::move(body));
}

http::Response precondition_failed(const kv::OperationOutcome& outcome) {
    const std::optional<kv::OwnedRecord>& current = outcome.previous;
    json::object body =
        http::problem_body(412, "conflict", "the condition does not hold; nothing was changed");
    if (current) {
        body["current_mod_revision"] = current->record.mod_revision.value();
        put_value(body, "current_", current->value, current->record.kind);
    } else if (!outcome.had_previous) {
        body["current_mod_revision"] = 0;
    }
    return problem_response(412, std::move(body));
}

void put_value(json::object& to, std::string_view prefix, ByteView value, mvcc::ValueKind kind) {
    const std::string start(prefix);
    http::put_bytes(to, start + "value", kv::shown_value(kind, value));
    if (!mvcc::is_collection(kind)) {
        return;
    }
    to[start + "value_type"] = mvcc::kind_name(kind);
    if (const auto length = kv::collection_length(value)) {
        to[start + "length"] = *length;
    }
}

void put_record(json::object& to,
                ByteView value,
                const mvcc::Record& record,
                std::uint64_t now_ms) {
    put_value(to, /*prefix=*/"", value, record.kind);
    to["create_revision"] = record.create_revision.value();
    to["mod_revision"] = record.mod_revision.value();
    to["version_count"] = record.version_count;
    // 64 bits do not fit the numbers of JavaScript: text.
    to["version"] = std::to_string(record.version.raw());
    if (mvcc::is_lease(record.lease)) {
        to["lease"] = kv::lease_text(record.lease);
    }
    if (record.expires_at_ms != 0) {
        to["expires_at_ms"] = record.expires_at_ms;
        to["ttl_seconds"] = ttl_seconds_of(record, now_ms);
    }
}

Result<std::shared_ptr<kv::SessionToken>> session_of(const http::Request& request) {
    auto session = std::make_shared<kv::SessionToken>();
    const auto text = request.header(kSessionHeader);
    if (text && !text->empty()) {
        auto parsed = kv::SessionToken::parse(*text);
        if (!parsed.ok()) {
            return parsed.status().with_context(std::string(kSessionHeader));
        }
        *session = *std::move(parsed);
    }
    return session;
}

void put_session(http::Response& to, const kv::SessionToken& session) {
    if (!session.empty()) {
        to.headers.emplace_back(kSessionHeader, session.text());
    }
}

// ---- requests ----

// Two bytes of text can become a whole value, so the size of a body alone bounds too little.
Status check_parsing_cost(const http::Request& request, std::size_t items_max) {
    if (request.body.size() <= kJsonValuesMax) {
        return {};
    }
    const std::size_t count_max = kJsonValuesMax + (items_max * kJsonValuesPerItem);
    const std::size_t count = count_json_values(request.body, count_max);
    if (count <= count_max) {
        return request.make_room(request.body.size() + (count * kJsonValueBytes));
    }
    std::string why = "the body has more than " + std::to_string(count_max) + " JSON values";
    if (items_max > 0) {
        why += "; a batch has at most " + std::to_string(items_max) +
               " items (limits.batch_items_max)";
    }
    return {Code::kTooLarge, std::move(why)};
}

Result<json::object> take_json_body(const http::Request& request) {
    if (request.json != nullptr) {
        return std::move(*std::exchange(request.json, nullptr));
    }
    return http::parse_json_object(request.body);  // for the error
}

Result<json::object> take_optional_body(const http::Request& request) {
    return request.body.empty() ? Result<json::object>(json::object()) : take_json_body(request);
}

bool has_raw_body(const http::Request& request) {
    const auto type = request.header("Content-Type");
    return type && http::is_media_type(*type, kRawType);
}

Result<std::optional<std::uint64_t>> number_parameter(const http::Request& request,
                                                      std::string_view name,
                                                      std::uint64_t low,
                                                      std::uint64_t high) {
    const auto value = request.parameter(name);
    if (!value) {
        return std::optional<std::uint64_t>();
    }
    const auto number = parse_uint64(*value);
    if (!number || *number < low || *number > high) {
        return invalid("?" + std::string(name) + "= must be an integer from " +
                       std::to_string(low) + " to " + std::to_string(high));
    }
    return std::optional<std::uint64_t>(number);
}

Result<bool> bool_parameter(const http::Request& request, std::string_view name) {
    const auto value = request.parameter(name);
    if (!value || *value == "false" || *value == "0") {
        return false;
    }
    if (*value == "true" || *value == "1" || value->empty()) {
        return true;
    }
    return invalid("?" + std::string(name) + "= must be true or false");
}

}  // namespace kvstore::rest
