// GET, PUT and POST /v1/elements/{key}: the elements of a hash or set, for export and import.
#include <limits>
#include <string>
#include <utility>

#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/keys.h"
#include "frontend/rest/service.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

constexpr std::string_view kElementsPrefix = "/v1/elements/";
constexpr std::uint64_t kPageElementsMax = 10'000;

Result<kv::OwnedElement> read_element(const json::value& item, mvcc::ValueKind kind) {
    if (!item.is_object()) {
        return invalid("must be an object");
    }
    KVSTORE_TRY(auto name, http::bytes_member(item.as_object(), "name"));
    KVSTORE_TRY(auto value, http::bytes_member(item.as_object(), "value"));
    if (!name) {
        return invalid("needs 'name' or 'name_base64'");
    }
    if (value.has_value() != (kind == mvcc::ValueKind::kHash)) {
        return invalid(value ? "a member of a set has no 'value'"
                             : "a field of a hash needs 'value' or 'value_base64'");
    }
    return kv::OwnedElement{.name = *std::move(name), .value = std::move(value).value_or(Bytes())};
}

Result<kv::ElementWrite> read_element_write(const http::Request& request,
                                            kv::ElementWrite::Mode mode) {
    kv::ElementWrite write;
    write.mode = mode;
    KVSTORE_TRY(write.key, rest_of_path(request, kElementsPrefix));
    KVSTORE_TRY(const json::object body, take_json_body(request));
    KVSTORE_TRY(const auto type, http::bytes_member(body, "type"));
    if (type != "hash" && type != "set") {
        return invalid("'type' must be hash or set");
    }
    write.kind = type == "hash" ? mvcc::ValueKind::kHash : mvcc::ValueKind::kSet;
    KVSTORE_TRY(const auto seconds, http::number_member(body, "ttl_seconds", 1, kTtlSecondsMax));
    write.ttl_ms = seconds.value_or(0) * 1000;
    // The size of the body bounds their number.
    KVSTORE_TRY(const json::array* const items,
                http::array_member(body, "items", std::numeric_limits<std::size_t>::max()));
    for (const json::value& item : *items) {
        auto element = read_element(item, write.kind);
        if (!element.ok()) {
            return element.status().with_context("items[" + std::to_string(write.elements.size()) +
                                                 "]");
        }
        write.elements.push_back(*std::move(element));
    }
    return write;
}

RestService::Reply write_elements_of(access::Access* access,
                                     const http::Request* request,
                                     kv::CallContext context,
                                     kv::KeyspaceHandle keyspace,
                                     kv::ElementWrite::Mode mode) {
    KVSTORE_CO_TRY(const kv::ElementWrite write, read_element_write(*request, mode));
    KVSTORE_CO_TRY(const bool is_done,
                   co_await access->write_elements(std::move(context), keyspace, &write));
    if (!is_done) {
        co_return key_not_found(write.key);
    }
    co_return json_response(200, json::object{{"written", write.elements.size()}});
}

json::object elements_body(const kv::ElementPage& page) {
    json::object body{{"type", mvcc::kind_name(page.kind)}, {"length", page.length}};
    json::array& items = body["items"].emplace_array();
    for (const kv::OwnedElement& element : page.elements) {
        json::object& item = items.emplace_back(json::object()).as_object();
        http::put_bytes(item, "name", element.name);
        if (page.kind == mvcc::ValueKind::kHash) {
            http::put_bytes(item, "value", element.value);
        }
    }
    if (page.cursor != 0) {
        body["cursor"] = std::to_string(page.cursor);  // too large for a number of JavaScript
    }
    return body;
}

}  // namespace

RestService::Reply RestService::get_elements(http::Request request, kv::CallContext context) {
    kv::ElementScan scan;
    KVSTORE_CO_TRY(scan.key, rest_of_path(request, kElementsPrefix));
    KVSTORE_CO_TRY(const auto cursor, number_parameter(request, "cursor", 0, INT64_MAX));
    KVSTORE_CO_TRY(const auto limit, number_parameter(request, "limit", 1, kPageElementsMax));
    scan.cursor = cursor.value_or(0);
    scan.limit = limit.value_or(scan.limit);
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, keyspace_of(request));
    KVSTORE_CO_TRY(const auto page,
                   co_await access_.scan_elements(std::move(context), keyspace, &scan));
    co_return page ? json_response(200, elements_body(*page)) : key_not_found(scan.key);
}

RestService::Reply RestService::put_elements(http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, keyspace_of(request));
    co_return co_await write_elements_of(
        &access_, &request, std::move(context), keyspace, kv::ElementWrite::Mode::kReplace);
}

RestService::Reply RestService::add_elements(http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, keyspace_of(request));
    co_return co_await write_elements_of(
        &access_, &request, std::move(context), keyspace, kv::ElementWrite::Mode::kAdd);
}

}  // namespace kvstore::rest
