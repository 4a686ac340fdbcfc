#include "collection/stream_transfer.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "collection/consumer_group.h"

namespace kvstore::collection {
namespace {

// The index of each kind in StreamItem::part.
enum class ItemKind : std::uint8_t { kEntry, kInfo, kGroup, kConsumer, kPending };

// The first item that a scan has not visited is at or after this place.
struct ScanPlace {
    ItemKind kind = ItemKind::kEntry;
    Bytes group{};
    Bytes consumer{};
    StreamId id{};  // of an entry or a pending entry
};

class ItemScan {
public:
    ItemScan(Stream& stream, Callback<bool(StreamItem item)>& visitor)
        : stream_(stream), visitor_(visitor) {}

    // Returns: where it has stopped; nullopt: at the end.
    std::optional<ScanPlace> run(const ScanPlace& from) {
        if (from.kind == ItemKind::kEntry) {
            stream_.visit(
                stream_.range_of(from.id),
                Direction::kForward,
                [this](StreamId id, StreamFields fields) {
                    if (may_visit({.id = id})) {
                        visit({}, StreamEntry{.id = id, .fields = {fields.begin(), fields.end()}});
                    }
                    return !stop_;
                });
        }
        if (from.kind <= ItemKind::kInfo && may_visit({.kind = ItemKind::kInfo})) {
            visit({}, stream_.info());
        }
        for (auto group = ConsumerGroup::find_from(stream_, from.group); group && !stop_;
             group = ConsumerGroup::find_from(stream_, name_after(group->name()))) {
            scan_group(*group, group->name() == from.group ? from : ScanPlace());
        }
        return stop_;
    }

private:
    void scan_group(ConsumerGroup& group, const ScanPlace& from) {
        using enum ItemKind;
        const Bytes& name = group.name();
        if (from.kind <= kGroup && may_visit({.kind = kGroup, .group = name})) {
            visit(name, group.position());
        }
        for (auto one = from.kind <= kConsumer ? group.find_consumer_from(from.consumer)
                                               : std::nullopt;
             one && may_visit({.kind = kConsumer, .group = name, .consumer = one->name});
             one = group.find_consumer_from(name_after(one->name))) {
            visit(name, *one);
        }
        for (auto one = group.find_pending_from(from.kind == kPending ? from.id : StreamId());
             one && may_visit({.kind = kPending, .group = name, .id = one->id});
             one = group.find_pending_from(one->id.next())) {
            visit(name, *one);
        }
    }

    bool may_visit(ScanPlace place) {
        if (!wants_more_ && !stop_) {
            stop_ = std::move(place);
        }
        return wants_more_;
    }

    void visit(const Bytes& group, decltype(StreamItem::part) part) {
        wants_more_ = visitor_({.group = group, .part = std::move(part)});
    }

