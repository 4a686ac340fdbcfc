// /v1/leases: grant, list, describe, keep alive and revoke.
#include "access/leases.h"

#include <utility>
#include <vector>

#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/keys.h"
#include "frontend/rest/internal/route.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

Result<std::uint64_t> read_grant(const http::Request& request) {
    KVSTORE_TRY(const json::object body, take_optional_body(request));
    KVSTORE_TRY(const auto seconds,
                http::number_member(body, "ttl_seconds", 1, kv::kLeaseMsMax / 1000));
    KVSTORE_TRY(const auto ms,
                http::number_member(body, "ttl_ms", kv::kLeaseMsMin, kv::kLeaseMsMax));
    if (seconds.has_value() == ms.has_value()) {
        return invalid("the body needs one of 'ttl_seconds' and 'ttl_ms'");
    }
    return seconds ? *seconds * 1000 : *ms;
}

Result<kv::LeaseId> lease_of_path(const http::Request& request, std::string_view suffix = {}) {
    KVSTORE_TRY(const Bytes text, rest_of_path(request, kLeasesPrefix, suffix));
    return kv::parse_lease(text);
}

Result<kv::LeaseId> read_after(const http::Request& request) {
    const std::string_view text = request.parameter("after").value_or("");
    const auto after = text.empty() ? Result<kv::LeaseId>(0) : kv::parse_lease(text);
    if (!after.ok()) {
        return invalid("?after= must be the 'next' of an earlier page");
    }
    return *after;
}

json::object object_of_lease(const kv::LeaseInfo& facts) {
    return {{"lease", kv::lease_text(facts.lease)},
            {"ttl_ms", facts.ttl_ms},
            {"left_ms", facts.left_ms}};
}

Reply grant_lease(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto ttl_ms, read_grant(request));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    KVSTORE_CO_TRY(const auto lease,
                   co_await backend->access.leases().grant(std::move(context), keyspace, ttl_ms));
    co_return json_response(201,
                            json::object{{"lease", kv::lease_text(lease)}, {"ttl_ms", ttl_ms}});
}

Reply list_leases(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(kv::LeaseId after, read_after(request));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    json::object body;
    json::array& items = body["leases"].emplace_array();
    // The store's pages may be short, and only an empty one says that there are no more.
    for (;;) {
        KVSTORE_CO_TRY(const auto page,
                       co_await backend->access.leases().list(context, keyspace, after));
        if (page.empty()) {
            co_return json_response(200, body);
        }
        for (const kv::LeaseInfo& facts : page) {
            if (items.size() == kv::kLeasePageMax) {
                body["next"] = kv::lease_text(after);
                co_return json_response(200, body);
            }
            items.push_back(object_of_lease(facts));
            after = facts.lease;
        }
    }
}

Reply get_lease(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto wants_keys, bool_parameter(request, "keys"));
    KVSTORE_CO_TRY(const auto lease, lease_of_path(request));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    KVSTORE_CO_TRY(const auto facts,
                   co_await backend->access.leases().describe(context, keyspace, lease));
    json::object body = object_of_lease(facts);
    if (!wants_keys) {
        co_return json_response(200, body);
    }
    json::array& items = body["keys"].emplace_array();
    // As in list_leases(), only an empty page is the last.
    for (Bytes from(request.parameter("from").value_or(""));;) {
        KVSTORE_CO_TRY(const auto keys,
                       co_await backend->access.leases().list_keys(context, keyspace, lease, from));
        if (keys.empty()) {
            co_return json_response(200, body);
        }
        for (const Bytes& key : keys) {
            if (items.size() == kv::kLeasePageMax) {
                http::put_bytes(body, "next", key);
                co_return json_response(200, body);
            }
            http::put_bytes(items.emplace_back(json::object()).as_object(), "key", key);
        }
        from = keys.back() + '\0';
    }
}

Reply keep_lease(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto lease, lease_of_path(request, kKeepSuffix));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    std::vector<kv::LeaseId> leases{lease};
    KVSTORE_CO_TRY(
        const auto ttls_ms,
        co_await backend->access.leases().keep(std::move(context), keyspace, std::move(leases)));
    if (ttls_ms.front() == 0) {
        co_return mvcc::no_lease_status();
    }
    co_return json_response(
        200, json::object{{"lease", kv::lease_text(lease)}, {"ttl_ms", ttls_ms.front()}});
}

Reply revoke_lease(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto lease, lease_of_path(request));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    KVSTORE_CO_TRY_OK(
        co_await backend->access.leases().revoke(std::move(context), keyspace, lease));
    co_return http::Response{.status = 204};
}

}  // namespace

std::vector<Route> lease_routes() {
    return {
        row("POST /v1/leases", kKeys, grant_lease, kRefused, {kData, "ttl_seconds ttl_ms"}),
        row("GET /v1/leases", kKeys, list_leases, kRefused, {kData, "?after"}),
        as_other(row("POST /v1/leases/{name}/keep", kKeys, keep_lease, kRefused, {kData})),
        row("GET /v1/leases/{name}", kKeys, get_lease, kRefused, {kData, "?keys ?from"}),
        row("DELETE /v1/leases/{name}", kKeys, revoke_lease, kRefused, {kData}),
    };
}

}  // namespace kvstore::rest
