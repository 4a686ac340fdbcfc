// Keys with values, in a tree of Order::kKey.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "collection/internal/tree.h"

namespace kvstore::collection {

// Keys are in byte order. A range of keys is found as two ranks, and then visited or erased through
// the Tree. This class has no state, so both can be used in any order.
//
// A lookup reads one node of each height. If several leaves have keys that share their first
// kSortKeyBytesMax bytes, it adds a binary search among those leaves.
class OrderedTree {
public:
    explicit OrderedTree(Tree& tree) : tree_(&tree) {}

    // The view lasts until the tree is used again.
    [[nodiscard]] std::optional<ByteView> find(ByteView key);
    // The first entry whose key is not smaller. Its views last as above.
    [[nodiscard]] std::optional<Entry> find_from(ByteView key);
    // The number of smaller keys, which is the rank of `key` if it is there.
    [[nodiscard]] std::uint64_t count_below(ByteView key);

    // Requires of both: the arguments are not views of this tree.
    // Returns: whether the key is new.
    bool put(ByteView key, ByteView value);
    // Returns: whether it was there.
    bool erase(ByteView key);

private:
    [[nodiscard]] bool seek_leaf(ByteView key);
    // Goes to the leaf, and returns where the key is or would be. Nullopt: the tree has failed.
    [[nodiscard]] std::optional<Gap> locate(ByteView key);
    // Nullopt: the entry at `gap` has another key, or there is none.
    [[nodiscard]] std::optional<Entry> entry_of(ByteView key, Gap gap) const;

    Tree* tree_;
};

}  // namespace kvstore::collection
