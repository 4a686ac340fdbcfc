// GET, PUT and POST /v1/elements/{key}: the elements of a collection, for export and import.
#include <algorithm>
#include <array>
#include <limits>
#include <string>
#include <utility>

#include "feeds/read/element_json.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/keys.h"
#include "frontend/rest/internal/route.h"
#include "frontend/rest/internal/stream_items.h"
#include "http/spelling.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

constexpr std::string_view kElementsPrefix = "/v1/elements/";
constexpr std::uint64_t kPageElementsMax = 10'000;

// The members of an item for one type of collection.
struct ItemForm {
    mvcc::ValueKind kind;
    bool has_name;
    // Empty: it has no value. A score is a string, since JSON has no infinity and many parsers round.
    std::string_view value;
};

constexpr auto kItemForms = std::to_array<ItemForm>({
    {.kind = mvcc::ValueKind::kHash, .has_name = true, .value = "value"},
    {.kind = mvcc::ValueKind::kSet, .has_name = true, .value = ""},
    {.kind = mvcc::ValueKind::kList, .has_name = false, .value = "value"},
    {.kind = mvcc::ValueKind::kSortedSet, .has_name = true, .value = "score"},
    {.kind = mvcc::ValueKind::kStream, .has_name = false, .value = ""},  // see stream_items.h
});

// Null: there is none for this type.
const ItemForm* find_item_form(std::string_view type) {
    const auto* const found = std::ranges::find(
        kItemForms, type, [](const ItemForm& form) { return mvcc::kind_name(form.kind); });
    return found != kItemForms.end() ? found : nullptr;
}

Status check_item_members(const json::object& item, const ItemForm& form) {
    static constexpr auto kOfElements = std::to_array<std::string_view>(
        {"name", "name_base64", "value", "value_base64", "score", "ttl_seconds"});
    static constexpr auto kOfStreams = std::to_array<std::string_view>({"kind",
                                                                        "id",
                                                                        "fields",
                                                                        "last_id",
                                                                        "max_deleted_id",
                                                                        "entries_added",
                                                                        "group",
                                                                        "group_base64",
                                                                        "last_delivered_id",
                                                                        "entries_read",
                                                                        "consumer",
                                                                        "consumer_base64",
                                                                        "seen_at_ms",
                                                                        "active_at_ms",
                                                                        "delivered_at_ms",
                                                                        "delivery_count"});
    using http::Names;
    const Names known =
        form.kind == mvcc::ValueKind::kStream ? Names(kOfStreams) : Names(kOfElements);
    for (const auto& member : item) {
        if (const std::string_view name = member.key(); !http::is_among(name, known)) {
            return http::refuse_name(name, "is not known; " + http::list_known(known));
        }
    }
    return {};
}

Status add_item(const json::value& item, const ItemForm& form, kv::ElementWrite& write) {
    if (!item.is_object()) {
        return invalid("must be an object");
    }
    KVSTORE_TRY_OK(check_item_members(item.as_object(), form));
    if (form.kind == mvcc::ValueKind::kStream) {
        KVSTORE_TRY(collection::StreamItem parsed, read_stream_item(item.as_object()));
        write.stream_items.push_back(std::move(parsed));
        return {};
    }
    kv::OwnedElement element;
    for (const std::string_view member : {"name", "value", "score"}) {
        KVSTORE_TRY(auto bytes, http::bytes_member(item.as_object(), member));
        const bool is_name = member == "name";
        if (bytes.has_value() != (is_name ? form.has_name : member == form.value)) {
            return invalid("an item of a " + std::string(mvcc::kind_name(form.kind)) +
                           (bytes ? " has no '" : " needs '") + std::string(member) + "'");
        }
        if (bytes) {
            (is_name ? element.name : element.value) = *std::move(bytes);
        }
    }
    KVSTORE_TRY(const auto seconds,
                http::number_member(item.as_object(), "ttl_seconds", 1, kTtlSecondsMax));
    if (seconds && form.kind != mvcc::ValueKind::kHash) {
        return invalid("only an item of a hash can have 'ttl_seconds'; remove it");
    }
    element.ttl_ms = seconds.value_or(0) * 1000;
    write.elements.push_back(std::move(element));
    return {};
}

