// What PageReader needs of a shard's storage.
#pragma once

#include <cstddef>
#include <cstdint>

#include "query/collector.h"

namespace kvstore::query {

// In the place of the number of an index: the records themselves, by key.
inline constexpr std::size_t kByKey = SIZE_MAX;

// A cursor over entries or records, and a collector for their rows.
class RowSource {
public:
    // Lasts until the cursor moves.
    struct Item {
        ByteView position{};  // the entry; the key for kByKey
        ByteView key{};
    };

    virtual ~RowSource() = default;

    // To the first item at or after `bound`. In reverse, to the last before it, or the last of all
    // if it is empty. Returns of both: false at the end, and after an error.
    virtual bool seek(std::size_t index, ByteView bound, bool is_reversed, Item* item) = 0;
    virtual bool advance(Item* item) = 0;
    [[nodiscard]] virtual Status status() const = 0;

    // Gives the row of the current item to the collector, if it exists for this query.
    virtual Status add_row() = 0;
    [[nodiscard]] virtual Collector& collector() = 0;
};

// The two ways to read a page.
enum class AccessPath : std::uint8_t { kIndex, kScan };

class ShardSource {
public:
    virtual ~ShardSource() = default;

    // Each path has a source of its own, which is the same in every call.
    [[nodiscard]] virtual RowSource& rows(AccessPath path) = 0;
    // Whether reading has to pause. The cursors need not outlast the pause.
    [[nodiscard]] virtual bool is_slice_full() const = 0;
};

}  // namespace kvstore::query
