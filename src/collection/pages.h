// Where a collection keeps the nodes that do not fit into its header.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"

namespace kvstore::collection {

struct PageAddress {
    std::uint64_t id = 0;      // of the collection; never 0
    std::uint64_t number = 0;  // from 1 on; 0 is the drop marker, which the shard writes
};

// The pages of one key.
class Pages {
public:
    // The view lasts until the next read with that `slot`, or until the page is written or erased.
    // Each height of each tree has a slot. Those of the first tree are its heights.
    // Nullopt: it is missing or not at hand. The collection then fails.
    virtual std::optional<ByteView> read(PageAddress page, unsigned slot) = 0;
    // `node` is copied. It is not a view that read() returned.
    virtual void write(PageAddress page, ByteView node) = 0;
    // The same for a page that has never existed, which therefore need not be looked up.
    virtual void add(PageAddress page, ByteView node) = 0;
    virtual void erase(PageAddress page) = 0;
    virtual std::uint64_t random() = 0;
    // Whether the collection may begin to count its bytes, and to drop subtrees.
    [[nodiscard]] virtual bool allows_level_4() const { return false; }

protected:
    ~Pages() = default;
};

}  // namespace kvstore::collection
