// The table of admin operations over HTTP.
#include <utility>

#include "admin/dispatch.h"
#include "base/parse.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/route.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;
using admin::Field;

// Text that is no valid value stays a string, which the dispatcher refuses.
json::value url_value(const Field& field, std::string_view text) {
    if (const auto number = parse_uint64(text); number && field.type == Field::Type::kNumber) {
        return *number;
    }
    const bool is_true = text == "true" || text == "1" || text.empty();
    if (field.type == Field::Type::kBool && (is_true || text == "false" || text == "0")) {
        return is_true;
    }
    return json::string(text);
}

// The body, with the path and query fields. `names` is the percent-encoded part of the path that has
// those, with `infix` between two.
Result<json::object> fields_of(const admin::Operation& operation,
                               const http::Request& request,
                               std::string_view names,
                               std::string_view infix) {
    json::object fields;
    if (operation.needs_body() || (operation.has_body_fields() && !request.body.empty())) {
        KVSTORE_TRY(fields, take_json_body(request));
    }
    for (const Field& field : operation.fields) {
        if (field.place == Field::Place::kPath) {
            const std::string_view in_path =
                infix.empty() ? names : names.substr(0, names.find(infix));
            names.remove_prefix(in_path.size() + std::exchange(infix, {}).size());
            const auto text = http::percent_decode(in_path);
            if (!text && !operation.http.accepts_bad_escape) {
                return Status(Code::kInvalidArgument, "the path has a malformed percent escape");
            }
            fields[field.name] = url_value(field, text ? std::string_view(*text) : in_path);
        } else if (field.place == Field::Place::kQuery) {
            fields.erase(field.name);
            if (const auto text = request.parameter(field.name)) {
                fields[field.name] = url_value(field, *text);
            }
        }
    }
    return fields;
}

http::Response response_of(const admin::Operation& operation, const json::object& result) {
    constexpr unsigned kAccepted = 202;
    constexpr unsigned kNoContent = 204;
    const json::value* const done = result.if_contains("done");
    const bool continues =
        operation.method() != http::Method::kGet && done != nullptr && *done == json::value(false);
    http::Response response;
    response.status = continues ? kAccepted : operation.http.status;
    if (response.status != kNoContent) {
        response.content_type = kJsonType;
        response.body = admin::result_text(result);
    }
    return response;
}

}  // namespace

Reply run_operation(const Backend* backend,
                    const Route* route,
                    http::Request request,
                    kv::CallContext context) {
    const admin::Operation& operation = *route->operation;
    if (operation.http.context == admin::HttpOptions::Context::kTimeout) {
        KVSTORE_CO_TRY(context, backend->context_of(request, std::move(context.caller)));
    }
    std::string_view in_path = request.path;
    in_path.remove_prefix(route->path.size());
    in_path.remove_suffix(route->suffix.size());
    Result<json::object> result = fields_of(operation, request, in_path, route->infix);
    if (result.ok()) {
        result = co_await admin::run(
            &backend->admin, &operation, std::move(context), *std::move(result));
    }
    http::Response response =
        result.ok() ? response_of(operation, *result) : problem(result.status());
    // Some results hold a password or a key.
    response.headers.emplace_back("Cache-Control", "no-store");
    co_return response;
}

}  // namespace kvstore::rest
