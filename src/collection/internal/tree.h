// A B+-tree whose inner entries count the elements below them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/internal/layout.h"
#include "collection/internal/node.h"
#include "collection/internal/node_buffer.h"
#include "collection/internal/page_space.h"
#include "collection/range.h"

namespace kvstore::collection {

// What a header stores of one tree.
struct Root {
    ByteView node = kEmptyLeaf;
    std::uint64_t size = 0;  // the number of elements
};

// The tree finds leaves and ranks. HashedTree and OrderedTree find the place of a key in a leaf.
// It holds one node of each height: the path to the current leaf. A changed node is written when
// the path leaves it.
//
// After a failure, moves fail, and the caller makes no more changes of the current leaf.
//
// Lifetime    `root` and `space` outlive it.
// Invariants  A page that is a leaf has an entry, and an inner node has two.
//             A leaf page of several entries has at most bytes_max(0) bytes.
//             The sort keys of a leaf lie between its separators, both included.
class Tree {
public:
    struct Options {
        unsigned number = 0;  // among the trees of its collection
        Order order = Order::kPosition;
        std::size_t root_leaf_max = 0;  // at least `page_max`
    };

    // Requires: `root` has a height of at most kHeightMax.
    Tree(PageSpace& space, Root root, Options options)
        : space_(&space), options_(options), size_(root.size), root_(root.node) {
        if (height_of(root.node) > 0) {
            make_path();
        }
    }

    [[nodiscard]] bool has_failed() const { return space_->has_failed; }
    // Returns: false, for the caller to return.
    bool fail() {
        space_->has_failed = true;
        return false;
    }

    [[nodiscard]] std::uint64_t size() const { return has_failed() ? 0 : size_; }
    [[nodiscard]] unsigned height() const { return static_cast<unsigned>(path_.size()); }
    [[nodiscard]] bool has_pages() const { return !path_.empty(); }
    [[nodiscard]] const Paging& paging() const { return space_->paging; }
    [[nodiscard]] ByteView root() const { return root_.node(); }

    // ---- by rank ----
    // These require ranks within size(), unless the tree has failed. Arguments are not views of it.

    // Goes to the leaf of an element, and returns the element. Nullopt: the tree has failed.
    [[nodiscard]] std::optional<Entry> seek_rank(std::uint64_t rank);
    // Until `visitor` returns false. It may use the other trees of the collection.
    void visit(Range range, Direction direction, Callback<bool(const Entry& entry)> visitor);
    // Requires: `key` sorts after all keys. Appends need no search, and leave full pages.
    void append(ByteView key, ByteView value);
    // Once the space has spent its work, it drops whole subtrees, so its cost follows the height.
    // `unindex` gets the other entries now, and may use the other trees. Null: they have no index.
    void erase(Range range, PageSpace::OnErased* unindex = nullptr);

    // ---- by leaf ----
    // Moves return false if the tree fails.

    // A root leaf is always current. Another leaf is current from a move until a change.
    [[nodiscard]] ByteView leaf() const { return level_at(0).node(); }
    // The rank of the current leaf's first element.
    [[nodiscard]] std::uint64_t rank_of_leaf();

    // Goes to the first or the last of the leaves that may hold `sort_key`.
    [[nodiscard]] bool seek(ByteView sort_key, Side side = Side::kBeforeEqual);
    // Also returns false if there is no leaf in that direction.
    [[nodiscard]] bool next_leaf(Direction direction = Direction::kForward);
    // Whether the next leaf may hold `sort_key` too.
    [[nodiscard]] bool continues_in_next_leaf(ByteView sort_key) const;

    // Changes of the current leaf. `key` and `value` are not views of the tree.

    void insert(std::size_t offset, ByteView key, ByteView value);
    // Changes inner nodes only if the leaf must split.
    void replace(const Entry& old, ByteView key, ByteView value);
    void erase(const Entry& old);

