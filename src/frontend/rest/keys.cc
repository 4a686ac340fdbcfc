// PUT and DELETE /v1/keys/{key}, POST /v1/keys/{key}/increment, and GET and DELETE /v1/keys.
#include "frontend/rest/internal/keys.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/parse.h"
#include "base/time_text.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/etag.h"
#include "frontend/rest/internal/object_values.h"
#include "frontend/rest/internal/record_text.h"
#include "frontend/rest/internal/route.h"
#include "http/json_text.h"
#include "services/point_in_time.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

// Other stores take a plain value or a form, and curl sends both without a type of their own.
Result<json::object> parse_put_body(const http::Request& request) {
    auto body = take_json_body(request);
    const std::size_t first = request.body.find_first_not_of(" \t\r\n");
    const bool is_meant_as_json = first != Bytes::npos && request.body[first] == '{';
    if (body.status().code() != Code::kInvalidArgument || is_meant_as_json) {
        return body;
    }
    return body.status().with_context(
        R"(send {"value":"..."}, or the value alone with Content-Type: application/octet-stream)");
}

Result<KeyWrite> read_put(const http::Request& request) {
    KeyWrite write;
    KVSTORE_TRY(write.key, key_of(request, kKeysPrefix));
    KVSTORE_TRY(write.wants_previous, bool_parameter(request, "prev"));
    KVSTORE_TRY(const OwnedCondition header, header_condition(request));
    if (has_raw_body(request)) {
        write.value = request.body;
        KVSTORE_TRY(write.lifetime, lifetime_of(request, {}));
        write.condition = header;
        return write;
    }
    KVSTORE_TRY(json::object body, parse_put_body(request));
    stringify_object_value(body, request.body);
    KVSTORE_TRY(auto value, http::bytes_member(body, "value"));
    if (!value) {
        return invalid("the body needs 'value' or 'value_base64'");
    }
    write.value = *std::move(value);
    KVSTORE_TRY(write.lifetime, lifetime_of(request, body));
    KVSTORE_TRY(const OwnedCondition expected, expected_condition(body));
    KVSTORE_TRY(write.condition, one_condition(header, expected));
    return write;
}

Result<KeyWrite> read_delete(const http::Request& request) {
    KeyWrite write;
    KVSTORE_TRY(write.key, key_of(request, kKeysPrefix));
    KVSTORE_TRY(write.wants_previous, bool_parameter(request, "prev"));
    KVSTORE_TRY(write.condition, header_condition(request));
    KVSTORE_TRY(const json::object body, take_optional_body(request));
    KVSTORE_TRY(const OwnedCondition expected, expected_condition(body));
    KVSTORE_TRY(write.condition, one_condition(write.condition, expected));
    return write;
}

struct Increment : KeyWrite {
    std::int64_t by = 1;
};

// `by`, of the body or the query; 1 without.
Result<std::int64_t> step_of(const http::Request& request, const json::object& body) {
    KVSTORE_TRY(const auto member, http::integer_member(body, "by"));
    const auto text = request.parameter("by");
    const auto parameter = text ? parse_int64(*text) : std::nullopt;
    if (text && (!parameter || (member && *member != *parameter))) {
        return invalid("?by= must be a 64-bit integer, and the same as in the body");
    }
    return member ? *member : parameter.value_or(1);
}

Result<Increment> read_increment(const http::Request& request) {
    Increment increment;
    KVSTORE_TRY(increment.key, rest_of_path(request, kKeysPrefix, kIncrementSuffix));
    KVSTORE_TRY(increment.condition, header_condition(request));
    KVSTORE_TRY(const json::object body, take_optional_body(request));
    KVSTORE_TRY(const OwnedCondition expected, expected_condition(body));
    KVSTORE_TRY(increment.condition, one_condition(increment.condition, expected));
    KVSTORE_TRY(increment.lifetime, lifetime_of(request, body));
    KVSTORE_TRY(increment.by, step_of(request, body));
    return increment;
}

