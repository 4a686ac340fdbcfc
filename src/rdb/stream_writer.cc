// internal/stream_reader.h and internal/stream_node.h describe the format.
#include "rdb/stream_writer.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "rdb/internal/format.h"
#include "rdb/internal/packed.h"
#include "rdb/internal/stream_node.h"

namespace kvstore::rdb {
namespace {

// Redis keeps the nodes as they are, so they have its default sizes.
constexpr std::size_t kNodeEntriesMax = 100;
constexpr std::size_t kNodeBytesMax = 4096;

// Two ids, a time and a count. A group or consumer needs about as much, besides its name.
constexpr std::size_t kPendingEntryBytes = 41;

// Differences of ids wrap around, so any 64 bits are allowed.
void put_listpack_unsigned(Bytes& to, std::uint64_t number) {
    put_listpack_integer(to, static_cast<std::int64_t>(number));
}

void put_stream_id_lengths(Bytes& to, StreamId id) {
    put_length(to, id.ms);
    put_length(to, id.sequence);
}

}  // namespace

void StreamWriter::add_entry(StreamId id, std::span<const ByteView> fields) {
    KVSTORE_ASSERT(!fields.empty() && fields.size() % 2 == 0);
    const std::size_t field_count = fields.size() / 2;
    if (length_++ == 0) {
        first_id_ = id;
    }
    if (node_.entry_count++ == 0) {
        node_.first_id = id;
        for (std::size_t i = 0; i < field_count; ++i) {
            node_.names.emplace_back(fields[2 * i]);
        }
    }
    bool shares_names = node_.names.size() == field_count;
    for (std::size_t i = 0; shares_names && i < field_count; ++i) {
        shares_names = node_.names[i] == fields[2 * i];
    }

    put_listpack_integer(node_.bytes, shares_names ? kSharedNames : 0);
    put_listpack_unsigned(node_.bytes, id.ms - node_.first_id.ms);
    put_listpack_unsigned(node_.bytes, id.sequence - node_.first_id.sequence);
    if (!shares_names) {
        put_listpack_unsigned(node_.bytes, field_count);
    }
    for (std::size_t i = 0; i < field_count; ++i) {
        if (!shares_names) {
            put_listpack_text(node_.bytes, fields[2 * i]);
        }
        put_listpack_text(node_.bytes, fields[(2 * i) + 1]);
    }
    const std::size_t elements =
        kEntryHeadElements + (shares_names ? field_count : 1 + fields.size());
    put_listpack_unsigned(node_.bytes, elements);
    node_.element_count += elements + 1;

    if (node_.entry_count == kNodeEntriesMax || node_.bytes.size() >= kNodeBytesMax) {
        close_node();
    }
}

void StreamWriter::close_node() {
    Bytes elements;
    put_listpack_unsigned(elements, node_.entry_count);
    put_listpack_unsigned(elements, 0);  // deleted entries
    put_listpack_unsigned(elements, node_.names.size());
    for (const Bytes& name : node_.names) {
        put_listpack_text(elements, name);
    }
    put_listpack_unsigned(elements, 0);
    elements += node_.bytes;

    put_length(nodes_, kStreamIdSize);
    put_stream_id(nodes_, node_.first_id);
    put_string(nodes_, make_listpack(elements, 4 + node_.names.size() + node_.element_count));
    ++node_count_;
    node_ = Node();
}

void StreamWriter::add_group(const Group& group) {
    GroupState& state = groups_.emplace_back();
    state.name = group.name;
    state.last_delivered_id = group.last_delivered_id;
    state.entries_read = group.entries_read;
    rest_ += group.name.size() + kPendingEntryBytes;
}

void StreamWriter::add_consumer(const Consumer& consumer) {
    ConsumerState& state = consumer_named(consumer.name);
    state.seen_at_ms = consumer.seen_at_ms;
    state.active_at_ms = consumer.active_at_ms.value_or(consumer.seen_at_ms);
    has_active_times_ = has_active_times_ || state.active_at_ms != state.seen_at_ms;
    rest_ += consumer.name.size() + kPendingEntryBytes;
}

void StreamWriter::add_pending(const PendingEntry& entry) {
    consumer_named(entry.consumer).pending.push_back(entry.id);
    groups_.back().pending.push_back(
        {.id = entry.id, .at_ms = entry.delivered_at_ms, .count = entry.delivery_count});
    rest_ += kPendingEntryBytes;
}

StreamWriter::ConsumerState& StreamWriter::consumer_named(ByteView name) {
    KVSTORE_ASSERT(!groups_.empty());
    return groups_.back().consumers[Bytes(name)];
}

Bytes StreamWriter::finish(const StreamInfo& info) && {
    if (node_.entry_count > 0) {
        close_node();
    }
    Bytes head;
    put_encoding(head, has_active_times_ ? Encoding::kStream3 : Encoding::kStream2);
    put_length(head, node_count_);
    Bytes payload = std::move(nodes_);
    payload.insert(0, head);
    put_length(payload, length_);
    put_stream_id_lengths(payload, info.last_id);
    put_stream_id_lengths(payload, first_id_);
    put_stream_id_lengths(payload, info.max_deleted_id);
    put_length(payload, info.entries_added);
    put_length(payload, groups_.size());
    for (GroupState& group : groups_) {
        put_group(payload, group);
    }
    put_footer(payload, has_active_times_ ? kVersionRedis72 : kVersionRedis70);
    return payload;
}

void StreamWriter::put_group(Bytes& to, GroupState& group) const {
    put_string(to, group.name);
    put_stream_id_lengths(to, group.last_delivered_id);
    put_length(to, group.entries_read.value_or(kUnknownEntriesRead));
    std::ranges::sort(group.pending, {}, &Delivery::id);
    put_length(to, group.pending.size());
    for (const Delivery& delivery : group.pending) {
        put_stream_id(to, delivery.id);
        put_fixed(to, delivery.at_ms);
        put_length(to, delivery.count);
    }
    put_length(to, group.consumers.size());
    for (auto& [name, consumer] : group.consumers) {
        put_string(to, name);
        put_fixed(to, consumer.seen_at_ms);
        if (has_active_times_) {
            put_fixed(to, consumer.active_at_ms);
        }
        std::ranges::sort(consumer.pending);
        put_length(to, consumer.pending.size());
        for (const StreamId id : consumer.pending) {
            put_stream_id(to, id);
        }
    }
}

}  // namespace kvstore::rdb