    // With Order::kHash, the root leaf is unsorted, so the caller must move it into pages.
    [[nodiscard]] bool must_split_root_leaf() const {
        return root().size() > options_.root_leaf_max && !has_pages() && size() > 1;
    }
    // Gives the collection an id and a seed, unless it has them.
    void ensure_id();
    // `sorted` is the root leaf with its entries in order.
    void split_root_leaf(ByteView sorted);

    // Writes the changed pages.
    void flush() {
        is_appending_ = false;
        for (Level& level : path_) {
            flush(level);
        }
    }

private:
    // An end of the whole tree. Queues change only there, so their pages need no room to spare.
    enum class End : std::uint8_t { kNone, kFront, kBack };

    struct Level : NodeBuffer {
        using NodeBuffer::NodeBuffer;
        void clear() {
            page = 0;
            reset();
        }

        std::uint64_t page = 0;       // 0: the root, or no node
        std::size_t stored_size = 0;  // of the page, before the changes that it buffers
        std::size_t followed = 0;     // the offset of the entry that leads to the current leaf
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

    // A larger page splits. The leaves of a list are rarely rewritten once they are full, so they are
    // larger, which saves the memory of every second record.
    [[nodiscard]] std::size_t bytes_max(unsigned height) const {
        return space_->page_max * (height == 0 && options_.order == Order::kPosition ? 2 : 1);
    }

    void make_path();
    [[nodiscard]] std::optional<ByteView> read(std::uint64_t page, unsigned height);
    bool follow(unsigned height, std::size_t offset);
    [[nodiscard]] std::optional<Child> seek_parent(std::uint64_t& rank);
    [[nodiscard]] bool is_leaf_at(End end) const;
    void visit_forward(std::size_t offset, Callback<bool(const Entry& entry)>& visitor);
    void visit_backward(std::size_t end, Callback<bool(const Entry& entry)>& visitor);
    void flush(Level& level);

    // `changed_height` is that of the node that has gained or lost entries.
    bool change_size(std::int64_t change, unsigned changed_height = 0) {
        size_ += static_cast<std::uint64_t>(change);
        return !has_pages() || count_along_path(change, changed_height);
    }
    bool count_along_path(std::int64_t change, unsigned changed_height);
    void insert(std::size_t offset, ByteView key, ByteView value, End end);
    void insert_as_new_leaf(std::size_t offset, ByteView key, ByteView value);
    void finish_growth(End end) {
        is_appending_ = false;
        if (has_pages() || must_split_root_leaf()) {
            split_large_nodes(end);
        }
    }
    void split_large_nodes(End end);
    void split_if_large(unsigned height, End end) {
        const Level& level = path_[height];
        if (level.node().size() > bytes_max(height) && level.is_changed() && !has_failed()) {
            split(height, end);
        }
    }
    void split(unsigned height, End end);
    void split_root(End end);
    [[nodiscard]] std::vector<Piece> plan_split(ByteView node, std::size_t piece_max, End end);
    [[nodiscard]] Bytes write_pieces(const Level& level,
                                     const std::vector<Piece>& pieces,
                                     Child old);
    [[nodiscard]] Bytes separator_between(ByteView left_key, ByteView right_key) const;

    [[nodiscard]] std::uint64_t erase_in_one_leaf(Range range, PageSpace::OnErased* unindex);
    [[nodiscard]] std::uint64_t drop_subtree(Range range, bool is_at_an_end, bool is_indexed);
    void remove_child(unsigned height, std::size_t offset);
    void finish_erase(std::uint64_t count, bool is_at_an_end, unsigned changed_height = 0);
    void rebalance(bool is_at_an_end, unsigned changed_height);
    void merge_if_small(unsigned height, std::size_t small_below);
    void lower_root();

    PageSpace* space_;
    Options options_;
    std::uint64_t size_;
    Level root_;
    std::vector<Level> path_;  // by height, without the root
    // The last change was an append() that moved no entry, so the path still leads to the last leaf.
    bool is_appending_ = false;
    // The leaves that next_leaf() has left since the last seek. Corrupt nodes that share children
    // could otherwise make a few pages look like exponentially many.
    std::optional<std::set<std::uint64_t>> passed_;
};

}  // namespace kvstore::collection
