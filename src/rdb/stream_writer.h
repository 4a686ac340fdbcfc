// Writes the output of DUMP for a stream.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "rdb/item.h"

namespace kvstore::rdb {

// Builds the payload in memory, and copies all arguments. Redis 7.0 accepts the payload, unless a
// consumer has an `active_at_ms` other than its `seen_at_ms`. That needs Redis 7.2 or Valkey.
class StreamWriter {
public:
    // `fields` has a name and a value for each field.
    //
    // Requires: at least one field. Ids ascend.
    void add_entry(StreamId id, std::span<const ByteView> fields);

    void add_group(const Group& group);

    // These add to the last group, in any order. A pending entry creates its consumer if needed.
    //
    // Requires: a group was added.
    void add_consumer(const Consumer& consumer);
    void add_pending(const PendingEntry& entry);

    // The approximate size of the payload so far.
    [[nodiscard]] std::size_t size() const { return nodes_.size() + node_.bytes.size() + rest_; }

    [[nodiscard]] Bytes finish(const StreamInfo& info) &&;

private:
    struct Node {
        StreamId first_id;
        std::vector<Bytes> names;  // of the first entry's fields
        Bytes bytes;               // the listpack elements of the entries
        std::size_t element_count = 0;
        std::size_t entry_count = 0;
    };
    struct Delivery {
        StreamId id;
        std::int64_t at_ms = 0;
        std::uint64_t count = 0;
    };
    struct ConsumerState {
        std::int64_t seen_at_ms = 0;
        std::int64_t active_at_ms = 0;
        std::vector<StreamId> pending;
    };
    struct GroupState {
        Bytes name;
        StreamId last_delivered_id;
        std::optional<std::uint64_t> entries_read;
        std::vector<Delivery> pending;
        std::map<Bytes, ConsumerState> consumers;
    };

    void close_node();
    ConsumerState& consumer_named(ByteView name);
    void put_group(Bytes& to, GroupState& group) const;

    Bytes nodes_;
    std::uint64_t node_count_ = 0;
    Node node_;
    std::uint64_t length_ = 0;
    StreamId first_id_;
    std::vector<GroupState> groups_;
    bool has_active_times_ = false;
    std::size_t rest_ = 0;  // an estimate of the groups' bytes
};

}  // namespace kvstore::rdb
