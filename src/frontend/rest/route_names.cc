// A row lists its names like this:
//
//     Name:    a header             name      a member of the body
//     ?name    a query parameter    []name    a member of the objects in the body's list
//     *        a raw body           ~name     a label (see RouteNames); ~?name in the query
//
// To add a name: list it here, read it in the route, and describe it in api/openapi.yaml. A new
// name is refused on all other routes, so avoid words that programs use for their own data.
#include "frontend/rest/internal/route_names.h"

#include <algorithm>
#include <initializer_list>

#include "base/assert.h"

namespace kvstore::rest {
namespace {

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
constexpr std::string_view kKeyList = "keys []key []key_base64";
constexpr std::string_view kRepository = "from key recovery_key";
constexpr std::string_view kLoad = "name keyspace as prefix prefix_base64 replace keep_time_left";
// Members of the conditions, operations, roles and grants, which their routes check.
constexpr std::string_view kNestedMembers =
    "present mod_revision version_count op type previous role verbs";

void add_names(std::string_view text, RouteNames& to) {
    while (!text.empty()) {
        const std::string_view word = text.substr(0, text.find(' '));
        text.remove_prefix(std::min(word.size() + 1, text.size()));
        if (word == "*") {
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

RouteNames row(std::string_view route,
               UnknownNames unknown,
               std::initializer_list<std::string_view> groups = {}) {
    RouteNames names{.route = route, .unknown = unknown};
    for (const std::string_view group : groups) {
        add_names(group, names);
    }
    add_names("?strict", names);
    return names;
}

}  // namespace

// NOLINTNEXTLINE(readability-function-size): one table
const std::vector<RouteNames>& all_route_names() {
    using enum UnknownNames;
    static const std::vector<RouteNames> kRows{
        row("GET /v1/keys/{name}",
            kWarned,
            {kData, kUrlOfPut, kKeyInPath, "?revision ?position ?at"}),
        row("PUT /v1/keys/{name}", kWarned, {kData, kValue, kConditional, kKeyInPath, "?prev *"}),
        row("DELETE /v1/keys/{name}", kWarned, {kData, kConditional, kKeyInPath, "?prev"}),
        row("POST /v1/keys/{name}/increment",
            kWarned,
            {kData, "by ?by ttl_seconds ?ttl_seconds", kConditional, kKeyInPath}),
        row("GET /v1/keys",
            kWarned,
            {kData,
             "?revision ?position ?at ?prefix ?from ?to ?limit ?reverse ?keys_only ?count_only",
             "?cursor"}),
        row("POST /v1/batch/put",
            kWarned,
            {kData,
             "?lease items []key []key_base64 []value []value_base64 []ttl_seconds []lease",
             "[]expected []expected_base64"}),
        row("POST /v1/batch/get", kWarned, {kData, kKeyList, kUnusedValue}),
        row("POST /v1/batch/delete", kWarned, {kData, kKeyList, kUnusedValue}),
        row("POST /v1/transaction", kRefused, {kData, "conditions operations otherwise"}),
        row("POST /v1/snapshot", kRefused, {kData, "?prefix"}),
        row("POST /v1/undo", kRefused, {kData, "prefix prefix_base64 all to until dry_run cursor"}),
        row("GET /v1/watch/{name}",
            kRefused,
            {kData, "Last-Event-ID: ?exact ?position ?after_revision"}),
        row("POST /v1/leases", kRefused, {kData, "ttl_seconds ttl_ms"}),
        row("GET /v1/leases", kRefused, {kData, "?after"}),
        row("POST /v1/leases/{name}/keep", kRefused, {kData}),
        row("GET /v1/leases/{name}", kRefused, {kData, "?keys ?from"}),
        row("DELETE /v1/leases/{name}", kRefused, {kData}),
        row("GET /v1/keyspaces", kWarned),
        row("POST /v1/keyspaces",
            kWarned,
            {kCall,
             "name replication replication_factor engine history r w grace virtual_nodes slices",
             "split_at []key []key_base64"}),
        row("GET /v1/keyspaces/{name}", kWarned, {kCall}),
        row("PATCH /v1/keyspaces/{name}",
            kRefused,
            {kCall, "history replication_factor r w grace"}),
        row("DELETE /v1/keyspaces/{name}", kWarned, {kCall}),
        row("GET /v1/rings/{name}", kWarned, {kCall}),
        row("POST /v1/rings/{name}/repair", kRefused, {kCall, "?accept_loss"}),
        row("GET /v1/cluster/members", kWarned),
        row("POST /v1/cluster/members", kWarned, {"name learner ~?wait"}),
        row("GET /v1/cluster/members/{name}/stoppable", kWarned),
        row("POST /v1/cluster/members/{name}/drain", kWarned, {"?wait"}),
        row("POST /v1/cluster/members/{name}/undrain", kWarned, {"?wait"}),
        row("POST /v1/cluster/members/{name}/decommission", kWarned, {"?wait"}),
        row("POST /v1/cluster/members/{name}/recommission", kWarned, {"?wait"}),
        row("POST /v1/cluster/members/{name}/promote", kWarned, {"?wait"}),
        row("DELETE /v1/cluster/members/{name}", kWarned, {"?wait"}),
        row("GET /v1/cluster/upgrade", kWarned),
        row("POST /v1/cluster/upgrade", kWarned, {"?wait"}),
        row("GET /v1/cluster/shards", kWarned),
        row("POST /v1/cluster/shards/{name}/move", kWarned, {"?wait from to automatic"}),
        row("POST /v1/cluster/shards/{name}/leader", kWarned, {"?wait node automatic"}),
        row("GET /v1/status", kWarned),
        row("POST /v1/admin/save", kWarned),
        row("POST /v1/admin/compact", kWarned),
        row("GET /v1/admin/backup", kWarned),
        row("POST /v1/admin/backup/init", kRefused, {"url key recovery_key"}),
        row("POST /v1/admin/backup/rotate-key", kRefused, {"key recovery_key"}),
        row("POST /v1/admin/backup/start", kRefused, {"every keep"}),
        row("POST /v1/admin/backup/stop", kRefused),
        row("POST /v1/admin/backup/list", kRefused, {kRepository}),
        row("POST /v1/admin/backup/cancel", kRefused, {"id"}),
        row("POST /v1/admin/backup/create", kRefused, {"name incremental"}),
        row("POST /v1/admin/backup/delete", kRefused, {"name"}),
        row("POST /v1/admin/backup/verify", kRefused, {kRepository, "name at"}),
        row("POST /v1/admin/backup/restore",
            kRefused,
            {kRepository, kLoad, "to_time with_users users_only"}),
        row("POST /v1/admin/backup/rewrite", kRefused),
        row("POST /v1/admin/save-to-file", kRefused, {"name keyspace"}),
        row("POST /v1/admin/load-from-file", kRefused, {kLoad}),
        row("GET /v1/time", kWarned),
        row("POST /v1/erase", kRefused, {kData, "prefix prefix_base64"}),
        row("POST /v1/erase/files", kRefused, {"position"}),
        row("GET /v1/encryption", kWarned),
        row("POST /v1/encryption/rotate", kWarned),
        row("GET /v1/debug", kWarned),
        row("GET /metrics", kWarned),
        row("GET /readyz", kUnchecked, {"?verbose"}),
        row("GET /", kUnchecked, {"?verbose"}),
        row("GET /livez", kUnchecked),
        row("GET /healthz", kUnchecked),
        row("GET /startupz", kUnchecked),
        row("GET /openapi.yaml", kWarned),
        row("POST /Set", kWarned, {kData, kLegacyWrite, kValue}),
        row("GET /Get", kWarned, {kData, "?key ?revision ~key"}),
        row("DELETE /Delete", kWarned, {kData, kLegacyWrite, kUnusedValue}),
        row("GET /kvstore", kWarned, {kData, kUrlOfPut, "?key ?revision ~key"}),
        row("POST /kvstore", kWarned, {kData, kLegacyWrite, kValue}),
        row("PUT /kvstore", kWarned, {kData, kLegacyWrite, kValue}),
        row("DELETE /kvstore", kWarned, {kData, kLegacyWrite, kUnusedValue}),
        row("GET /v1/security", kWarned),
        row("GET /v1/security/whoami", kWarned),
        row("POST /v1/security/enable", kRefused),
        row("POST /v1/security/require", kRefused, {"try"}),
        row("POST /v1/security/confirm", kWarned),
        row("POST /v1/security/relax", kWarned),
        row("GET /v1/security/users", kWarned),
        row("POST /v1/security/users", kRefused, {"name password roles disabled"}),
        row("PATCH /v1/security/users/{name}", kRefused, {"disabled password grant revoke"}),
        row("DELETE /v1/security/users/{name}", kWarned),
        row("GET /v1/security/roles", kWarned),
        row("PUT /v1/security/roles/{name}", kRefused, {"grants"}),
        row("PATCH /v1/security/roles/{name}", kRefused, {"grant revoke"}),
        row("DELETE /v1/security/roles/{name}", kWarned),
        row("GET /v1/security/keys", kWarned),
        row("POST /v1/security/keys", kRefused, {"name roles expires"}),
        row("DELETE /v1/security/keys/{name}", kWarned),
        row("PUT /v1/security/revoked/{name}", kWarned),
        row("DELETE /v1/security/revoked/{name}", kWarned),
        row("GET /v1/certificates", kWarned),
        row("POST /v1/certificates/clients", kRefused, {"name public_key expires"}),
        row("POST /v1/certificates/invitations", kRefused, {"name public_key"}),
        row("POST /v1/certificates/rotate", kRefused, {"step"}),
        row("GET /v1/audit", kRefused, {"?user ?after"}),
        row("GET /v1/audit/verify", kWarned),
        row("PUT /v1/audit/keyspaces/{name}", kWarned, {"level"}),
    };
    return kRows;
}

const RouteNames& names_of_route(std::string_view route) {
    const auto found = std::ranges::find(all_route_names(), route, &RouteNames::route);
    KVSTORE_ASSERT(found != all_route_names().end());
    return *found;
}

const NameList& all_known_names() {
    static const NameList kNames = [] {
        NameList all = row("", UnknownNames::kRefused, {kNestedMembers}).members;
        for (const RouteNames& names : all_route_names()) {
            for (const NameList* list : {&names.parameters, &names.members, &names.item_members}) {
                all.insert(all.end(), list->begin(), list->end());
            }
        }
        std::ranges::sort(all);
        all.erase(std::unique(all.begin(), all.end()), all.end());
        return all;
    }();
    return kNames;
}

}  // namespace kvstore::rest
