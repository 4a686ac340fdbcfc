// Names with values, in a tree of Order::kHash.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/internal/tree.h"

namespace kvstore::collection {

struct Element {
    ByteView name;
    ByteView value;
};

// Lifetime  `tree` outlives it, and nothing else moves or changes `tree` meanwhile.
//           Views last until the next call.
class HashedTree {
public:
    explicit HashedTree(Tree& tree) : tree_(&tree) {}

    [[nodiscard]] std::optional<ByteView> find(ByteView name);
    [[nodiscard]] std::optional<std::uint64_t> rank_of(ByteView name);
    // By position in the order of visit(). Requires: a rank within the size, unless it has failed.
    [[nodiscard]] Element at(std::uint64_t rank);
    // Until `visitor` returns false. Without pages the order is that of insertion.
    // The visitor may use other trees, but not this one.
    void visit(Callback<bool(Element element)> visitor);
    // Visits about `count` elements from `cursor` on; 0 is the start. Without pages it visits all.
    // An element that stays in the tree is visited once, whatever else changes between the calls.
    // If the tree loses its pages meanwhile, the last call visits some elements a second time.
    // Returns: the next cursor, below 2^63; 0 at the end.
    std::uint64_t scan(std::uint64_t cursor, std::size_t count, Callback<void(Element)> visitor);

    // Requires of both: the arguments are not views of this tree.
    // Returns: whether the name is new.
    bool put(ByteView name, ByteView value);
    // Returns: whether it was there.
    bool erase(ByteView name);

    void clear();
    // Adds elements faster than put() would, and leaves full pages. The views that
    // `element_at` returns last until its next call. The tree fails if `keep_running` returns false.
    // Requires: the names differ. Only this function has filled the tree, and with lower hashes.
    void assign(std::size_t count,
                Callback<Element(std::size_t index)> element_at,
                Callback<bool()>& keep_running);

private:
    [[nodiscard]] bool has_pages() const { return tree_->has_pages(); }
    [[nodiscard]] std::uint64_t hash_of(ByteView name) const;
    [[nodiscard]] std::optional<Entry> locate(ByteView name);
    [[nodiscard]] std::optional<Entry> locate_in_pages(ByteView name);
    [[nodiscard]] std::optional<Entry> search_leaf(ByteView name);
    [[nodiscard]] std::optional<std::size_t> lower_bound(std::uint64_t hash, ByteView name);
    template <typename Visitor>
    bool visit_from(std::size_t offset, Visitor visitor);
    void move_to_pages();

    Tree* tree_;
    // Where the last call found an element in the current leaf, or 0. A put() or erase() of that
    // element then needs no search.
    std::size_t found_offset_ = 0;
};

// Whether a root leaf is well formed, and has as many different names as it should.
[[nodiscard]] bool has_distinct_names(Root root_leaf);

}  // namespace kvstore::collection
