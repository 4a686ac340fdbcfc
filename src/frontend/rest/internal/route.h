// The table of HTTP routes. Each file of handlers has their rows. A row lists its names like this:
//
//     Name:    a header             name      a member of the body
//     ?name    a query parameter    []name    a member of the objects in the body's list
//     *        a raw body           ~name     a label (see RouteNames); ~?name in the query
//     +        the body may be as large as a batch
//     !        the route parses its body, and checks the names in it
//     .        other routes treat this route's names as unknown
//
// To add a name: list it in the row, read it in the handler, and describe it in api/openapi.yaml.
// A new name is refused on all other routes, so avoid words that programs use for their own data.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string_view>
#include <vector>

#include "admin/operation.h"
#include "frontend/rest/backend.h"
#include "frontend/rest/internal/names.h"
#include "kv/types/request_meter.h"

namespace kvstore::rest {

// What a request needs before its handler runs. access::Access authorizes what that then does.
enum class Need : std::uint8_t { kNothing, kKeys, kLogin, kObserve, kOperation };
using enum Need;
using enum UnknownNames;

// Routes for data get the request's level and session; others only its caller.
using Handler = Reply (*)(const Backend*, http::Request, kv::CallContext);

// A path, exact or with a name in it, and what it answers to one method.
struct Route {
    Need need;
    http::Method method;
    std::string_view path;
    bool is_prefix;   // `path` ends in '/', and what follows is a name
    Handler handler;  // null for an admin operation
    RouteNames names;
    std::string_view suffix = {};  // after the name
    std::string_view infix = {};   // between two names
    const admin::Operation* operation = nullptr;
    bool is_write = false;
    kv::RequestKind kind = kv::RequestKind::kOther;  // in the metrics

    [[nodiscard]] bool has_session() const {
        return need == Need::kKeys ||
               (operation != nullptr &&
                operation->http.context == admin::HttpOptions::Context::kData);
    }

    [[nodiscard]] bool matches(std::string_view requested) const {
        if (!is_prefix) {
            return requested == path;
        }
        return requested.size() >= path.size() + suffix.size() && requested.starts_with(path) &&
               requested.ends_with(suffix) &&
               (infix.empty() || requested.find(infix, path.size()) != std::string_view::npos);
    }
};

// Names that several files use in their rows.
// A retry of a read, or of a lease's renewal or revocation, is safe without a request ID.
inline constexpr std::string_view kData =
    "Kvstore-Session: Kvstore-Timeout: Idempotency-Key: ?keyspace ?consistency ?max_staleness";
inline constexpr std::string_view kConditional =
    "If-Match: If-None-Match: expected expected_base64";
inline constexpr std::string_view kValue =
    "value value_base64 ttl_seconds lease ?ttl_seconds ?lease";
// Programs read a key at the URL to which they wrote it.
inline constexpr std::string_view kUrlOfPut = "~?ttl_seconds ~?lease ~?prev";
inline constexpr std::string_view kKeyInPath = "~key ~key_base64 ~?key";
// Programs send records that they have read, or share one struct among their requests.
inline constexpr std::string_view kUnusedValue = "~value ~value_base64";

// `route` is "METHOD /path", with at most two {NAME}. Every method but GET counts as a write.
Route row(std::string_view route,
          Need need,
          Handler handler,
          UnknownNames unknown,
          std::initializer_list<std::string_view> groups = {});

// For a POST that only reads.
inline Route as_read(Route route) {
    route.is_write = false;
    route.kind = kv::RequestKind::kRead;
    return route;
}

// For a route on keys that the metrics count neither as a read nor as a write.
inline Route as_other(Route route) {
    route.kind = kv::RequestKind::kOther;
    return route;
}

std::vector<Route> get_routes();
std::vector<Route> key_routes();
std::vector<Route> browse_routes();
std::vector<Route> element_routes();
std::vector<Route> query_routes();
std::vector<Route> command_routes();
std::vector<Route> batch_routes();
std::vector<Route> transaction_routes();
std::vector<Route> undo_routes();
std::vector<Route> watch_routes();
std::vector<Route> feed_routes();
std::vector<Route> lease_routes();
std::vector<Route> node_routes();
std::vector<Route> legacy_routes();
std::vector<Route> caller_routes();

// All of these, and the admin operations. `Allow` lists the methods of a path in this order.
const std::vector<Route>& routes();

// Handlers that other files than their own refer to.
Reply get_key(const Backend* backend, http::Request request, kv::CallContext context);
Reply describe_key(const Backend* backend, http::Request request, kv::CallContext context);
Reply run_operation(const Backend* backend,
                    const Route* route,
                    http::Request request,
                    kv::CallContext context);
// The response of the liveness probe.
http::Response life();

}  // namespace kvstore::rest
