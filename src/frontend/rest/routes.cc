// The table of HTTP routes. A row lists its names like this:
//
//     Name:    a header             name      a member of the body
//     ?name    a query parameter    []name    a member of the objects in the body's list
//     *        a raw body           ~name     a label (see RouteNames); ~?name in the query
//     +        the body may be as large as a batch
//     !        the route parses its body, and checks the names in it
//     .        other routes treat this route's names as unknown
//
// The rows of admin operations are derived from their fields.
//
// To add a name: list it here, read it in the route, and describe it in api/openapi.yaml. A new
// name is refused on all other routes, so avoid words that programs use for their own data.
#include <algorithm>
#include <initializer_list>
#include <set>

#include "frontend/rest/internal/route.h"

namespace kvstore::rest {
namespace {

using Route = RestService::Route;

constexpr std::string_view kCall = "Kvstore-Session: Kvstore-Timeout:";
// A retry of a read, or of a lease's renewal or revocation, is safe without a request ID.
constexpr std::string_view kData =
    "Kvstore-Session: Kvstore-Timeout: Idempotency-Key: ?keyspace ?consistency ?max_staleness";
constexpr std::string_view kConditional = "If-Match: If-None-Match: expected expected_base64";
constexpr std::string_view kValue = "value value_base64 ttl_seconds lease ?ttl_seconds ?lease";
// Programs read a key at the URL to which they wrote it.
constexpr std::string_view kUrlOfPut = "~?ttl_seconds ~?lease ~?prev";
constexpr std::string_view kKeyInPath = "~key ~key_base64 ~?key";
// Programs send records that they have read, or share one struct among their requests.
constexpr std::string_view kUnusedValue = "~value ~value_base64";
constexpr std::string_view kLegacyWrite = "?key key key_base64 expected expected_base64";
constexpr std::string_view kKeyList = "+ keys []key []key_base64";
// The members of an item depend on the type, so the route checks them.
constexpr std::string_view kElementWrite =
    "+ Kvstore-Session: ?keyspace ?consistency ?max_staleness type items";
// Members of the conditions, operations, roles and grants, which their routes check.
constexpr std::string_view kNestedMembers =
    "present mod_revision version_count op type previous role verbs";

void add_names(std::string_view text, RouteNames& to) {
    while (!text.empty()) {
        const std::string_view word = text.substr(0, text.find(' '));
        text.remove_prefix(std::min(word.size() + 1, text.size()));
        if (word == "+") {
            to.is_batch = true;
        } else if (word == ".") {
            to.has_own_names = true;
        } else if (word == "!") {
            to.checks_own_body = true;
        } else if (word == "*") {
            to.accepts_raw_body = true;
        } else if (word.ends_with(':')) {
            to.headers.push_back(word.substr(0, word.size() - 1));
        } else if (word.starts_with('?')) {
            to.parameters.push_back(word.substr(1));
        } else if (word.starts_with("[]")) {
            to.item_members.push_back(word.substr(2));
        } else if (word.starts_with("~?")) {
            to.parameter_labels.push_back(word.substr(2));
        } else if (word.starts_with('~')) {
            to.member_labels.push_back(word.substr(1));
        } else {
            to.members.push_back(word);
        }
    }
}

// `route` is "METHOD /path", with at most two {NAME}.
Route row(std::string_view route,
          Need need,
          RestService::Handler handler,
          UnknownNames unknown,
          std::initializer_list<std::string_view> groups = {}) {
    const std::string_view path = route.substr(route.find(' ') + 1);
    const std::size_t open = path.find('{');
    Route made{
        .need = need,
        .method = admin::method_of(route),
        .path = path.substr(0, open),
        .is_prefix = open != std::string_view::npos,
        .handler = handler,
        .names = {.route = std::string(route.substr(0, route.find('{'))), .unknown = unknown}};
    if (made.is_prefix) {
        const std::string_view rest = path.substr(path.find('}') + 1);
        made.suffix = path.substr(path.rfind('}') + 1);
        made.infix = rest == made.suffix ? "" : rest.substr(0, rest.find('{'));
        made.names.route.append(made.infix.empty() ? "" : "{table}").append(made.infix);
        made.names.route.append("{name}").append(made.suffix);
    }
    for (const std::string_view group : groups) {
        add_names(group, made.names);
    }
    add_names("?strict", made.names);
    return made;
}

// The views in a row need text that stays.
std::string_view base64_name(std::string_view name) {
    static std::set<std::string> names;
    return *names.insert(std::string(name) + "_base64").first;
}

Route row_of(const admin::Operation& operation) {
    using enum admin::Field::Type;
    using enum UnknownNames;
    using Context = admin::HttpOptions::Context;
    const admin::HttpOptions& options = operation.http;
    Route route = row(operation.route,
                      Need::kOperation,
                      /*handler=*/nullptr,
                      options.ignores_unknown ? kWarned : kRefused);
    route.operation = &operation;
    RouteNames& names = route.names;
    names.has_own_names = options.has_own_names;
    if (options.context != Context::kNone) {
        add_names(options.context == Context::kTimeout ? kCall : kData, names);
    }
    for (const admin::Field& field : operation.fields) {
        if (field.place == admin::Field::Place::kBody) {
            names.members.push_back(field.name);
        } else if (field.place == admin::Field::Place::kQuery &&
                   std::ranges::count(names.parameters, field.name) == 0) {
            names.parameters.push_back(field.name);
        }
        if (field.type == kBytes) {
            names.members.push_back(base64_name(field.name));
        } else if (field.type == kKeys) {
            add_names("[]key []key_base64", names);
        }
    }
    if (!options.ignored_parameter.empty()) {
        names.parameter_labels.push_back(options.ignored_parameter);
    }
    return route;
}

std::vector<Route> with_operations(std::vector<Route> rows) {
    for (const admin::Operation& operation : admin::operations()) {
        rows.push_back(row_of(operation));
    }
    return rows;
}

}  // namespace

// NOLINTNEXTLINE(readability-function-size): one table
const std::vector<Route>& RestService::routes() {
    using enum Need;
    using enum UnknownNames;
    using S = RestService;
    // clang-format off
    static const std::vector<Route> kRows = with_operations({
        row("GET /v1/keys/{name}", kKeys, &S::get_key, kWarned,
            {kData, kUrlOfPut, kKeyInPath, "?revision ?position ?at"}),
        row("PUT /v1/keys/{name}", kKeys, &S::put_key, kWarned,
            {kData, kValue, kConditional, kKeyInPath, "?prev ?keep_lifetime *"}),
        row("DELETE /v1/keys/{name}", kKeys, &S::delete_key, kWarned,
            {kData, kConditional, kKeyInPath, "?prev"}),
        row("POST /v1/keys/{name}/increment", kKeys, &S::increment_key, kWarned,
            {kData, "by ?by ttl_seconds ?ttl_seconds", kConditional, kKeyInPath}),
        row("GET /v1/keys", kKeys, &S::list_keys, kWarned,
            {kData,
             "?revision ?position ?at ?prefix ?from ?to ?limit ?reverse ?keys_only ?count_only",
             "?cursor"}),
        row("DELETE /v1/keys", kKeys, &S::delete_prefix, kRefused, {kData, "?prefix ?dry_run"}),
        row("GET /v1/key", kKeys, &S::describe_key, kRefused,
            {kData, ". ?key ?revision ?at ?value_bytes_max"}),
        row("PUT /v1/key", kKeys, &S::put_key, kRefused,
            {kData, kValue, kConditional, "?key ?prev ?keep_lifetime *"}),
        row("DELETE /v1/key", kKeys, &S::delete_key, kRefused, {kData, kConditional, "?key ?prev"}),
        row("GET /v1/key/elements", kKeys, &S::get_elements, kRefused,
            {kData, "?key ?cursor ?limit"}),
        row("PUT /v1/key/elements", kKeys, &S::put_elements, kRefused,
            {kElementWrite, "If-None-Match: ?key ttl_seconds"}),
        row("GET /v1/browse", kKeys, &S::browse, kRefused,
            {kData, ". ?prefix ?delimiter ?key_contains ?value_contains ?at ?limit ?cursor"}),
        row("GET /v1/browse/summary", kKeys, &S::summarize, kRefused, {kData, "?prefix ?cursor"}),
        row("POST /v1/query", kKeys, &S::run_query, kRefused, {kData, ". !"}),
        row("POST /v1/command", kLogin, &S::run_command, kRefused,
            {"Idempotency-Key:", ". arguments database"}),
        row("GET /v1/elements/{name}", kKeys, &S::get_elements, kRefused,
            {kData, "?cursor ?limit"}),
        row("PUT /v1/elements/{name}", kKeys, &S::put_elements, kRefused,
            {kElementWrite, "If-None-Match: ttl_seconds"}),
        row("POST /v1/elements/{name}", kKeys, &S::add_elements, kRefused,
            {kElementWrite, "offset"}),
        row("POST /v1/batch/put", kKeys, &S::batch_put, kWarned,
            {kData,
             "+ ?lease items []key []key_base64 []value []value_base64 []ttl_seconds []lease",
             "[]expected []expected_base64"}),
        row("POST /v1/batch/get", kKeys, &S::batch_get, kWarned, {kData, kKeyList, kUnusedValue}),
        row("POST /v1/batch/delete", kKeys, &S::batch_delete, kWarned,
            {kData, kKeyList, kUnusedValue}),
        row("POST /v1/transaction", kKeys, &S::transact, kRefused,
            {kData, "+ conditions operations otherwise all_or_nothing"}),
        row("POST /v1/snapshot", kKeys, &S::take_snapshot, kRefused, {kData, "?prefix"}),
        row("POST /v1/undo", kKeys, &S::undo, kRefused,
            {kData, "prefix prefix_base64 all to until dry_run cursor"}),
        row("GET /v1/watch/{name}", kKeys, &S::watch_keys, kRefused,
            {kData, "Last-Event-ID: ?exact ?position ?after_revision ?join"}),
        row("GET /v1/feeds/{name}/events", kLogin, &S::read_feed, kRefused,
            {". Last-Event-ID: ?position ?epoch ?expand_clear"}),
        row("POST /v1/merge", kLogin, &S::merge, kRefused, {"*"}),
        row("POST /v1/leases", kKeys, &S::grant_lease, kRefused, {kData, "ttl_seconds ttl_ms"}),
        row("GET /v1/leases", kKeys, &S::list_leases, kRefused, {kData, "?after"}),
        row("POST /v1/leases/{name}/keep", kKeys, &S::keep_lease, kRefused, {kData}),
        row("GET /v1/leases/{name}", kKeys, &S::get_lease, kRefused, {kData, "?keys ?from"}),
        row("DELETE /v1/leases/{name}", kKeys, &S::revoke_lease, kRefused, {kData}),
        row("GET /metrics", kObserve, &S::show_metrics, kWarned),
        row("GET /readyz", kNothing, &S::show_readiness, kUnchecked, {"?verbose"}),
        row("GET /", kNothing, &S::show_readiness, kUnchecked, {"?verbose"}),
        row("GET /livez", kNothing, &S::show_life, kUnchecked),
        row("GET /healthz", kNothing, &S::show_life, kUnchecked),
        row("GET /startupz", kNothing, &S::show_life, kUnchecked),
        row("GET /openapi.yaml", kObserve, &S::show_openapi, kWarned),
        row("POST /Set", kKeys, &S::legacy_set, kWarned, {kData, kLegacyWrite, kValue}),
        row("GET /Get", kKeys, &S::legacy_get, kWarned, {kData, "?key ?revision ~key"}),
        row("DELETE /Delete", kKeys, &S::legacy_delete, kWarned,
            {kData, kLegacyWrite, kUnusedValue}),
        row("GET /kvstore", kKeys, &S::legacy_get, kWarned,
            {kData, kUrlOfPut, "?key ?revision ~key"}),
        row("POST /kvstore", kKeys, &S::legacy_set, kWarned, {kData, kLegacyWrite, kValue}),
        row("PUT /kvstore", kKeys, &S::legacy_set, kWarned, {kData, kLegacyWrite, kValue}),
        row("DELETE /kvstore", kKeys, &S::legacy_delete, kWarned,
            {kData, kLegacyWrite, kUnusedValue}),
        row("GET /v1/security/whoami", kLogin, &S::show_caller, kWarned),
        row("POST /v1/security/login", kLogin, &S::log_in, kRefused),
    });
    // clang-format on
    return kRows;
}

const NameList& all_known_names() {
    static const NameList kNames = [] {
        RouteNames nested{.route = ""};
        add_names(kNestedMembers, nested);
        NameList all = nested.members;
        for (const Route& route : RestService::routes()) {
            const RouteNames& names = route.names;
            if (names.has_own_names) {
                continue;
            }
            for (const NameList* list : {&names.parameters, &names.members, &names.item_members}) {
                all.insert(all.end(), list->begin(), list->end());
            }
        }
        // Released routes gained this name later. Programs may send it to others, which only warn.
        std::erase(all, "database");
        std::ranges::sort(all);
        all.erase(std::unique(all.begin(), all.end()), all.end());
        return all;
    }();
    return kNames;
}

}  // namespace kvstore::rest