// `last` is the text of the body's last member.
http::Response write_response(const kv::Keyspace& keyspace,
                              kv::Consistency level,
                              const kv::CommandOutcome& outcome,
                              bool wants_previous,
                              std::string_view last) {
    const kv::OperationOutcome& operation = outcome.operations.front();
    json::object more;
    if (wants_previous) {
        if (operation.previous) {
            put_value(more, "old_", operation.previous->value, operation.previous->record.kind);
        } else {
            more["old_value"] = nullptr;
        }
    }
    put_level(more, keyspace, level);
    if (keyspace.has(kv::Capability::kQuorums)) {
        more["stand_in"] = outcome.is_stand_in;
    }
    http::Response response{.content_type = std::string(kJsonType)};
    {
        http::BufferedAppender to(response.body);
        to.append(R"({"revision":)");
        to.append_decimal(outcome.revision.value());
        to.append(R"(,"version":")");
        to.append_decimal(outcome.stamp.raw());
        to.append(R"(",)");
        http::append_members(to, more);
        to.append(last);
        to.append("}");
    }
    return response;
}

std::optional<Bytes> place_of(std::string_view cursor) {
    // Older programs give '+', which an unescaped URL turns into a blank.
    std::string text(cursor);
    std::ranges::replace(text, ' ', '+');
    return base64_decode(text);
}

// Within the range, whoever made the cursor.
void go_on_at(const Bytes& place, mvcc::ScanRequest& scan) {
    if (scan.reverse) {
        scan.to = scan.to.empty() ? place : std::min(scan.to, place);
    } else {
        scan.from = std::max(scan.from, place);
    }
}

Result<mvcc::ScanRequest> read_scan(const http::Request& request,
                                    const kv::Limits& limits,
                                    bool is_ordered) {
    mvcc::ScanRequest scan;
    if (const auto prefix = request.parameter("prefix")) {
        scan.from = *prefix;
        scan.to = prefix_end(*prefix);
    }
    if (const auto from = request.parameter("from"); from && *from > scan.from) {
        scan.from = *from;
    }
    // An empty bound is none.
    const auto to = request.parameter("to");
    if (to && !to->empty() && (scan.to.empty() || *to < scan.to)) {
        scan.to = *to;
    }
    KVSTORE_TRY(scan.reverse, bool_parameter(request, "reverse"));
    KVSTORE_TRY(scan.keys_only, bool_parameter(request, "keys_only"));
    KVSTORE_TRY(scan.count_only, bool_parameter(request, "count_only"));
    KVSTORE_TRY(const auto limit, number_parameter(request, "limit", 1, limits.scan_rows_max));
    scan.limit =
        static_cast<std::size_t>(limit.value_or(std::min<std::size_t>(1000, limits.scan_rows_max)));
    KVSTORE_TRY(const auto revision, number_parameter(request, "revision", 1, ~0ULL));
    scan.as_of = Revision(revision.value_or(0));
    if (const auto cursor = request.parameter("cursor");
        cursor && !cursor->empty() && !request.parameter("at")) {
        const auto place = place_of(*cursor);
        const auto token = place && !is_ordered ? parse_uint64(*place) : std::nullopt;
        if (!place || (!is_ordered && !token)) {
            return invalid("?cursor= must be the 'cursor' of an earlier page");
        }
        if (token) {
            scan.cursor = *token;
        } else {
            go_on_at(*place, scan);
        }
    }
    return scan;
}

http::Response page_response(const mvcc::ScanPage& page,
                             const mvcc::ScanRequest& scan,
                             std::uint64_t now_ms,
                             const json::object& more) {
    const ValueMember member = scan.keys_only ? ValueMember::kOmit : ValueMember::kInclude;
    return {.content_type = std::string(kJsonType), .body = page_text(page, now_ms, member, more)};
}

async::Task<Result<http::Response>> list_past_keys(services::PointInTime past,
                                                   const http::Request* request,
                                                   mvcc::ScanRequest scan,
                                                   std::uint64_t now_ms) {
    KVSTORE_CO_TRY(const std::uint64_t time_ms, asked_time(*request, now_ms));
    services::PastCursor cursor;
    if (const auto given = request->parameter("cursor"); given && !given->empty()) {
        KVSTORE_CO_TRY(cursor, services::PastCursor::parse(*given));
        go_on_at(cursor.next, scan);
    } else {
        KVSTORE_CO_TRY(cursor.moment, co_await past.find_read_point(scan.from, scan.to, time_ms));
    }
    KVSTORE_CO_TRY(const mvcc::ScanPage page, co_await past.scan(&cursor.moment, scan));
    json::object more;
    more["at_ms"] = cursor.moment.time_ms;
    if (page.has_more) {
        cursor.next = page.next;
        more["cursor"] = cursor.text();
    }
    co_return page_response(page, scan, cursor.moment.time_ms, more);
}