Result<kv::ElementWrite> read_element_write(const http::Request& request,
                                            kv::ElementWrite::Mode mode) {
    kv::ElementWrite write;
    write.mode = mode;
    KVSTORE_TRY(write.key, key_of(request, kElementsPrefix));
    KVSTORE_TRY(const json::object body, take_json_body(request));
    KVSTORE_TRY(const auto type, http::bytes_member(body, "type"));
    const ItemForm* const form = find_item_form(type.value_or(Bytes()));
    if (form == nullptr) {
        return invalid("'type' must be hash, set, list, zset or stream");
    }
    write.kind = form->kind;
    KVSTORE_TRY(const auto offset, http::number_member(body, "offset", 0, INT64_MAX));
    const bool needs_offset =
        write.kind == mvcc::ValueKind::kList && mode == kv::ElementWrite::Mode::kAdd;
    if (offset.has_value() != needs_offset) {
        return invalid(offset ? "'offset' is only for adding to a list; remove it"
                              : "adding to a list needs 'offset', the position of the first item");
    }
    write.offset = offset.value_or(0);
    KVSTORE_TRY(const auto seconds, http::number_member(body, "ttl_seconds", 1, kTtlSecondsMax));
    write.ttl_ms = seconds.value_or(0) * 1000;
    // The size of the body bounds their number.
    KVSTORE_TRY(const json::array* const items,
                http::array_member(body, "items", std::numeric_limits<std::size_t>::max()));
    for (std::size_t i = 0; i < items->size(); ++i) {
        if (const Status added = add_item((*items)[i], *form, write); !added.ok()) {
            return added.with_context("items[" + std::to_string(i) + "]");
        }
    }
    return write;
}

json::object elements_body(const kv::ElementPage& page) {
    json::object body{{"type", mvcc::kind_name(page.kind)}, {"length", page.length}};
    json::array& items = body["items"].emplace_array();
    for (const kv::OwnedElement& element : page.elements) {
        items.push_back(feeds::element_item(page.kind, element));
    }
    for (const collection::StreamItem& item : page.stream_items) {
        items.push_back(stream_item_body(item));
    }
    if (!page.cursor.empty()) {
        body["cursor"] = page.cursor;
    }
    return body;
}

Reply get_elements(const Backend* backend, http::Request request, kv::CallContext context) {
    kv::ElementScan scan;
    KVSTORE_CO_TRY(scan.key, key_of(request, kElementsPrefix));
    KVSTORE_CO_TRY(const auto limit, number_parameter(request, "limit", 1, kPageElementsMax));
    scan.cursor = request.parameter("cursor").value_or("");
    scan.limit = limit.value_or(scan.limit);
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    KVSTORE_CO_TRY(const auto page,
                   co_await backend->access.scan_elements(std::move(context), keyspace, &scan));
    co_return page ? json_response(200, elements_body(*page)) : key_not_found(scan.key);
}

// POST adds. PUT replaces, or with If-None-Match creates.
Reply write_elements(const Backend* backend, http::Request request, kv::CallContext context) {
    using Mode = kv::ElementWrite::Mode;
    Mode mode = Mode::kAdd;
    if (request.method == http::Method::kPut) {
        KVSTORE_CO_TRY(const OwnedCondition condition, header_condition(request));
        mode = condition.kind == mvcc::ConditionKind::kAbsent ? Mode::kCreate : Mode::kReplace;
    }
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    KVSTORE_CO_TRY(const kv::ElementWrite write, read_element_write(request, mode));
    KVSTORE_CO_TRY(const bool is_done,
                   co_await backend->access.write_elements(std::move(context), keyspace, &write));
    if (!is_done) {
        co_return key_not_found(write.key);
    }
    co_return json_response(
        200, json::object{{"written", write.elements.size() + write.stream_items.size()}});
}

}  // namespace

std::vector<Route> element_routes() {
    // The members of an item depend on the type, so the route checks them.
    constexpr std::string_view kElementWrite =
        "+ Kvstore-Session: ?keyspace ?consistency ?max_staleness type items";
    // clang-format off
    return {
        row("GET /v1/key/elements", kKeys, get_elements, kRefused, {kData, "?key ?cursor ?limit"}),
        row("PUT /v1/key/elements", kKeys, write_elements, kRefused,
            {kElementWrite, "If-None-Match: ?key ttl_seconds"}),
        row("GET /v1/elements/{name}", kKeys, get_elements, kRefused, {kData, "?cursor ?limit"}),
        row("PUT /v1/elements/{name}", kKeys, write_elements, kRefused,
            {kElementWrite, "If-None-Match: ttl_seconds"}),
        row("POST /v1/elements/{name}", kKeys, write_elements, kRefused, {kElementWrite, "offset"}),
    };
    // clang-format on
}

}  // namespace kvstore::rest
