// The changes that the next chunk of an ordered link will carry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <unordered_map>

#include "feeds/link/protocol.h"
#include "feeds/read/event.h"

namespace kvstore::feeds {

// The row of `event`, without its value. Requires: the event has a stamp.
[[nodiscard]] LinkRow row_of(const Event& event);

struct PendingRow {
    // About the bytes that the copy writes for it.
    [[nodiscard]] std::size_t cost() const;
    // Whether the row has a collection whose pages are all to be sent.
    [[nodiscard]] bool needs_all_pages() const;
    void set_page(std::uint64_t number, ByteView node);

    LinkRow row{};  // the value of a collection is its header
    // The rest is of the last collection with pages that the key has held.
    std::uint64_t source_id = 0;
    std::map<std::uint64_t, Bytes> pages{};  // an empty one is deleted
    std::size_t pages_cost = 0;
    ShardId shard{};
    Revision whole_at{};  // not 0: `pages` is not enough, and all are to be read at this revision
};

// Each write of a string has its own row, so that a feed of the copy delivers it. All other changes
// of a key become one row, since the copy applies them together.
class PendingRows {
public:
    // A collection that changes more is sent whole, so that its row fits into one operation.
    static constexpr std::size_t kCollectionCostMax = mvcc::kValueBytesMax - (64U << 10U);

    // The history shows the key as `event` has it at `revision`.
    // Requires: the event has a stamp.
    void add(const Event& event, Revision revision);
    void clear();

    [[nodiscard]] std::deque<PendingRow>& rows() { return rows_; }
    // Of the rows as they were added.
    [[nodiscard]] std::size_t cost() const { return cost_; }

private:
    std::deque<PendingRow> rows_;
    std::unordered_map<ByteView, PendingRow*> newest_;  // the keys view `rows_`
    std::size_t cost_ = 0;
};

}  // namespace kvstore::feeds
