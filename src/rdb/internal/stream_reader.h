// The value of a stream. A number in brackets is the first Encoding::kStream* that has the field.
//
//     stream    nodes; length, last id; [2] first id, highest deleted id, entries added; groups;
//               [4] producers
//     group     name, last delivered id, [2] entries read, pending entries, consumers,
//               [5] released ids
//     pending   id, delivery time, delivery count; in ascending order
//     consumer  name, seen time, [3] active time, ids of its pending entries
//
// Each plural starts with its count.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "rdb/internal/format.h"
#include "rdb/internal/input.h"
#include "rdb/internal/stream_node.h"
#include "rdb/item.h"

namespace kvstore::rdb {

// Finds the pending entries of a group by id, because its consumers list only ids. It keeps a
// sample of bounded size, and reads the rest from the input again.
class PendingIndex {
public:
    // Moves `input` past the entries.
    void read(Input& input);

    // Fails `input` if the id is missing.
    PendingEntry take(StreamId id, Input& input);

    // Whether each entry was taken exactly once. It compares sums of hashes, so a crafted input can
    // pass with a duplicate.
    [[nodiscard]] bool is_each_taken_once() const { return hash_sum_ == 0; }

private:
    struct Sample {
        StreamId id;
        std::uint64_t offset = 0;
    };

    std::uint64_t hash_sum_ = 0;  // of the entries, minus those taken
    std::uint64_t end_offset_ = 0;
    std::vector<Sample> samples_;
    std::optional<Input> cursor_;
    std::optional<StreamId> last_read_;  // the entry before `cursor_`
};

// A cursor over the items of a stream. Errors go to the input. While the input is skipping, the
// items have no meaning.
class StreamReader {
public:
    void start(Input& input, Encoding encoding);

    // Returns: false at the end, and after an error.
    [[nodiscard]] bool next(Item& item);

private:
    enum class Stage : std::uint8_t { kEntries, kGroups, kConsumers, kReleased, kDone };

    // Each returns whether it set `item`.
    bool step(Item& item);
    bool step_in_entries(Item& item);
    bool step_in_consumers(Item& item);
    bool read_producers(Item& item);

    void open_node();
    StreamInfo read_info();
    Group read_group();
    [[nodiscard]] std::optional<std::uint64_t> count_entries_up_to(StreamId id) const;
    PendingEntry read_pending();

    Input* input_ = nullptr;
    Encoding encoding_ = Encoding::kStream1;
    Stage stage_ = Stage::kDone;

    std::uint64_t nodes_left_ = 0;
    Bytes listpack_;
    StreamNode node_;
    std::uint64_t entry_count_ = 0;
    StreamId first_id_;
    StreamId previous_id_;
    StreamId last_id_;

    std::uint64_t groups_left_ = 0;
    std::uint64_t consumers_left_ = 0;
    std::uint64_t ids_left_ = 0;
    PendingIndex pending_;
    Bytes name_;  // of the current group or consumer
};

}  // namespace kvstore::rdb