// Needs `list`, as any count does, and `write`, so that it predicts a refusal of the delete.
async::Task<Result<std::uint64_t>> count_for_dry_run(access::Access* access,
                                                     kv::CallContext context,
                                                     kv::KeyspaceHandle keyspace,
                                                     Bytes prefix) {
    const security::KeyRange range{.from = prefix, .to = prefix_end(prefix)};
    for (const security::Verb verb : {security::Verb::kWrite, security::Verb::kList}) {
        KVSTORE_CO_TRY_OK(
            access->authorizer().check_range(context, keyspace->info().name, verb, range));
    }
    const mvcc::ScanRequest all{.from = range.from, .to = range.to, .count_only = true};
    KVSTORE_CO_TRY(const mvcc::ScanPage page,
                   co_await access->scan(std::move(context), std::move(keyspace), all));
    co_return page.count;
}

Reply put_key(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto write, read_put(request));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    const mvcc::Command command{.operations = {write.operation(mvcc::OperationKind::kPut)}};
    context.conditions_of = write.condition.shard;
    const kv::Consistency level = context.consistency;
    KVSTORE_CO_TRY(const auto outcome,
                   co_await backend->access.execute(std::move(context), keyspace, &command));
    const kv::OperationOutcome& done = outcome.operations.front();
    if (done.code == Code::kConflict) {
        co_return precondition_failed(done);
    }
    KVSTORE_CO_TRY_OK(operation_status(done));
    const std::string_view created = done.had_previous ? R"("created":false)" : R"("created":true)";
    http::Response response =
        write_response(*keyspace, level, outcome, write.wants_previous, created);
    response.status = done.had_previous ? 200 : 201;
    const Etag etag = backend->etag_of(*keyspace, outcome.shard, outcome.revision);
    if (keyspace->has(kv::Capability::kRevisions)) {
        response.headers.emplace_back("ETag", etag.text());
    }
    co_return response;
}

Reply delete_key(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto write, read_delete(request));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    const mvcc::Command command{.operations = {write.operation(mvcc::OperationKind::kDelete)}};
    context.conditions_of = write.condition.shard;
    const kv::Consistency level = context.consistency;
    KVSTORE_CO_TRY(const auto outcome,
                   co_await backend->access.execute(std::move(context), keyspace, &command));
    const kv::OperationOutcome& done = outcome.operations.front();
    if (done.code == Code::kConflict) {
        co_return precondition_failed(done);
    }
    KVSTORE_CO_TRY_OK(operation_status(done));
    const std::string deleted = R"("deleted":)" + std::to_string(done.number);
    co_return write_response(*keyspace, level, outcome, write.wants_previous, deleted);
}

Reply delete_prefix(const Backend* backend, http::Request request, kv::CallContext context) {
    const Bytes prefix(request.parameter("prefix").value_or(""));
    if (prefix.empty()) {
        co_return invalid(
            "?prefix= is required, and must not be empty; to delete every key, use the Redis "
            "command FLUSHDB, or drop the keyspace");
    }
    // check_names() passes a body that is JSON but no object.
    KVSTORE_CO_TRY_OK(take_optional_body(request).status());
    KVSTORE_CO_TRY(const bool is_dry_run, bool_parameter(request, "dry_run"));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    KVSTORE_CO_TRY_OK(backend->access.check_limits({.key = prefix}));
    kv::RangeDeletion deletion;
    if (is_dry_run) {
        context.request = {};
        KVSTORE_CO_TRY(
            deletion.count,
            co_await count_for_dry_run(&backend->access, std::move(context), keyspace, prefix));
    } else {
        KVSTORE_CO_TRY(deletion,
                       co_await backend->access.delete_range(std::move(context),
                                                             keyspace,
                                                             prefix,
                                                             prefix_end(prefix),
                                                             kv::DeleteMode::kInSteps));
    }
    json::object body{{"deleted", deletion.count}, {"dry_run", is_dry_run}};
    if (deletion.undo_to_ms != 0) {
        body["undo_to"] = format_time(deletion.undo_to_ms);
    }
    co_return json_response(200, body);
}

