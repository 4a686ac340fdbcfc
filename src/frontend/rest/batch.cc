// POST /v1/batch/{put,get,delete}: independent items in one request.
#include <string>
#include <utility>
#include <vector>

#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/json_cost.h"
#include "frontend/rest/internal/keys.h"
#include "frontend/rest/internal/object_values.h"
#include "frontend/rest/internal/record_text.h"
#include "frontend/rest/internal/route.h"
#include "http/json_text.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

// Of the values in one answer. A key may be asked for many times.
constexpr std::size_t kAnswerBytesMax = 64U << 20U;

Result<KeyWrite> read_item(const http::Request& request, const json::value& value) {
    if (!value.is_object()) {
        return invalid("must be an object with 'key' and 'value'");
    }
    const json::object& object = value.as_object();
    KeyWrite item;
    KVSTORE_TRY(auto key, http::bytes_member(object, "key"));
    KVSTORE_TRY(auto content, http::bytes_member(object, "value"));
    if (!key || !content) {
        return invalid("needs 'key' and 'value' (or 'key_base64', 'value_base64')");
    }
    item.key = *std::move(key);
    item.value = *std::move(content);
    KVSTORE_TRY(item.lifetime, lifetime_of(request, object));
    KVSTORE_TRY(item.condition, expected_condition(object));
    return item;
}

Result<std::vector<KeyWrite>> read_items(const http::Request& request, std::size_t count_max) {
    KVSTORE_TRY(json::object body, take_json_body(request));
    stringify_object_values(body, request.body, "items");
    KVSTORE_TRY(const json::array* const array, http::array_member(body, "items", count_max));
    std::vector<KeyWrite> items;
    items.reserve(array->size());
    for (const json::value& value : *array) {
        auto item = read_item(request, value);
        if (!item.ok()) {
            return item.status().with_context("items[" + std::to_string(items.size()) + "]");
        }
        items.push_back(*std::move(item));
    }
    return items;
}

Result<std::vector<Bytes>> read_keys(const http::Request& request, std::size_t count_max) {
    KVSTORE_TRY(const json::object body, take_json_body(request));
    return http::keys_member(body, "keys", count_max);
}

// Appends the members of an item's result.
void append_result(http::BufferedAppender& to,
                   const kv::Keyspace& keyspace,
                   ByteView key,
                   const Result<kv::OperationOutcome>& outcome) {
    const auto append_text = [&to](std::string_view name, std::string_view text) {
        to.append(",");
        http::append_bytes_member(to, name, text);
    };
    http::append_bytes_member(to, "key", key);
    const Code code = outcome.ok() ? outcome->code : outcome.status().code();
    to.append(code == Code::kOk ? R"(,"ok":true)" : R"(,"ok":false)");
    if (code == Code::kOk) {
        if (keyspace.has(kv::Capability::kQuorums)) {
            to.append(outcome->is_stand_in ? R"(,"stand_in":true)" : R"(,"stand_in":false)");
        }
        return;
    }
    append_text("error", code_name(code));
    if (!outcome.ok()) {
        append_text("effect", http::effect_name(outcome.status()));
        to.append(R"(,"detail":)");
        to.append(json::serialize(json::string_view(outcome.status().message())));
        return;
    }
    append_text("effect", "none");
    if (code == Code::kWrongType) {
        append_text("detail", kv::needs_string_status().message());
    }
    if (outcome->previous) {
        to.append(R"(,"current_mod_revision":)");
        to.append_decimal(outcome->previous->record.mod_revision.value());
    }
}

std::uint64_t deleted_count(const Result<kv::OperationOutcome>& outcome) {
    return outcome.ok() ? static_cast<std::uint64_t>(outcome->number) : 0;
}

// It has a revision where the items have one in common. `kind` is that of all `operations`.
http::Response writes_response(const kv::Keyspace& keyspace,
                               kv::Consistency level,
                               mvcc::OperationKind kind,
                               const std::vector<mvcc::Operation>& operations,
                               const kv::BatchOutcome& outcome) {
    const bool is_delete = kind == mvcc::OperationKind::kDelete;
    json::object head;
    if (outcome.revision != Revision()) {
        head["revision"] = outcome.revision.value();
    }
    put_level(head, keyspace, level);
    if (is_delete) {
        std::uint64_t deleted = 0;
        for (const Result<kv::OperationOutcome>& each : outcome.operations) {
            deleted += deleted_count(each);
        }
        head["deleted"] = deleted;
    }
    http::Response response{.content_type = std::string(kJsonType)};
    {
        http::BufferedAppender to(response.body);
        to.append("{");
        http::append_members(to, head);
        to.append(R"("results":[)");
        for (std::size_t i = 0; i < operations.size(); ++i) {
            to.append(i > 0 ? ",{" : "{");
            append_result(to, keyspace, operations[i].key, outcome.operations[i]);
            if (is_delete) {
                to.append(R"(,"deleted":)");
                to.append_decimal(deleted_count(outcome.operations[i]));
            }
            to.append("}");
        }
        to.append("]}");
    }
    return response;
}

