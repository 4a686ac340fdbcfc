// The pages that the trees of one collection share: their numbers, their bytes, and those that wait
// to be deleted.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/internal/dropped_list.h"
#include "collection/internal/node.h"
#include "collection/pages.h"

namespace kvstore::collection {

// What a collection has once it has needed a page. Before that, all fields are 0.
struct Paging {
    std::uint64_t id = 0;
    std::uint64_t seed = 0;  // of its sort keys
    std::uint64_t next_page = 0;
    std::uint64_t dropped = 0;  // the page of its newest DroppedList; 0: it has none
    std::uint64_t bytes = 0;    // of all its pages; meaningless without `has_bytes`
    bool has_bytes = false;
};

[[nodiscard]] std::uint64_t draw_id(Pages& pages);

// Nullopt: it is missing, or is no node of that height. Heights fall by one with each step, so no
// path has a cycle.
[[nodiscard]] inline std::optional<ByteView> read_node(
    Pages& pages, const Paging& paging, std::uint64_t page, unsigned height, unsigned slot) {
    if (page >= paging.next_page) {
        return std::nullopt;
    }
    const std::optional<ByteView> node = pages.read({.id = paging.id, .number = page}, slot);
    if (!node || node->size() <= kFirstEntry || height_of(*node) != height) {
        return std::nullopt;
    }
    return node;
}

// The units of NodeSizes::erase_work_max.
[[nodiscard]] constexpr std::uint64_t work_of_page(std::size_t bytes) {
    return 1 + (bytes / 1024);
}
inline constexpr std::uint64_t kWorkOfIndexEntry = 2;

struct PageSpace {
    // Gets an entry of a leaf that is erased. Returns: false to fail the collection.
    using OnErased = Callback<bool(const Entry& entry)>;

    // Returns: the number of the new page.
    std::uint64_t add(ByteView node);
    // `stored_size` is that of the page before the call.
    void write(std::uint64_t page, ByteView node, std::size_t stored_size) {
        paging.bytes += node.size() - std::min<std::uint64_t>(stored_size, paging.bytes);
        pages->write({.id = paging.id, .number = page}, node);
    }
    void erase(std::uint64_t page, std::size_t stored_size);

    void spend(std::uint64_t work) { work_left -= std::min(work, work_left); }
    // Deletes dropped pages until `work_left` is spent. `unindex` gets the entries that the index of
    // a sorted set may still have.
    void delete_dropped(OnErased& unindex);
    // Stores `dropped` as the newest list.
    void store_dropped();

    Pages* pages = nullptr;
    Paging paging;
    std::size_t page_max = 0;
    std::uint64_t work_left = 0;         // of erasing; after that, subtrees are dropped
    std::uint64_t added_work = 0;        // that deleting the added pages would take
    std::vector<DroppedTree> dropped{};  // by this command
    bool has_failed = false;
};

// Visits the pages of a collection, parents first and from left to right. Decodes no leaf.
class PageWalk {
public:
    // Gets a page with the entry that leads to it.
    using Visitor = Callback<bool(const Child& child, ByteView node)>;
    // `is_indexed` holds only for leaves.
    using DroppedVisitor = Callback<bool(std::uint64_t page, ByteView bytes, bool is_indexed)>;

    PageWalk(const Paging& paging, Pages& pages) : paging_(paging), pages_(&pages) {}

    // Both return false if a page is missing, malformed or reached twice, or `visitor` returns false.
    [[nodiscard]] bool visit_below(ByteView node, Visitor& visitor);
    // The lists of dropped subtrees, and the pages of those subtrees.
    [[nodiscard]] bool visit_dropped(DroppedVisitor visitor);

    [[nodiscard]] std::size_t page_count() const { return seen_.size(); }
    [[nodiscard]] std::uint64_t byte_count() const { return byte_count_; }

private:
    [[nodiscard]] bool visit(const Child& child, unsigned height, Visitor& visitor);

    Paging paging_;
    Pages* pages_;
    std::set<std::uint64_t> seen_;
    std::uint64_t byte_count_ = 0;
};

}  // namespace kvstore::collection