Reply increment_key(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto increment, read_increment(request));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    mvcc::Operation operation = increment.operation(mvcc::OperationKind::kIncrement);
    operation.delta = increment.by;
    if (!increment.lifetime.ttl_seconds) {
        operation.expiry_mode = mvcc::ExpiryMode::kKeep;
    }
    const mvcc::Command command{.operations = {operation}};
    context.conditions_of = increment.condition.shard;
    KVSTORE_CO_TRY(const auto outcome,
                   co_await backend->access.execute(std::move(context), keyspace, &command));
    const kv::OperationOutcome& done = outcome.operations.front();
    if (done.code == Code::kConflict) {
        co_return precondition_failed(done);
    }
    KVSTORE_CO_TRY_OK(operation_status(done));
    http::Response response =
        json_response(200,
                      json::object{{"value", done.number},
                                   {"revision", outcome.revision.value()},
                                   {"version", std::to_string(outcome.stamp.raw())},
                                   {"created", !done.had_previous}});
    const Etag etag = backend->etag_of(*keyspace, outcome.shard, outcome.revision);
    if (keyspace->has(kv::Capability::kRevisions)) {
        response.headers.emplace_back("ETag", etag.text());
    }
    co_return response;
}

Reply list_keys(const Backend* backend, http::Request request, kv::CallContext context) {
    // A bad parameter is reported before a missing keyspace.
    const auto found = backend->keyspace_of(request);
    const bool is_ordered = !found.ok() || (*found)->has(kv::Capability::kKeyOrder);
    KVSTORE_CO_TRY(const auto scan, read_scan(request, backend->access.limits(), is_ordered));
    KVSTORE_CO_TRY(const auto position, position_of(request));
    KVSTORE_CO_TRY_OK(found.status());
    if (request.parameter("at")) {
        const services::PointInTime past(backend->access, std::move(context), *found);
        co_return co_await list_past_keys(past, &request, scan, backend->access.now_ms());
    }
    context.at = position.has_value() ? &*position : nullptr;
    KVSTORE_CO_TRY(const auto page,
                   co_await backend->access.scan(std::move(context), *found, scan));
    json::object more;
    if (page.has_more) {
        // Without the signs that a URL gives another meaning, so that it can be pasted into one.
        more["cursor"] =
            base64url_encode(page.cursor != 0 ? std::to_string(page.cursor) : page.next);
    }
    co_return page_response(page, scan, backend->access.now_ms(), more);
}

}  // namespace

std::vector<Route> key_routes() {
    // clang-format off
    return {
        row("PUT /v1/keys/{name}", kKeys, put_key, kWarned,
            {kData, kValue, kConditional, kKeyInPath, "?prev ?keep_lifetime *"}),
        row("DELETE /v1/keys/{name}", kKeys, delete_key, kWarned,
            {kData, kConditional, kKeyInPath, "?prev"}),
        row("POST /v1/keys/{name}/increment", kKeys, increment_key, kWarned,
            {kData, "by ?by ttl_seconds ?ttl_seconds", kConditional, kKeyInPath}),
        row("GET /v1/keys", kKeys, list_keys, kWarned,
            {kData,
             "?revision ?position ?at ?prefix ?from ?to ?limit ?reverse ?keys_only ?count_only",
             "?cursor"}),
        row("DELETE /v1/keys", kKeys, delete_prefix, kRefused, {kData, "?prefix ?dry_run"}),
        // Here, so that `Allow` lists it before the other methods of its path.
        row("GET /v1/key", kKeys, describe_key, kRefused,
            {kData, ". ?key ?revision ?at ?value_bytes_max"}),
        row("PUT /v1/key", kKeys, put_key, kRefused,
            {kData, kValue, kConditional, "?key ?prev ?keep_lifetime *"}),
        row("DELETE /v1/key", kKeys, delete_key, kRefused, {kData, kConditional, "?key ?prev"}),
    };
    // clang-format on
}

}  // namespace kvstore::rest
