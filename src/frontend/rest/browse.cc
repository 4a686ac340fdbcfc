// GET /v1/key, /v1/browse and /v1/browse/summary: reads for tools that explore the data.
#include <optional>
#include <string>
#include <utility>

#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/etag.h"
#include "frontend/rest/internal/keys.h"
#include "frontend/rest/internal/route.h"
#include "services/browser.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

constexpr std::uint64_t kBrowsedItemsMax = 1'000;

json::object browsed_key_body(const services::BrowsedKey& key) {
    json::object body{{"type", mvcc::kind_name(key.record.kind)},
                      {"mod_revision", key.record.mod_revision.value()},
                      {"modified_ms", key.record.version.milliseconds()}};
    http::put_bytes(body, "key", key.key);
    if (key.size) {
        body["size"] = *key.size;
    }
    if (key.record.expires_at_ms != 0) {
        body["expires_at_ms"] = key.record.expires_at_ms;
    }
    return body;
}

json::array browsed_keys_body(const std::vector<services::BrowsedKey>& keys) {
    json::array body;
    for (const services::BrowsedKey& key : keys) {
        body.push_back(browsed_key_body(key));
    }
    return body;
}

http::Response browse_response(json::object body, const services::Browser& browser) {
    const std::optional<std::string> cursor = browser.cursor();
    body["has_more"] = cursor.has_value();
    if (cursor) {
        body["cursor"] = *cursor;
    }
    return json_response(200, body);
}

Bytes text_parameter(const http::Request& request, std::string_view name) {
    return Bytes(request.parameter(name).value_or(""));
}

}  // namespace

Reply describe_key(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const Bytes key, key_of(request, kKeysPrefix));
    KVSTORE_CO_TRY(const auto time_ms, asked_time(request, backend->access.now_ms()));
    KVSTORE_CO_TRY(const auto revision, number_parameter(request, "revision", 1, UINT64_MAX));
    KVSTORE_CO_TRY(const auto bytes_max,
                   number_parameter(request, "value_bytes_max", 0, UINT64_MAX));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    services::PointInTime past(backend->access, context, keyspace);
    auto reading = time_ms != 0 ? past.get(key, time_ms, access::CacheUse::kIgnore)
                                : backend->access.get(context,
                                                      keyspace,
                                                      key,
                                                      Revision(revision.value_or(0)),
                                                      access::CacheUse::kIgnore);
    KVSTORE_CO_TRY(const auto found, co_await std::move(reading));
    if (!found) {
        co_return key_not_found(key);
    }
    const mvcc::Record& record = found->record;
    json::object body = browsed_key_body(
        {.key = key, .record = record, .size = services::browsed_size(record.kind, found->value)});
    const ByteView value = found->value;
    put_record(
        body,
        mvcc::is_collection(record.kind) ? value : value.substr(0, bytes_max.value_or(SIZE_MAX)),
        record,
        time_ms != 0 ? time_ms : backend->access.now_ms());
    // In the body, since proxies change or drop the header.
    if (keyspace->has(kv::Capability::kRevisions)) {
        body["etag"] = backend->etag_of(*keyspace, found->shard, record.mod_revision).text();
    }
    co_return json_response(200, body);
}

namespace {

Reply browse(const Backend* backend, http::Request request, kv::CallContext context) {
    services::BrowseQuery query{.prefix = text_parameter(request, "prefix"),
                                .delimiter = text_parameter(request, "delimiter"),
                                .key_part = text_parameter(request, "key_contains"),
                                .value_part = text_parameter(request, "value_contains")};
    if (!query.delimiter.empty() && (!query.key_part.empty() || !query.value_part.empty())) {
        co_return invalid("a search has no folders; leave out ?delimiter=");
    }
    KVSTORE_CO_TRY(const auto limit, number_parameter(request, "limit", 1, kBrowsedItemsMax));
    query.limit = limit.value_or(query.limit);
    KVSTORE_CO_TRY(const auto time_ms, asked_time(request, backend->access.now_ms()));
    KVSTORE_CO_TRY(kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    services::Browser browser(backend->access, std::move(context), std::move(keyspace));
    KVSTORE_CO_TRY(
        const services::BrowsePage page,
        co_await browser.list(std::move(query), time_ms, text_parameter(request, "cursor")));
    json::array folders;
    for (const Bytes& folder : page.folders) {
        http::put_bytes(folders.emplace_back(json::object()).as_object(), "prefix", folder);
    }
    co_return browse_response({{"folders", std::move(folders)},
                               {"keys", browsed_keys_body(page.keys)},
                               {"examined", page.examined_count}},
                              browser);
}

Reply summarize(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    services::Browser browser(backend->access, std::move(context), std::move(keyspace));
    KVSTORE_CO_TRY(const services::PrefixSummary summary,
                   co_await browser.summarize(text_parameter(request, "prefix"),
                                              text_parameter(request, "cursor")));
    co_return browse_response({{"count", summary.key_count},
                               {"bytes", summary.bytes},
                               {"strings", browsed_keys_body(summary.largest_strings)},
                               {"collections", browsed_keys_body(summary.largest_collections)}},
                              browser);
}

}  // namespace

std::vector<Route> browse_routes() {
    // clang-format off
    return {
        row("GET /v1/browse", kKeys, browse, kRefused,
            {kData, ". ?prefix ?delimiter ?key_contains ?value_contains ?at ?limit ?cursor"}),
        row("GET /v1/browse/summary", kKeys, summarize, kRefused, {kData, "?prefix ?cursor"}),
    };
    // clang-format on
}

}  // namespace kvstore::rest
