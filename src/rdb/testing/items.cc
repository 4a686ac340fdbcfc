#include "rdb/testing/items.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "base/assert.h"
#include "rdb/internal/format.h"
#include "rdb/payload_reader.h"
#include "rdb/payload_writer.h"
#include "rdb/stream_writer.h"

namespace kvstore::rdb::testing {
namespace {

std::string id_text(StreamId id) {
    return std::to_string(id.ms) + "-" + std::to_string(id.sequence);
}

struct Describer {
    std::string operator()(const Element& element) const {
        std::string text = Bytes(element.name) + "=" + Bytes(element.value);
        if (element.score != 0) {
            std::array<char, 32> raw{};
            text += " score ";
            text.append(raw.begin(), std::to_chars(raw.begin(), raw.end(), element.score).ptr);
        }
        return element.expires_at_ms ? text + " expires " + std::to_string(*element.expires_at_ms)
                                     : text;
    }
    std::string operator()(const StreamEntry& entry) const {
        return "entry " + id_text(entry.id) + " fields " + std::to_string(entry.field_count);
    }
    std::string operator()(const StreamInfo& info) const {
        return "last " + id_text(info.last_id) + " deleted " + id_text(info.max_deleted_id) +
               " added " + std::to_string(info.entries_added);
    }
    std::string operator()(const Group& group) const {
        return "group " + Bytes(group.name) + " at " + id_text(group.last_delivered_id) + " read " +
               (group.entries_read ? std::to_string(*group.entries_read) : "unknown");
    }
    std::string operator()(const Consumer& consumer) const {
        return "consumer " + Bytes(consumer.name) + " seen " + std::to_string(consumer.seen_at_ms) +
               " active " + std::to_string(consumer.active_at_ms.value_or(consumer.seen_at_ms));
    }
    std::string operator()(const PendingEntry& entry) const {
        return "pending " + id_text(entry.id) + " of " + Bytes(entry.consumer) + " at " +
               std::to_string(entry.delivered_at_ms) + " count " +
               std::to_string(entry.delivery_count);
    }
    std::string operator()(const DroppedProducers& producers) const {
        return "producers " + std::to_string(producers.count);
    }
};

struct StreamCopier {
    void operator()(const StreamEntry& next) { entry = next; }
    void operator()(const Element& field) {
        fields.emplace_back(field.name);
        fields.emplace_back(field.value);
        if (fields.size() == 2 * entry.field_count) {
            writer.add_entry(entry.id, std::vector<ByteView>(fields.begin(), fields.end()));
            fields.clear();
        }
    }
    void operator()(const StreamInfo& next) { info = next; }
    void operator()(const Group& group) { writer.add_group(group); }
    void operator()(const Consumer& consumer) { writer.add_consumer(consumer); }
    void operator()(const PendingEntry& pending) { writer.add_pending(pending); }
    void operator()(const DroppedProducers& /*producers*/) const {}

    StreamWriter writer;
    StreamEntry entry;
    std::vector<Bytes> fields;
    StreamInfo info;
};

template <typename Visitor>
Status visit_items(PayloadReader& reader, const Visitor& visitor) {
    while (true) {
        KVSTORE_TRY(const Item* const item, reader.next_item());
        if (item == nullptr) {
            return {};
        }
        visitor(*item);
    }
}

}  // namespace

Status MemoryFile::read(std::uint64_t offset, std::span<char> to) {
    KVSTORE_ASSERT(offset <= bytes.size() && to.size() <= bytes.size() - offset);
    if (reads_until_failure-- == 0) {
        return {Code::kIoError, "the disk failed"};
    }
    bytes.copy(to.data(), to.size(), offset);
    largest_read = std::max(largest_read, to.size());
    bytes_read += to.size();
    return {};
}

std::string describe(const Item& item) {
    return std::visit(Describer(), item);
}

Result<Lines> describe_payload(ByteView payload, std::size_t string_bytes_max) {
    KVSTORE_TRY(PayloadReader reader, PayloadReader::open(payload, string_bytes_max));
    return describe_items(reader);
}

Result<Bytes> rewrite(ByteView payload, std::size_t string_bytes_max) {
    KVSTORE_TRY(PayloadReader reader, PayloadReader::open(payload, string_bytes_max));
    if (reader.type() == Type::kStream) {
        StreamCopier copier;
        KVSTORE_TRY_OK(visit_items(reader, [&](const Item& item) { std::visit(copier, item); }));
        return std::move(copier.writer).finish(copier.info);
    }
    if (reader.type() == Type::kString || reader.type() == Type::kUnsupported) {
        Bytes copy;
        KVSTORE_TRY_OK(visit_items(
            reader, [&](const Item& item) { copy = dump_string(std::get<Element>(item).value); }));
        return copy;
    }
    CollectionWriter writer(reader.type());
    KVSTORE_TRY_OK(
        visit_items(reader, [&](const Item& item) { writer.add(std::get<Element>(item)); }));
    return std::move(writer).finish();
}

Bytes with_footer(Bytes body, std::uint16_t version) {
    put_footer(body, version);
    return body;
}

}  // namespace kvstore::rdb::testing
