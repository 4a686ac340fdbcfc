// The older paths, kept as documented aliases: /Set, /Get, /Delete and /kvstore.
#include <utility>

#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/keys.h"
#include "frontend/rest/internal/object_values.h"
#include "frontend/rest/internal/route.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

// The key stands in ?key=, or in the body. An empty parameter is the empty key only where the body
// names none.
Result<Bytes> read_key(const http::Request& request, const json::object& body) {
    const auto parameter = request.parameter("key");
    if (parameter && !parameter->empty()) {
        const auto in_body = http::bytes_member(body, "key");
        const Bytes other = in_body.ok() ? in_body->value_or(Bytes()) : Bytes();
        if (!other.empty() && other != *parameter) {
            return invalid("the query and the body name different keys; leave one out");
        }
        return Bytes(*parameter);
    }
    KVSTORE_TRY(auto key, http::bytes_member(body, "key"));
    if (key || parameter) {
        return std::move(key).value_or(Bytes());
    }
    return invalid("'key' is missing");
}

enum class Needs : std::uint8_t { kKey, kValue };

// They take the names of the newer paths too.
Result<KeyWrite> read_write(const http::Request& request, Needs needs) {
    json::object body;
    if (needs == Needs::kValue || !request.body.empty()) {
        KVSTORE_TRY(body, take_json_body(request));
    }
    KeyWrite write;
    KVSTORE_TRY(write.key, read_key(request, body));
    KVSTORE_TRY(write.condition, expected_condition(body));
    if (needs == Needs::kValue) {
        stringify_object_value(body, request.body);
        KVSTORE_TRY(auto value, http::bytes_member(body, "value"));
        if (!value) {
            return invalid("'value' is missing");
        }
        write.value = *std::move(value);
        KVSTORE_TRY(write.lifetime, lifetime_of(request, body));
    }
    return write;
}

Reply legacy_set(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto write, read_write(request, Needs::kValue));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    const mvcc::Command command{.operations = {write.operation(mvcc::OperationKind::kPut)}};
    KVSTORE_CO_TRY(const auto outcome,
                   co_await backend->access.execute(std::move(context), keyspace, &command));
    const kv::OperationOutcome& done = outcome.operations.front();
    if (done.code == Code::kConflict) {
        co_return precondition_failed(done);
    }
    KVSTORE_CO_TRY_OK(operation_status(done));
    co_return json_response(200, json::object{{"message", "success"}});
}

Reply legacy_get(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto key, read_key(request, {}));
    KVSTORE_CO_TRY(const auto revision, number_parameter(request, "revision", 1, ~0ULL));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    const Revision as_of(revision.value_or(0));
    KVSTORE_CO_TRY(const auto found,
                   co_await backend->access.get(std::move(context), keyspace, key, as_of));
    if (!found.has_value()) {
        co_return key_not_found(key);
    }
    KVSTORE_CO_TRY_OK(kv::check_is_string(found->record.kind));
    json::object body;
    http::put_bytes(body, "value", found->value);
    co_return json_response(200, body);
}

Reply legacy_delete(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto write, read_write(request, Needs::kKey));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    const mvcc::Command command{.operations = {write.operation(mvcc::OperationKind::kDelete)}};
    KVSTORE_CO_TRY(const auto outcome,
                   co_await backend->access.execute(std::move(context), keyspace, &command));
    const kv::OperationOutcome& done = outcome.operations.front();
    if (done.code == Code::kConflict && (done.previous || done.had_previous)) {
        co_return precondition_failed(done);
    }
    KVSTORE_CO_TRY_OK(operation_status(done));
    if (done.number == 0) {
        co_return key_not_found(write.key);
    }
    co_return json_response(200, json::object{{"message", "success"}});
}

}  // namespace

std::vector<Route> legacy_routes() {
    constexpr std::string_view kLegacyWrite = "?key key key_base64 expected expected_base64";
    return {
        row("POST /Set", kKeys, legacy_set, kWarned, {kData, kLegacyWrite, kValue}),
        row("GET /Get", kKeys, legacy_get, kWarned, {kData, "?key ?revision ~key"}),
        row("DELETE /Delete", kKeys, legacy_delete, kWarned, {kData, kLegacyWrite, kUnusedValue}),
        row("GET /kvstore", kKeys, legacy_get, kWarned, {kData, kUrlOfPut, "?key ?revision ~key"}),
        row("POST /kvstore", kKeys, legacy_set, kWarned, {kData, kLegacyWrite, kValue}),
        row("PUT /kvstore", kKeys, legacy_set, kWarned, {kData, kLegacyWrite, kValue}),
        row("DELETE /kvstore", kKeys, legacy_delete, kWarned, {kData, kLegacyWrite, kUnusedValue}),
    };
}

}  // namespace kvstore::rest
