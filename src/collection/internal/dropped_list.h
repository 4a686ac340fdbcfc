// The page that lists subtrees which a collection has dropped, and not yet deleted.
// docs/internals/collections.md has the layout.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"

namespace kvstore::collection {

struct DroppedTree {
    std::uint64_t page = 0;  // its root
    unsigned height = 0;
    bool is_indexed = false;  // the index of a sorted set may still have its members
};

struct DroppedList {
    std::uint64_t next = 0;          // an older list; 0: there is none
    std::vector<DroppedTree> trees;  // at least one
};

[[nodiscard]] Bytes encode_dropped_list(const DroppedList& list);
// Takes any bytes. `page` is the number of the list itself.
[[nodiscard]] std::optional<DroppedList> decode_dropped_list(ByteView bytes, std::uint64_t page);

}  // namespace kvstore::collection
