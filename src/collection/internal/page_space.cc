#include "collection/internal/page_space.h"

#include <utility>

#include "collection/internal/layout.h"

namespace kvstore::collection {
namespace {

// Behind the slots of the trees, whose views must last meanwhile.
constexpr unsigned kSpareSlot = kTreesMax * kHeightMax;

struct StoredList {
    DroppedList list;
    ByteView bytes;  // as Pages::read() returns them
};

std::optional<StoredList> read_list(Pages& pages, const Paging& paging, std::uint64_t page) {
    const std::optional<ByteView> bytes = pages.read({.id = paging.id, .number = page}, kSpareSlot);
    std::optional<DroppedList> list = bytes ? decode_dropped_list(*bytes, page) : std::nullopt;
    if (!list) {
        return std::nullopt;
    }
    return StoredList{.list = *std::move(list), .bytes = *bytes};
}

// Replaces the last subtree of `trees` by its children. Returns: false if it is damaged.
bool delete_last_root(PageSpace& space,
                      std::vector<DroppedTree>& trees,
                      PageSpace::OnErased& unindex) {
    const DroppedTree tree = trees.back();
    trees.pop_back();
    const std::optional<ByteView> node =
        read_node(*space.pages, space.paging, tree.page, tree.height, kSpareSlot);
    if (!node) {
        return false;
    }
    for (std::size_t offset = kFirstEntry; tree.height > 0 && offset < node->size();) {
        const std::optional<Child> child = child_at(*node, offset);
        if (!child || child->page == 0) {
            return false;
        }
        trees.push_back(
            {.page = child->page, .height = tree.height - 1, .is_indexed = tree.is_indexed});
        offset = child->entry.end;
    }
    const bool has_members = tree.height == 0 && tree.is_indexed;
    for (std::size_t offset = kFirstEntry; has_members && offset < node->size();) {
        const std::optional<Entry> entry = entry_at(*node, offset);
        if (!entry || !unindex(*entry)) {
            return false;
        }
        space.spend(kWorkOfIndexEntry);
        offset = entry->end;
    }
    space.spend(work_of_page(node->size()));
    space.erase(tree.page, node->size());
    return true;
}

}  // namespace

std::uint64_t draw_id(Pages& pages) {
    return std::max<std::uint64_t>(pages.random(), 1);
}

std::uint64_t PageSpace::add(ByteView node) {
    paging.bytes += node.size();
    added_work += work_of_page(node.size());
    pages->add({.id = paging.id, .number = paging.next_page}, node);
    return paging.next_page++;
}

void PageSpace::erase(std::uint64_t page, std::size_t stored_size) {
    paging.bytes -= std::min<std::uint64_t>(stored_size, paging.bytes);
    pages->erase({.id = paging.id, .number = page});
}

void PageSpace::delete_dropped(OnErased& unindex) {
    while (paging.dropped != 0 && work_left > 0 && !has_failed) {
        std::optional<StoredList> stored = read_list(*pages, paging, paging.dropped);
        if (!stored) {
            has_failed = true;
            return;
        }
        const std::size_t stored_size = stored->bytes.size();
        DroppedList& list = stored->list;
        while (!list.trees.empty() && work_left > 0) {
            if (!delete_last_root(*this, list.trees, unindex) || has_failed) {
                has_failed = true;
                return;
            }
        }
        if (list.trees.empty()) {
            erase(std::exchange(paging.dropped, list.next), stored_size);
        } else {
            write(paging.dropped, encode_dropped_list(list), stored_size);
        }
    }
}

void PageSpace::store_dropped() {
    paging.dropped =
        add(encode_dropped_list({.next = paging.dropped, .trees = std::exchange(dropped, {})}));
}

bool PageWalk::visit(const Child& child, unsigned height, Visitor& visitor) {
    const std::optional<ByteView> node =
        seen_.insert(child.page).second ? read_node(*pages_, paging_, child.page, height, height)
                                        : std::nullopt;
    byte_count_ += node ? node->size() : 0;
    return node && visitor(child, *node) && visit_below(*node, visitor);
}

bool PageWalk::visit_below(ByteView node, Visitor& visitor) {
    const unsigned height = height_of(node);
    for (std::size_t offset = kFirstEntry; height > 0 && offset < node.size();) {
        const std::optional<Child> child = child_at(node, offset);
        if (!child || !visit(*child, height - 1, visitor)) {
            return false;
        }
        offset = child->entry.end;
    }
    return true;
}

bool PageWalk::visit_dropped(DroppedVisitor visitor) {
    for (std::uint64_t page = paging_.dropped; page != 0;) {
        const std::optional<StoredList> stored = read_list(*pages_, paging_, page);
        if (!stored || !seen_.insert(page).second ||
            !visitor(page, stored->bytes, /*is_indexed=*/false)) {
            return false;
        }
        byte_count_ += stored->bytes.size();
        for (const DroppedTree& tree : stored->list.trees) {
            Visitor visit_node = [&](const Child& child, ByteView node) {
                return visitor(child.page, node, tree.is_indexed && height_of(node) == 0);
            };
            if (!visit({.entry = {}, .page = tree.page}, tree.height, visit_node)) {
                return false;
            }
        }
        page = stored->list.next;
    }
    return true;
}

}  // namespace kvstore::collection
