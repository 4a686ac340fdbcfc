// How answers are made: JSON bodies, problems (RFC 9457), records.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <boost/json.hpp>

#include "access/access.h"
#include "base/bytes.h"
#include "base/status.h"
#include "http/json.h"
#include "http/message.h"
#include "http/problem.h"

namespace kvstore::rest {

inline constexpr std::string_view kJsonType = "application/json";

[[nodiscard]] http::Response json_response(unsigned status, const boost::json::value& value);
// Spares the copy that a conversion to a value would make.
[[nodiscard]] http::Response json_response(unsigned status, const boost::json::object& object);

// problem+json with `effect`; 429 and 503 carry Retry-After.
[[nodiscard]] http::Response problem(const Status& error);
[[nodiscard]] http::Response problem(unsigned status,
                                     std::string_view title,
                                     std::string_view detail);
[[nodiscard]] http::Response key_not_found(ByteView key);

// Adds `value`, and for a collection its summary: `value_type` and `length` beside an empty value.
// Each name begins with `prefix`.
void put_value(boost::json::object& to,
               std::string_view prefix,
               ByteView value,
               mvcc::ValueKind kind);
// 412, with what is there instead, if the caller may read it.
[[nodiscard]] http::Response precondition_failed(const kv::OperationOutcome& outcome);

// Rounded up. Requires: the record expires.
[[nodiscard]] inline std::uint64_t ttl_seconds_of(const mvcc::Record& record,
                                                  std::uint64_t now_ms) {
    return record.expires_at_ms > now_ms ? (record.expires_at_ms - now_ms + 999) / 1000 : 0;
}

// The fields of a record: value, version, revisions, lease, expiry. `now_ms` turns expiry into
// seconds left.
void put_record(boost::json::object& to,
                ByteView value,
                const mvcc::Record& record,
                std::uint64_t now_ms);

// The header by which a client sends its session back, and is told of it with each answer.
inline constexpr std::string_view kSessionHeader = "Kvstore-Session";
// An empty one without the header. Errors: kInvalidArgument.
Result<std::shared_ptr<kv::SessionToken>> session_of(const http::Request& request);
void put_session(http::Response& to, const kv::SessionToken& session);

// ---- requests ----

inline constexpr std::string_view kRawType = "application/octet-stream";

inline Status invalid(std::string message) {
    return {Code::kInvalidArgument, std::move(message)};
}

[[nodiscard]] bool has_raw_body(const http::Request& request);

// Before a body is parsed, which may be a batch of up to `items_max` items.
// Errors: kTooLarge: far more values than the route can use; those of http::Request::make_room().
Status check_parsing_cost(const http::Request& request, std::size_t items_max);

// Moves out the body that check_names() has parsed.
// Requires: it is called at most once for a request.
// Errors:   kInvalidArgument: the body is no JSON object.
Result<boost::json::object> take_json_body(const http::Request& request);
// As above, but a request without a body gives an empty object.
Result<boost::json::object> take_optional_body(const http::Request& request);

// As http::number_member(), of a query parameter.
Result<std::optional<std::uint64_t>> number_parameter(const http::Request& request,
                                                      std::string_view name,
                                                      std::uint64_t low,
                                                      std::uint64_t high);
// "true", "1", "" are true; "false", "0" and absence are false.
Result<bool> bool_parameter(const http::Request& request, std::string_view name);

}  // namespace kvstore::rest
