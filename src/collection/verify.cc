#include <optional>
#include <utility>

#include "collection/collection.h"
#include "collection/internal/hashed_tree.h"
#include "collection/internal/sort_key.h"
#include "collection/sorted_set.h"
#include "collection/stream.h"
#include "collection/table.h"

namespace kvstore::collection {
namespace {

// Checks the nodes of one tree, in the order of a PageWalk.
class NodeChecker {
public:
    NodeChecker(Order order, std::uint64_t seed) : order_(order), seed_(seed) {}

    bool check(ByteView separator, ByteView node, std::uint64_t count) {
        // A short key is looked up only on the right of a separator that equals it.
        const bool hides_key = order_ == Order::kKey && separator.size() < kSortKeyBytesMax &&
                               last_ && last_->second == separator;
        if (!separator.empty() && (hides_key || !advance_to(Bytes(separator)))) {
            return false;
        }
        return height_of(node) == 0 ? check_leaf(node, count) : check_inner(node, count);
    }

private:
    // Separators and sort keys together never fall.
    bool advance_to(Bytes sort_key) {
        const bool is_in_order = sort_key >= bound_;
        bound_ = std::move(sort_key);
        return is_in_order;
    }

    [[nodiscard]] bool check_inner(ByteView node, std::uint64_t count) const {
        for (std::size_t offset = kFirstEntry; offset < node.size();) {
            const std::optional<Child> child = child_at(node, offset);
            const bool has_separator = order_ != Order::kPosition && offset != kFirstEntry;
            if (!child || child->count > count || child->entry.key.empty() == has_separator) {
                return false;
            }
            count -= child->count;
            offset = child->entry.end;
        }
        return count == 0 && !has_one_entry(node);
    }

    bool check_leaf(ByteView node, std::uint64_t count) {
        std::uint64_t found = 0;
        for (std::size_t offset = kFirstEntry; offset < node.size(); ++found) {
            const std::optional<Entry> entry = entry_at(node, offset);
            if (!entry || !check_key(entry->key)) {
                return false;
            }
            offset = entry->end;
        }
        return found == count;
    }

    bool check_key(ByteView key) {
        if (order_ == Order::kPosition) {
            return key.empty();
        }
        std::pair place(sort_key_of(order_, key, seed_), Bytes(key));
        const bool is_in_order = advance_to(place.first) && (!last_ || *last_ < place);
        last_ = std::move(place);
        return is_in_order;
    }

    Order order_;
    std::uint64_t seed_;
    Bytes bound_;
    std::optional<std::pair<Bytes, Bytes>> last_;  // sort key and key
};

bool verify_tree(Root root, Order order, std::uint64_t seed, PageWalk& walk) {
    if (order == Order::kHash && height_of(root.node) == 0) {
        return has_distinct_names(root);
    }
    NodeChecker checker(order, seed);
    PageWalk::Visitor check_page = [&checker](const Child& child, ByteView node) {
        return checker.check(child.entry.key, node, child.count);
    };
    return checker.check({}, root.node, root.size) && walk.visit_below(root.node, check_page);
}

// What only the type knows: the contents of its entries and fields, and how its trees relate.
bool verify_type(Type type, ByteView header, Pages& pages) {
    switch (type) {
        case Type::kTable: return Table(header, pages).is_consistent();
        case Type::kSortedSet: return SortedSet(header, pages).is_consistent();
        case Type::kStream: return Stream(header, pages).is_consistent();
        default: return true;
    }
}

}  // namespace

std::optional<std::uint64_t> verify(ByteView header, Pages& pages) {
    const std::optional<Header> decoded = decode_header(header);
    if (!decoded) {
        return std::nullopt;
    }
    const Layout& layout = layout_of(decoded->type);
    PageWalk walk(decoded->paging, pages);
    for (std::size_t tree = 0; tree < layout.tree_count; ++tree) {
        if (!verify_tree(decoded->roots[tree], layout.orders[tree], decoded->paging.seed, walk)) {
            return std::nullopt;
        }
    }
    const bool is_complete = walk.visit_dropped([&](std::uint64_t, ByteView, bool is_indexed) {
        return !is_indexed || decoded->type == Type::kSortedSet;
    });
    const Paging& paging = decoded->paging;
    if (!is_complete || (paging.has_bytes && paging.bytes != walk.byte_count()) ||
        !verify_type(decoded->type, header, pages)) {
        return std::nullopt;
    }
    return walk.page_count();
}

}  // namespace kvstore::collection
