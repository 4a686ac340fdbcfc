// A B+-tree whose inner entries count the elements below them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/internal/node.h"
#include "collection/pages.h"

namespace kvstore::collection {

// What a collection has once it has needed a page. Before that, all fields are 0.
struct Paging {
    std::uint64_t id = 0;
    std::uint64_t seed = 0;  // of its sort keys
    std::uint64_t next_page = 0;
};

// Gives the bytes by which a key is ordered. Separators are prefixes of them. Different keys may
// have equal sort keys, so a leaf's sort keys lie between its separators, both included.
using SortKeyOf = Bytes (*)(ByteView key, std::uint64_t seed);

// The tree finds leaves, and its caller finds the place within a leaf. It holds one node of each
// height: the path to the current leaf. A changed node is written when the path leaves it.
//
// After a failure only has_failed() has a meaning, and the caller makes no more changes.
//
// Lifetime    `root` and `pages` outlive it, and nothing else uses `pages` meanwhile.
// Invariants  A page that is a leaf has an entry, and an inner node has two.
//             A leaf page of several entries has at most `page_max` bytes.
class Tree {
public:
    struct Options {
        std::size_t page_max = 0;
        SortKeyOf sort_key_of = nullptr;
    };

    // Requires: `root` has a height of at most kHeightMax.
    Tree(ByteView root, std::uint64_t size, Paging paging, Pages& pages, Options options);

    [[nodiscard]] bool has_failed() const { return has_failed_; }
    // Returns: false, for the caller to return.
    bool fail() {
        has_failed_ = true;
        return false;
    }

    [[nodiscard]] std::uint64_t size() const { return size_; }
    [[nodiscard]] unsigned height() const { return static_cast<unsigned>(path_.size()); }
    [[nodiscard]] const Paging& paging() const { return paging_; }
    [[nodiscard]] ByteView root() const { return root_.node(); }
    // A root leaf is always current. Another leaf is current from a move until a change.
    [[nodiscard]] ByteView leaf() const { return level_at(0).node(); }

    // Moves. They return false or nullopt if the tree fails.

    // Goes to the first leaf that may hold `sort_key`.
    [[nodiscard]] bool seek(ByteView sort_key);
    // Goes to the leaf of an element, and returns the element.
    [[nodiscard]] std::optional<Entry> seek_rank(std::uint64_t rank);
    // Also returns false at the last leaf.
    [[nodiscard]] bool next_leaf();
    // Whether the next leaf may hold `sort_key` too.
    [[nodiscard]] bool continues_in_next_leaf(ByteView sort_key) const;

    // Changes of the current leaf. `key` and `value` are not views of the tree.
    // A root leaf grows without a limit, until split_root_leaf().

    void insert(std::size_t offset, ByteView key, ByteView value);
    // Changes inner nodes only if the leaf must split.
    void replace(const Entry& old, ByteView key, ByteView value);
    void erase(const Entry& old);
    // Moves the root leaf into pages. `sorted` is that leaf with its entries in order.
    void split_root_leaf(Bytes sorted, Paging paging);

    // Writes the changed pages.
    void flush();

private:
    struct Level {
        [[nodiscard]] ByteView node() const { return is_changed ? ByteView(changed) : stored; }
        // Replaces the bytes from `begin` to `end` by `size` bytes, which the caller fills in.
        char* make_room(std::size_t begin, std::size_t end, std::size_t size);
        // Requires: `entries` is not a view of this node.
        void replace(std::size_t begin, std::size_t end, ByteView entries);
        void clear();

        std::uint64_t page = 0;  // 0: the root, or no node
        ByteView stored;
        Bytes changed;
        bool is_changed = false;
        std::size_t followed = 0;  // the offset of the entry that leads to the current leaf
    };

    // The entries that one page gets in a split.
    struct Piece {
        std::size_t begin = kFirstEntry;
        std::size_t end = kFirstEntry;
        std::uint64_t count = 0;  // of elements
        ByteView last_key;
    };

    [[nodiscard]] const Level& level_at(unsigned height) const {
        return height < path_.size() ? path_[height] : root_;
    }
    [[nodiscard]] Level& level_at(unsigned height) {
        return height < path_.size() ? path_[height] : root_;
    }

    bool follow(unsigned height, std::size_t offset);
    void flush(Level& level);
    bool count_along_path(int change);
    void insert_as_new_leaf(std::size_t offset, ByteView key, ByteView value);
    void split_large_nodes();
    void split(unsigned height);
    void split_root();
    [[nodiscard]] std::vector<Piece> plan_split(ByteView node);
    [[nodiscard]] Bytes write_pieces(ByteView node, const std::vector<Piece>& pieces, Child old);
    [[nodiscard]] Bytes separator_between(ByteView left_key, ByteView right_key) const;
    void merge_if_small(unsigned height);
    void lower_root();

    Pages* pages_;
    Options options_;
    Paging paging_;
    std::uint64_t size_;
    Level root_;
    std::vector<Level> path_;  // by height, without the root
    // The leaves that next_leaf() has left since the last seek. Corrupt nodes that share children
    // could otherwise make a few pages look like exponentially many.
    std::set<std::uint64_t> passed_;
    bool has_failed_ = false;
};

// Gives each page below `root` to `visitor`, parents first and from left to right, with the entry
// that leads to it. Decodes no leaf.
// Returns: false if a page is missing, malformed or reached twice, or `visitor` returns false.
[[nodiscard]] bool visit_pages(ByteView root,
                               const Paging& paging,
                               Pages& pages,
                               Callback<bool(const Child& child, ByteView node)> visitor);

}  // namespace kvstore::collection
