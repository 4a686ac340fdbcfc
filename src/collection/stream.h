// A stream: entries in the order of their ids. consumer_group.h has its groups.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/collection.h"
#include "collection/range.h"
#include "collection/stream_items.h"

namespace kvstore::collection {

// A name and a value for each field of an entry. Names may repeat.
using StreamFields = std::span<const ByteView>;

// Approximate trimming removes only whole blocks of consecutive entries. 0: no limit.
struct TrimBlock {
    std::uint64_t entries_max = 0;
    std::uint64_t bytes_max = 0;
};

// size() is the number of entries. A stream without any still exists.
// Requires of all functions: ranks are within size(), unless the stream has failed.
class Stream final : public Collection {
public:
    using Visitor = Callback<bool(StreamId id, StreamFields fields)>;

    Stream(ByteView header, Pages& pages, NodeSizes sizes = {});

    // Whether it was opened with a header.
    [[nodiscard]] bool exists() const { return exists_; }
    [[nodiscard]] const StreamInfo& info() const { return info_; }
    [[nodiscard]] std::uint64_t group_count() { return groups().size(); }

    // These two return 0-0 if there is no entry.
    [[nodiscard]] StreamId first_entry_id();
    [[nodiscard]] StreamId last_entry_id();
    // The entries from `first` to `last`, both included.
    [[nodiscard]] Range range_of(StreamId first, StreamId last = kStreamIdMax);
    [[nodiscard]] Range range_after(StreamId id);
    [[nodiscard]] std::optional<StreamFields> find(StreamId id);
    // Until `visitor` returns false.
    void visit(Range range, Direction direction, Visitor visitor);
    // How many of the first `count` entries are in whole blocks. It writes nothing.
    [[nodiscard]] std::uint64_t round_to_blocks(std::uint64_t count, TrimBlock block);

    // Adds or replaces an entry, and updates info(). Returns: whether it is new.
    // Requires: `id` is not 0-0, and there is a field.
    bool put(StreamId id, StreamFields fields);
    // Returns: whether it was there.
    bool erase(StreamId id);
    // Erases the first `count` entries. It reads only the leaf where they end.
    void trim(std::uint64_t count);
    // Requires: it covers last_entry_id() and size(), and counts at most kStreamCountMax entries.
    void set_info(const StreamInfo& info);

    // Whether everything is well formed, and the trees agree.
    [[nodiscard]] bool is_consistent();

private:
    friend class ConsumerGroup;

    [[nodiscard]] Tree& entries() { return tree(0); }
    [[nodiscard]] Tree& groups() { return tree(1); }
    [[nodiscard]] Tree& consumers() { return tree(2); }
    [[nodiscard]] Tree& pending() { return tree(3); }
    [[nodiscard]] Tree& pending_by_consumer() { return tree(4); }

    [[nodiscard]] StreamId id_at(std::uint64_t rank);
    [[nodiscard]] bool decode_fields(ByteView value);
    // Groups and consumers get numbers, which keep the keys of pending entries short.
    [[nodiscard]] std::uint64_t take_number();
    void store_info();

    bool exists_;
    StreamInfo info_;
    std::uint64_t next_number_ = 0;
    Bytes stored_info_;
    std::vector<ByteView> entry_fields_;  // of the entry that was read last
};

}  // namespace kvstore::collection