// Writes one item at a time and frees its record, so that the values are held only once.
http::Response records_response(const http::Request& request,
                                const std::vector<Bytes>& keys,
                                std::vector<std::optional<kv::OwnedRecord>> records,
                                std::uint64_t now_ms) {
    constexpr std::size_t kItemOverhead = 256;
    std::size_t size = 0;
    for (std::size_t i = 0; i < keys.size(); ++i) {
        const std::optional<kv::OwnedRecord>& record = records[i];
        size += kItemOverhead + json_size_of(keys[i]) + (record ? json_size_of(record->value) : 0);
    }
    if (const Status room = request.make_room(size); !room.ok()) {
        return problem(room);
    }
    http::Response response;
    response.content_type = "application/json";
    response.body.reserve(size);
    response.body += R"({"results":[)";
    for (std::size_t i = 0; i < keys.size(); ++i) {
        const std::optional<kv::OwnedRecord> record = std::move(records[i]);
        http::BufferedAppender to(response.body);
        to.append(i > 0 ? ",{" : "{");
        http::append_bytes_member(to, "key", keys[i]);
        to.append(record ? R"(,"found":true)" : R"(,"found":false)");
        if (record && mvcc::is_collection(record->record.kind)) {
            append_record(to, record->value, record->record, now_ms, ValueMember::kOmit);
            to.append(",");
            http::append_bytes_member(to, "error", code_name(Code::kWrongType));
            to.append(",");
            http::append_bytes_member(
                to, "detail", kv::check_is_string(record->record.kind).message());
        } else if (record) {
            append_record(to, record->value, record->record, now_ms, ValueMember::kInclude);
        }
        to.append("}");
    }
    response.body += "]}";
    return response;
}

Reply batch_put(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto items, read_items(request, backend->access.limits().batch_items_max));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    std::vector<mvcc::Operation> operations;
    operations.reserve(items.size());
    for (const KeyWrite& item : items) {
        mvcc::Operation& operation =
            operations.emplace_back(item.operation(mvcc::OperationKind::kPut));
        operation.delta = item.lifetime.lease != 0 ? mvcc::kLeaseFailsAlone : 0;
    }
    const kv::Consistency level = context.consistency;
    KVSTORE_CO_TRY(
        const auto outcome,
        co_await backend->access.execute_batch(std::move(context), keyspace, &operations));
    co_return writes_response(*keyspace, level, mvcc::OperationKind::kPut, operations, outcome);
}

Reply batch_get(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto keys, read_keys(request, backend->access.limits().batch_items_max));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    KVSTORE_CO_TRY(
        auto records,
        co_await backend->access.get_many(std::move(context), keyspace, keys, kAnswerBytesMax));
    co_return records_response(request, keys, std::move(records), backend->access.now_ms());
}

Reply batch_delete(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto keys, read_keys(request, backend->access.limits().batch_items_max));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    std::vector<mvcc::Operation> operations;
    operations.reserve(keys.size());
    for (const Bytes& key : keys) {
        operations.push_back({.kind = mvcc::OperationKind::kDelete, .key = key});
    }
    const kv::Consistency level = context.consistency;
    KVSTORE_CO_TRY(
        const auto outcome,
        co_await backend->access.execute_batch(std::move(context), keyspace, &operations));
    co_return writes_response(*keyspace, level, mvcc::OperationKind::kDelete, operations, outcome);
}

}  // namespace

std::vector<Route> batch_routes() {
    constexpr std::string_view kKeyList = "+ keys []key []key_base64";
    // clang-format off
    return {
        row("POST /v1/batch/put", kKeys, batch_put, kWarned,
            {kData,
             "+ ?lease items []key []key_base64 []value []value_base64 []ttl_seconds []lease",
             "[]expected []expected_base64"}),
        as_read(row("POST /v1/batch/get", kKeys, batch_get, kWarned,
            {kData, kKeyList, kUnusedValue})),
        row("POST /v1/batch/delete", kKeys, batch_delete, kWarned, {kData, kKeyList, kUnusedValue}),
    };
    // clang-format on
}

}  // namespace kvstore::rest
