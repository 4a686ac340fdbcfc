#include "collection/consumer_group.h"

#include <algorithm>

#include "base/assert.h"
#include "base/coding.h"
#include "collection/internal/ordered_tree.h"
#include "collection/internal/stream_keys.h"

namespace kvstore::collection {
namespace {

void put_optional(Bytes& to, std::optional<std::uint64_t> number) {
    put_varint(to, number ? *number + 1 : 0);
}

std::optional<std::uint64_t> take_optional(Decoder& from) {
    const std::uint64_t stored = from.varint();
    return stored == 0 ? std::nullopt : std::optional(stored - 1);
}

// The keys that begin with `prefix`, which ends with a number.
Range range_with_prefix(Tree& tree, const Bytes& prefix) {
    // The next prefix in byte order. A size byte is never ff, so there is one.
    Bytes after = prefix.substr(0, prefix.find_last_not_of('\xff') + 1);
    after.back() = static_cast<char>(static_cast<unsigned char>(after.back()) + 1);
    const std::uint64_t end = OrderedTree(tree).count_below(after);
    const std::uint64_t begin = OrderedTree(tree).count_below(prefix);
    return begin < end && !tree.has_failed() ? Range{.first = begin, .count = end - begin}
                                             : Range{};
}

// The first entry at or after `prefix` + `from` that has this prefix. Its key is without the prefix.
std::optional<Entry> find_with_prefix(Tree& tree, const Bytes& prefix, ByteView from) {
    std::optional<Entry> entry = OrderedTree(tree).find_from(Bytes(prefix).append(from));
    if (!entry || !entry->key.starts_with(prefix)) {
        return std::nullopt;
    }
    entry->key.remove_prefix(prefix.size());
    return entry;
}

std::optional<Consumer> decode_consumer(Tree& tree, ByteView name, ByteView value) {
    Decoder from(value);
    from.varint();  // its number
    Consumer consumer{
        .name = Bytes(name), .seen_at_ms = from.varint(), .active_at_ms = take_optional(from)};
    if (!from.at_end() || name.size() > kStreamNameBytesMax) {
        tree.fail();
        return std::nullopt;
    }
    return consumer;
}

std::optional<PendingEntry> decode_pending(Tree& tree, std::optional<StreamId> id, ByteView value) {
    Decoder from(value);
    PendingEntry entry{.id = id.value_or(StreamId()),
                       .consumer = Bytes(from.length_prefixed()),
                       .delivered_at_ms = from.varint(),
                       .delivery_count = from.varint()};
    if (!id || !from.at_end()) {
        tree.fail();
        return std::nullopt;
    }
    return entry;
}

// What follows from a stream's counters about the entries up to an id. Redis 8 has the same rules.
struct EntryCounts {
    explicit EntryCounts(Stream& stream)
        : info(stream.info()), first_id(stream.first_entry_id()), size(stream.size()) {}

    // Whether a deletion has left a gap among the entries that remain.
    [[nodiscard]] bool has_gap() const { return info.max_deleted_id >= first_id; }

    // Whether each entry that was added after `position` is still there.
    [[nodiscard]] bool is_exact_after(const GroupPosition& position) const {
        const StreamId id = position.last_delivered_id;
        return position.entries_read && *position.entries_read <= info.entries_added &&
               id >= first_id && id > info.max_deleted_id;
    }

    // The number of entries that were ever added up to `id`. Nullopt: unknown.
    [[nodiscard]] std::optional<std::uint64_t> added_up_to(StreamId id) const {
        if (id == info.last_id && id >= info.max_deleted_id) {
            return info.entries_added;
        }
        if (id == first_id && !has_gap()) {
            return info.entries_added - size + 1;
        }
        return std::nullopt;
    }

