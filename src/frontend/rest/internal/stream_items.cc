#include "frontend/rest/internal/stream_items.h"

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "feeds/read/element_json.h"
#include "frontend/rest/internal/answer.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;
using collection::StreamId;
using collection::StreamItem;

// ---- writing ----

void put_part(json::object& to, const collection::StreamEntry& entry) {
    to = feeds::entry_item(entry);
}

void put_part(json::object& to, const collection::StreamInfo& info) {
    to["kind"] = "info";
    to["last_id"] = to_string(info.last_id);
    to["max_deleted_id"] = to_string(info.max_deleted_id);
    to["entries_added"] = info.entries_added;
}

void put_part(json::object& to, const collection::GroupPosition& position) {
    to["kind"] = "group";
    to["last_delivered_id"] = to_string(position.last_delivered_id);
    if (position.entries_read) {
        to["entries_read"] = *position.entries_read;
    }
}

void put_part(json::object& to, const collection::Consumer& consumer) {
    to["kind"] = "consumer";
    http::put_bytes(to, "consumer", consumer.name);
    to["seen_at_ms"] = consumer.seen_at_ms;
    if (consumer.active_at_ms) {
        to["active_at_ms"] = *consumer.active_at_ms;
    }
}

void put_part(json::object& to, const collection::PendingEntry& entry) {
    to["kind"] = "pending";
    to["id"] = to_string(entry.id);
    http::put_bytes(to, "consumer", entry.consumer);
    to["delivered_at_ms"] = entry.delivered_at_ms;
    to["delivery_count"] = entry.delivery_count;
}

// ---- reading ----

// Reads the members of one object, and keeps the first error.
class StreamMembers {
public:
    explicit StreamMembers(const json::object& from) : from_(from) {}

    Bytes bytes(std::string_view name) { return need(name, take(http::bytes_member(from_, name))); }
    std::optional<std::uint64_t> optional_number(std::string_view name) {
        return take(http::number_member(from_, name, 0, collection::kStreamCountMax));
    }
    std::uint64_t number(std::string_view name, std::uint64_t high = collection::kStreamCountMax) {
        return need(name, take(http::number_member(from_, name, 0, high)));
    }
    StreamId id(std::string_view name) {
        const std::optional<StreamId> parsed = collection::parse_stream_id(bytes(name));
        if (!parsed) {
            fail(invalid("'" + std::string(name) + "' must be an id such as 1700000000000-0"));
        }
        return parsed.value_or(StreamId());
    }
    std::vector<Bytes> fields() {
        const auto array =
            http::array_member(from_, "fields", std::numeric_limits<std::size_t>::max());
        fail(array.status());
        std::vector<Bytes> texts;
        for (std::size_t i = 0; status.ok() && i < (*array)->size(); ++i) {
            const json::object none;
            const json::value& value = (**array)[i];
            StreamMembers field(value.is_object() ? value.as_object() : none);
            texts.push_back(field.bytes("name"));
            texts.push_back(field.bytes("value"));
            if (!field.status.ok()) {
                fail(field.status.with_context("fields[" + std::to_string(i) + "]"));
            }
        }
        return texts;
    }
    void fail(const Status& why) {
        if (status.ok()) {
            status = why;
        }
    }

    Status status;

private:
    template <typename Value>
    std::optional<Value> take(Result<std::optional<Value>> member) {
        fail(member.status());
        return member.ok() ? *std::move(member) : std::nullopt;
    }
    template <typename Value>
    Value need(std::string_view name, std::optional<Value> member) {
        if (!member) {
            fail(invalid("needs '" + std::string(name) + "'"));
        }
        return std::move(member).value_or(Value());
    }

    const json::object& from_;
};

StreamItem take_stream_item(StreamMembers& from) {
    const Bytes kind = from.bytes("kind");
    if (kind == "entry") {
        return {.part = collection::StreamEntry{.id = from.id("id"), .fields = from.fields()}};
    }
    if (kind == "info") {
        return {.part = collection::StreamInfo{.last_id = from.id("last_id"),
                                               .max_deleted_id = from.id("max_deleted_id"),
                                               .entries_added = from.number("entries_added")}};
    }
    if (kind == "group") {
        return {.group = from.bytes("group"),
                .part = collection::GroupPosition{
                    .last_delivered_id = from.id("last_delivered_id"),
                    .entries_read = from.optional_number("entries_read")}};
    }
    if (kind == "consumer") {
        return {.group = from.bytes("group"),
                .part = collection::Consumer{.name = from.bytes("consumer"),
                                             .seen_at_ms = from.number("seen_at_ms"),
                                             .active_at_ms = from.optional_number("active_at_ms")}};
    }
    if (kind == "pending") {
        return {.group = from.bytes("group"),
                .part = collection::PendingEntry{
                    .id = from.id("id"),
                    .consumer = from.bytes("consumer"),
                    .delivered_at_ms = from.number("delivered_at_ms"),
                    .delivery_count = from.number("delivery_count", UINT64_MAX)}};
    }
    from.fail(invalid("'kind' must be entry, info, group, consumer or pending"));
    return {};
}

}  // namespace

json::object stream_item_body(const StreamItem& item) {
    json::object body;
    std::visit([&body](const auto& part) { put_part(body, part); }, item.part);
    if (item.is_of_group()) {
        http::put_bytes(body, "group", item.group);
    }
    return body;
}

Result<StreamItem> read_stream_item(const json::object& from) {
    StreamMembers members(from);
    StreamItem item = take_stream_item(members);
    KVSTORE_TRY_OK(members.status);
    return item;
}

}  // namespace kvstore::rest
