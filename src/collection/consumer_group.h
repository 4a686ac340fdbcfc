// A consumer group of a stream: its position, its consumers and its pending entries.
#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "base/bytes.h"
#include "collection/range.h"
#include "collection/stream.h"
#include "collection/stream_items.h"

namespace kvstore::collection {

// The smallest name that is greater than `name`, to continue a walk.
[[nodiscard]] inline Bytes name_after(ByteView name) {
    return Bytes(name) + '\0';
}

// Results are copies, so a walk may change what it passes. A function with `from` returns the first
// match at or after that name or id. Each lookup takes O(log n).
//
// Requires  New names have at most kStreamNameBytesMax bytes.
// Lifetime  Within that of its stream. It keeps the position, so use one object for each group.
class ConsumerGroup {
public:
    [[nodiscard]] static std::optional<ConsumerGroup> find(Stream& stream, ByteView name);
    [[nodiscard]] static std::optional<ConsumerGroup> find_from(Stream& stream, ByteView from);
    // Requires: the stream has no group of this name.
    static ConsumerGroup create(Stream& stream, ByteView name, const GroupPosition& position);
    // Also erases its consumers and pending entries. Requires: it is the last call.
    void destroy();

    [[nodiscard]] const Bytes& name() const { return name_; }
    [[nodiscard]] const GroupPosition& position() const { return position_; }
    // Requires: it counts at most kStreamCountMax entries.
    void set_position(const GroupPosition& position);
    // The number of entries that it has yet to read. Nullopt: deletions have made that unknown.
    [[nodiscard]] std::optional<std::uint64_t> lag();

    struct Delivery {
        std::uint64_t count_max = kStreamCountMax;
        // The entries become pending for it. Nullopt: they count as acknowledged.
        std::optional<ByteView> consumer{};
        std::uint64_t now_ms = 0;
    };
    // Visits the entries after the position, and moves it past them. Returns: their number.
    // The stream fails if the consumer does not exist.
    std::uint64_t deliver(const Delivery& delivery, Stream::Visitor visitor);

    // ---- consumers ----

    [[nodiscard]] std::uint64_t consumer_count();
    [[nodiscard]] std::optional<Consumer> find_consumer(ByteView name);
    [[nodiscard]] std::optional<Consumer> find_consumer_from(ByteView from);
    // Returns: whether it is new.
    bool put_consumer(const Consumer& consumer);
    // Also erases its pending entries. The stream fails if `keep_running` returns false.
    // Returns: their number; nullopt: there is no such consumer.
    std::optional<std::uint64_t> erase_consumer(ByteView name, Callback<bool()> keep_running);

    // ---- pending entries; without `consumer`, those of all ----

    [[nodiscard]] std::uint64_t pending_count(std::optional<ByteView> consumer = {});
    [[nodiscard]] std::optional<PendingEntry> find_pending(StreamId id);
    // Finds nothing without `from`, so a walk can pass StreamId::next().
    [[nodiscard]] std::optional<PendingEntry> find_pending_from(
        std::optional<StreamId> from, std::optional<ByteView> consumer = {});
    // 0-0 if there is none.
    [[nodiscard]] StreamId last_pending_id();
    // Takes the entry from its old consumer, if any. The stream fails if the new one does not exist.
    // Returns: whether it is new.
    bool put_pending(const PendingEntry& entry);
    // Returns: whether it was there.
    bool erase_pending(StreamId id);

private:
    friend class Stream;

    ConsumerGroup(Stream& stream, ByteView name, std::uint64_t number);

    [[nodiscard]] static std::optional<ConsumerGroup> decode(Stream& stream,
                                                             ByteView name,
                                                             ByteView value);
    [[nodiscard]] std::optional<std::uint64_t> number_of(ByteView consumer);
    [[nodiscard]] Bytes index_key(ByteView consumer, StreamId id);
    // Adds its own number and those of its consumers to `numbers`, where they must be new.
    [[nodiscard]] bool is_consistent(std::set<std::uint64_t>& numbers);

    Stream* stream_;
    Bytes name_;
    std::uint64_t number_;
    Bytes prefix_;  // of its keys in the trees of consumers and pending entries
    GroupPosition position_;
};

}  // namespace kvstore::collection