    StreamInfo info;
    StreamId first_id;
    std::uint64_t size;
};

}  // namespace

// ---- the group ----

ConsumerGroup::ConsumerGroup(Stream& stream, ByteView name, std::uint64_t number)
    : stream_(&stream), name_(name), number_(number), prefix_(key_of_numbers({number})) {}

std::optional<ConsumerGroup> ConsumerGroup::decode(Stream& stream, ByteView name, ByteView value) {
    Decoder from(value);
    ConsumerGroup group(stream, name, from.varint());
    group.position_ = {.last_delivered_id = {.ms = from.varint(), .sequence = from.varint()},
                       .entries_read = take_optional(from)};
    if (!from.at_end() || name.size() > kStreamNameBytesMax ||
        group.position_.entries_read.value_or(0) > kStreamCountMax) {
        stream.fail();
        return std::nullopt;
    }
    return group;
}

std::optional<ConsumerGroup> ConsumerGroup::find(Stream& stream, ByteView name) {
    const std::optional<ByteView> value = OrderedTree(stream.groups()).find(name);
    return value ? decode(stream, name, *value) : std::nullopt;
}

std::optional<ConsumerGroup> ConsumerGroup::find_from(Stream& stream, ByteView from) {
    const std::optional<Entry> entry = OrderedTree(stream.groups()).find_from(from);
    return entry ? decode(stream, entry->key, entry->value) : std::nullopt;
}

ConsumerGroup ConsumerGroup::create(Stream& stream, ByteView name, const GroupPosition& position) {
    KVSTORE_ASSERT(name.size() <= kStreamNameBytesMax);
    ConsumerGroup group(stream, name, stream.take_number());
    group.set_position(position);
    return group;
}

void ConsumerGroup::destroy() {
    for (Tree* tree :
         {&stream_->consumers(), &stream_->pending(), &stream_->pending_by_consumer()}) {
        tree->erase(range_with_prefix(*tree, prefix_));
    }
    OrderedTree(stream_->groups()).erase(name_);
}

void ConsumerGroup::set_position(const GroupPosition& position) {
    KVSTORE_ASSERT(position.entries_read.value_or(0) <= kStreamCountMax);
    position_ = position;
    Bytes value;
    put_varint(value, number_);
    put_varint(value, position_.last_delivered_id.ms);
    put_varint(value, position_.last_delivered_id.sequence);
    put_optional(value, position_.entries_read);
    OrderedTree(stream_->groups()).put(name_, value);
}

std::optional<std::uint64_t> ConsumerGroup::lag() {
    const EntryCounts counts(*stream_);
    const StreamId id = position_.last_delivered_id;
    if (counts.size == 0 || (id < counts.first_id && !counts.has_gap())) {
        return counts.size;
    }
    const std::optional<std::uint64_t> read =
        counts.is_exact_after(position_) ? position_.entries_read : counts.added_up_to(id);
    return read ? std::optional(counts.info.entries_added - *read) : std::nullopt;
}

std::uint64_t ConsumerGroup::deliver(const Delivery& delivery, Stream::Visitor visitor) {
    Range range = stream_->range_after(position_.last_delivered_id);
    range.count = std::min(range.count, delivery.count_max);
    if (range.count == 0) {
        return 0;
    }
    const EntryCounts counts(*stream_);
    GroupPosition position = position_;
    PendingEntry entry{.consumer = Bytes(delivery.consumer.value_or("")),
                       .delivered_at_ms = delivery.now_ms,
                       .delivery_count = 1};
    std::uint64_t count = 0;
    stream_->visit(range, Direction::kForward, [&](StreamId id, StreamFields fields) {
        position = {.last_delivered_id = id,
                    .entries_read = counts.is_exact_after(position)
                                        ? std::min(*position.entries_read + 1, kStreamCountMax)
                                        : counts.added_up_to(id)};
        if (delivery.consumer) {
            entry.id = id;
            put_pending(entry);
        }
        ++count;
        return visitor(id, fields);
    });
    if (!stream_->has_failed()) {
        set_position(position);
    }
    return count;
}

// ---- consumers ----

std::optional<std::uint64_t> ConsumerGroup::number_of(ByteView consumer) {
    const std::optional<ByteView> value =
        OrderedTree(stream_->consumers()).find(Bytes(prefix_).append(consumer));
    return value ? std::optional(Decoder(*value).varint()) : std::nullopt;
}

std::uint64_t ConsumerGroup::consumer_count() {
    return range_with_prefix(stream_->consumers(), prefix_).count;
}

std::optional<Consumer> ConsumerGroup::find_consumer(ByteView name) {
    Tree& tree = stream_->consumers();
    const std::optional<ByteView> value = OrderedTree(tree).find(Bytes(prefix_).append(name));
    return value ? decode_consumer(tree, name, *value) : std::nullopt;
}

std::optional<Consumer> ConsumerGroup::find_consumer_from(ByteView from) {
    Tree& tree = stream_->consumers();
    const std::optional<Entry> entry = find_with_prefix(tree, prefix_, from);
    return entry ? decode_consumer(tree, entry->key, entry->value) : std::nullopt;
}

bool ConsumerGroup::put_consumer(const Consumer& consumer) {
    KVSTORE_ASSERT(consumer.name.size() <= kStreamNameBytesMax);
    const std::optional<std::uint64_t> number = number_of(consumer.name);
    Bytes value;
    put_varint(value, number ? *number : stream_->take_number());
    put_varint(value, consumer.seen_at_ms);
    put_optional(value, consumer.active_at_ms);
    return OrderedTree(stream_->consumers()).put(prefix_ + consumer.name, value);
}

std::optional<std::uint64_t> ConsumerGroup::erase_consumer(ByteView name,
                                                           Callback<bool()> keep_running) {
    const std::optional<std::uint64_t> number = number_of(name);
    if (!number) {
        return std::nullopt;
    }
    const Bytes prefix = key_of_numbers({number_, *number});
    Tree& index = stream_->pending_by_consumer();
    const Range range = range_with_prefix(index, prefix);
    Tree& pending = stream_->pending();
    if (const Range all = range_with_prefix(pending, prefix_); all.count == range.count) {
        pending.erase(all);
    } else {
        index.visit(range, Direction::kForward, [&](const Entry& entry) {
            const bool is_erased =
                entry.key.starts_with(prefix) &&
                OrderedTree(pending).erase(Bytes(prefix_).append(entry.key, prefix.size()));
            return (is_erased && keep_running()) || stream_->fail();
        });
    }
    index.erase(range);
    OrderedTree(stream_->consumers()).erase(Bytes(prefix_).append(name));
    return range.count;
}

// ---- pending entries ----

Bytes ConsumerGroup::index_key(ByteView consumer, StreamId id) {
    const std::optional<std::uint64_t> number = number_of(consumer);
    if (!number) {
        stream_->fail();
    }
    return key_of_numbers({number_, number.value_or(0), id.ms, id.sequence});
}

std::uint64_t ConsumerGroup::pending_count(std::optional<ByteView> consumer) {
    if (!consumer) {
        return range_with_prefix(stream_->pending(), prefix_).count;
    }
    const std::optional<std::uint64_t> number = number_of(*consumer);
    Tree& index = stream_->pending_by_consumer();
    return number ? range_with_prefix(index, key_of_numbers({number_, *number})).count : 0;
}

std::optional<PendingEntry> ConsumerGroup::find_pending(StreamId id) {
    Tree& tree = stream_->pending();
    const std::optional<ByteView> value = OrderedTree(tree).find(prefix_ + key_of_id(id));
    return value ? decode_pending(tree, id, *value) : std::nullopt;
}

std::optional<PendingEntry> ConsumerGroup::find_pending_from(std::optional<StreamId> from,
                                                             std::optional<ByteView> consumer) {
    if (!from) {
        return std::nullopt;
    }
    if (!consumer) {
        Tree& tree = stream_->pending();
        const std::optional<Entry> entry = find_with_prefix(tree, prefix_, key_of_id(*from));
        return entry ? decode_pending(tree, id_of_key(entry->key), entry->value) : std::nullopt;
    }
    const std::optional<std::uint64_t> number = number_of(*consumer);
    const std::optional<Entry> indexed = number
                                             ? find_with_prefix(stream_->pending_by_consumer(),
                                                                key_of_numbers({number_, *number}),
                                                                key_of_id(*from))
                                             : std::nullopt;
    if (!indexed) {
        return std::nullopt;
    }
    const std::optional<StreamId> id = id_of_key(indexed->key);
    std::optional<PendingEntry> entry = id ? find_pending(*id) : std::nullopt;
    if (!entry || entry->consumer != *consumer) {
        stream_->fail();
        return std::nullopt;
    }
    return entry;
}

StreamId ConsumerGroup::last_pending_id() {
    Tree& tree = stream_->pending();
    const Range range = range_with_prefix(tree, prefix_);
    if (range.count == 0) {
        return {};
    }
    const ByteView key = tree.seek_rank(range.first + range.count - 1).value_or(Entry{}).key;
    const std::optional<StreamId> id =
        key.starts_with(prefix_) ? id_of_key(key.substr(prefix_.size())) : std::nullopt;
    if (!id) {
        tree.fail();
    }
    return id.value_or(StreamId());
}

bool ConsumerGroup::put_pending(const PendingEntry& entry) {
    const std::optional<PendingEntry> old = find_pending(entry.id);
    OrderedTree index(stream_->pending_by_consumer());
    if (old && old->consumer != entry.consumer) {
        index.erase(index_key(old->consumer, entry.id));
    }
    if (!old || old->consumer != entry.consumer) {
        index.put(index_key(entry.consumer, entry.id), {});
    }
    Bytes value;
    put_length_prefixed(value, entry.consumer);
    put_varint(value, entry.delivered_at_ms);
    put_varint(value, entry.delivery_count);
    return OrderedTree(stream_->pending()).put(prefix_ + key_of_id(entry.id), value);
}

bool ConsumerGroup::erase_pending(StreamId id) {
    const std::optional<PendingEntry> old = find_pending(id);
    if (!old) {
        return false;
    }
    OrderedTree(stream_->pending_by_consumer()).erase(index_key(old->consumer, id));
    return OrderedTree(stream_->pending()).erase(prefix_ + key_of_id(id));
}

// ---- verifying ----

bool ConsumerGroup::is_consistent(std::set<std::uint64_t>& numbers) {
    const auto is_new = [&](std::uint64_t number) {
        return number < stream_->next_number_ && numbers.insert(number).second;
    };
    std::uint64_t indexed_count = 0;
    for (auto consumer = find_consumer_from({}); consumer;
         consumer = find_consumer_from(name_after(consumer->name))) {
        if (!is_new(number_of(consumer->name).value_or(kNumberMax))) {
            return false;
        }
        for (auto entry = find_pending_from(StreamId(), consumer->name); entry;
             entry = find_pending_from(entry->id.next(), consumer->name)) {
            ++indexed_count;
        }
    }
    return is_new(number_) && indexed_count == pending_count();
}

}  // namespace kvstore::collection