    Stream& stream_;
    Callback<bool(StreamItem item)>& visitor_;
    bool wants_more_ = true;
    std::optional<ScanPlace> stop_;
};

Status invalid_item(const std::string& why) {
    return {Code::kInvalidArgument, why};
}

Result<bool> restore_entry(Stream& stream, const StreamEntry& entry) {
    if (entry.id == StreamId()) {
        return invalid_item("the id of an entry must be greater than 0-0");
    }
    if (entry.fields.empty() || entry.fields.size() % 2 != 0) {
        return invalid_item("entry " + to_string(entry.id) +
                            " needs at least one field with a value");
    }
    return stream.put(entry.id, std::vector<ByteView>(entry.fields.begin(), entry.fields.end()));
}

Result<bool> restore_info(Stream& stream, const StreamInfo& info) {
    if (const StreamId last = stream.last_entry_id(); info.last_id < last) {
        return invalid_item("the stream's last id must be at least that of its entry " +
                            to_string(last));
    }
    if (info.entries_added < stream.size() || info.entries_added > kStreamCountMax) {
        return invalid_item("the stream's number of added entries must be from its length, " +
                            std::to_string(stream.size()) + ", to " +
                            std::to_string(kStreamCountMax));
    }
    stream.set_info(info);
    return true;
}

Result<bool> restore_group(Stream& stream, const Bytes& name, const GroupPosition& position) {
    KVSTORE_TRY_OK(check_stream_name(name));
    if (position.entries_read.value_or(0) > kStreamCountMax) {
        return invalid_item("a group's number of read entries must be at most " +
                            std::to_string(kStreamCountMax));
    }
    if (std::optional<ConsumerGroup> group = ConsumerGroup::find(stream, name)) {
        group->set_position(position);
        return false;
    }
    ConsumerGroup::create(stream, name, position);
    return true;
}

Result<bool> restore_pending(ConsumerGroup& group, const PendingEntry& entry) {
    KVSTORE_TRY_OK(check_stream_name(entry.consumer));
    if (!group.find_consumer(entry.consumer)) {
        group.put_consumer({.name = entry.consumer,
                            .seen_at_ms = entry.delivered_at_ms,
                            .active_at_ms = entry.delivered_at_ms});
    }
    return group.put_pending(entry);
}

}  // namespace

std::optional<Bytes> scan_items(Stream& stream,
                                ByteView cursor,
                                Callback<bool(StreamItem item)> visitor) {
    ScanPlace place;
    if (Decoder from(cursor); !cursor.empty()) {
        place = {.kind = from.fixed<ItemKind>(),
                 .group = Bytes(from.length_prefixed()),
                 .consumer = Bytes(from.length_prefixed()),
                 .id = {.ms = from.varint(), .sequence = from.varint()}};
        if (!from.at_end() || place.kind > ItemKind::kPending) {
            return std::nullopt;
        }
    }
    Bytes next;
    if (const std::optional<ScanPlace> stop = ItemScan(stream, visitor).run(place)) {
        put_fixed(next, stop->kind);
        put_length_prefixed(next, stop->group);
        put_length_prefixed(next, stop->consumer);
        put_varint(next, stop->id.ms);
        put_varint(next, stop->id.sequence);
    }
    return next;
}

Result<bool> restore_item(Stream& stream, const StreamItem& item) {
    if (const auto* const entry = std::get_if<StreamEntry>(&item.part)) {
        return restore_entry(stream, *entry);
    }
    if (const auto* const info = std::get_if<StreamInfo>(&item.part)) {
        return restore_info(stream, *info);
    }
    if (const auto* const position = std::get_if<GroupPosition>(&item.part)) {
        return restore_group(stream, item.group, *position);
    }
    std::optional<ConsumerGroup> group = ConsumerGroup::find(stream, item.group);
    if (!group) {
        return invalid_item(
            "the stream has no such group; write a group before its consumers and "
            "pending entries");
    }
    if (const auto* const consumer = std::get_if<Consumer>(&item.part)) {
        KVSTORE_TRY_OK(check_stream_name(consumer->name));
        return group->put_consumer(*consumer);
    }
    return restore_pending(*group, std::get<PendingEntry>(item.part));
}

std::size_t size_of(const StreamItem& item) {
    std::size_t bytes = sizeof(item) + item.group.size();
    if (const auto* const entry = std::get_if<StreamEntry>(&item.part)) {
        for (const Bytes& text : entry->fields) {
            bytes += sizeof(Bytes) + text.size();
        }
    } else if (const auto* const consumer = std::get_if<Consumer>(&item.part)) {
        bytes += consumer->name.size();
    } else if (const auto* const pending = std::get_if<PendingEntry>(&item.part)) {
        bytes += pending->consumer.size();
    }
    return bytes;
}

Status check_stream_name(ByteView name) {
    if (name.size() <= kStreamNameBytesMax) {
        return {};
    }
    return {Code::kTooLarge,
            "the name of a group or consumer has " + std::to_string(name.size()) +
                " bytes, at most " + std::to_string(kStreamNameBytesMax) + " are allowed"};
}

}  // namespace kvstore::collection
