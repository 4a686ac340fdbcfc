#include "collection/stream.h"

#include <algorithm>
#include <set>

#include "base/assert.h"
#include "base/coding.h"
#include "collection/consumer_group.h"
#include "collection/internal/ordered_tree.h"
#include "collection/internal/stream_keys.h"

namespace kvstore::collection {

Stream::Stream(ByteView header, Pages& pages, NodeSizes sizes)
    : Collection(Type::kStream, header, pages, sizes), exists_(!header.empty()) {
    Decoder from(fields());
    if (!from.at_end()) {
        info_.last_id = {.ms = from.varint(), .sequence = from.varint()};
        info_.max_deleted_id = {.ms = from.varint(), .sequence = from.varint()};
        info_.entries_added = from.varint();
        next_number_ = from.varint();
    }
    if (!from.at_end() || info_.entries_added < size() || info_.entries_added > kStreamCountMax ||
        next_number_ > kNumberMax) {
        fail();
    }
}

void Stream::store_info() {
    stored_info_.clear();
    for (const std::uint64_t number : {info_.last_id.ms,
                                       info_.last_id.sequence,
                                       info_.max_deleted_id.ms,
                                       info_.max_deleted_id.sequence,
                                       info_.entries_added,
                                       next_number_}) {
        put_varint(stored_info_, number);
    }
    set_fields(stored_info_);
}

std::uint64_t Stream::take_number() {
    if (++next_number_ > kNumberMax) {
        fail();
    }
    store_info();
    return next_number_ - 1;
}

// ---- reading ----

bool Stream::decode_fields(ByteView value) {
    entry_fields_.clear();
    Decoder from(value);
    do {
        entry_fields_.push_back(from.length_prefixed());
        entry_fields_.push_back(from.length_prefixed());
    } while (from.ok() && !from.at_end());
    return from.ok() || fail();
}

StreamId Stream::id_at(std::uint64_t rank) {
    const std::optional<StreamId> id = id_of_key(entries().seek_rank(rank).value_or(Entry{}).key);
    if (!id) {
        fail();
    }
    return id.value_or(StreamId());
}

StreamId Stream::first_entry_id() {
    return size() == 0 ? StreamId() : id_at(0);
}

StreamId Stream::last_entry_id() {
    return size() == 0 ? StreamId() : id_at(size() - 1);
}

// A reader that has caught up needs no page.
Range Stream::range_of(StreamId first, StreamId last) {
    if (first > last || first > info_.last_id) {
        return {};
    }
    OrderedTree by_id(entries());
    const std::uint64_t end =
        last >= info_.last_id ? size() : by_id.count_below(key_of_id(last) + '\0');
    const std::uint64_t begin = by_id.count_below(key_of_id(first));
    return begin < end && !has_failed() ? Range{.first = begin, .count = end - begin} : Range{};
}

Range Stream::range_after(StreamId id) {
    const std::optional<StreamId> next = id.next();
    return next ? range_of(*next) : Range{};
}

std::optional<StreamFields> Stream::find(StreamId id) {
    const std::optional<ByteView> value = OrderedTree(entries()).find(key_of_id(id));
    return value && decode_fields(*value) ? std::optional<StreamFields>(entry_fields_)
                                          : std::nullopt;
}

void Stream::visit(Range range, Direction direction, Visitor visitor) {
    entries().visit(range, direction, [this, &visitor](const Entry& entry) {
        const std::optional<StreamId> id = id_of_key(entry.key);
        return id && decode_fields(entry.value) ? visitor(*id, entry_fields_) : fail();
    });
}

// Blocks are not stored. They are counted from the first entry that was ever added, and the size of
// the first entry stands for all.
std::uint64_t Stream::round_to_blocks(std::uint64_t count, TrimBlock block) {
    if (count == 0 || count >= size()) {
        return std::min(count, size());
    }
    std::uint64_t block_size = block.entries_max != 0 ? block.entries_max : kStreamCountMax;
    if (block.bytes_max != 0) {
        const std::size_t bytes = entries().seek_rank(0).value_or(Entry{}).value.size();
        block_size = std::clamp<std::uint64_t>(block.bytes_max / (bytes + 1), 1, block_size);
    }
    const std::uint64_t beyond_block = (info_.entries_added - size() + count) % block_size;
    return count - std::min(count, beyond_block);
}

// ---- writing ----

bool Stream::put(StreamId id, StreamFields fields) {
    KVSTORE_ASSERT(id != StreamId());
    KVSTORE_ASSERT(!fields.empty() && fields.size() % 2 == 0);
    Bytes value;
    for (const ByteView text : fields) {
        put_length_prefixed(value, text);
    }
    if (is_logging()) [[unlikely]] {
        log_change({.action = ElementChange::Action::kPut, .id = id, .value = value});
    }
    if (id > info_.last_id) {
        entries().append(key_of_id(id), value);
        info_.last_id = id;
    } else if (!OrderedTree(entries()).put(key_of_id(id), value)) {
        return false;
    }
    info_.entries_added = std::min(info_.entries_added + 1, kStreamCountMax);
    store_info();
    return !has_failed();
}

bool Stream::erase(StreamId id) {
    if (!OrderedTree(entries()).erase(key_of_id(id))) {
        return false;
    }
    if (is_logging()) [[unlikely]] {
        log_change({.action = ElementChange::Action::kRemove, .id = id});
    }
    info_.max_deleted_id = std::max(info_.max_deleted_id, id);
    store_info();
    return true;
}

void Stream::trim(std::uint64_t count) {
    if (is_logging() && count > 0) [[unlikely]] {
        log_change({.action = ElementChange::Action::kTrim, .id = id_at(count - 1)});
    }
    entries().erase({.count = count});
}

void Stream::set_info(const StreamInfo& info) {
    KVSTORE_ASSERT(info.entries_added >= size());
    KVSTORE_ASSERT(info.entries_added <= kStreamCountMax);
    info_ = info;
    store_info();
}

// ---- verifying ----

bool Stream::is_consistent() {
    visit({.count = size()}, Direction::kForward, [this](StreamId id, StreamFields /*fields*/) {
        return (id != StreamId() && id <= info_.last_id) || fail();
    });
    std::set<std::uint64_t> numbers;
    std::uint64_t consumer_count = 0;
    std::uint64_t pending_count = 0;
    for (auto group = ConsumerGroup::find_from(*this, {}); group;
         group = ConsumerGroup::find_from(*this, name_after(group->name()))) {
        if (!group->is_consistent(numbers)) {
            return false;
        }
        consumer_count += group->consumer_count();
        pending_count += group->pending_count();
    }
    return !has_failed() && consumer_count == consumers().size() &&
           pending_count == pending().size() && pending_count == pending_by_consumer().size();
}

}  // namespace kvstore::collection
