// With pages, elements are ordered by a seeded hash of their names, and then by name. Hashes are not
// stored: a lookup compares names, and an insert hashes the few names of a binary search.
#include "collection/internal/hashed_tree.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/coding.h"
#include "collection/internal/sort_key.h"
#include "collection/sort_in_steps.h"

namespace kvstore::collection {
namespace {

constexpr std::uint64_t kHashMax = (std::uint64_t{1} << 63U) - 1;

// Returns: nullopt if `leaf` is malformed or has a name twice.
std::optional<std::vector<std::pair<std::uint64_t, Entry>>> sort_by_hash(ByteView leaf,
                                                                         std::uint64_t seed) {
    std::vector<std::pair<std::uint64_t, Entry>> entries;
    for (std::size_t offset = kFirstEntry; offset < leaf.size();) {
        const std::optional<Entry> entry = entry_at(leaf, offset);
        if (!entry) {
            return std::nullopt;
        }
        entries.emplace_back(hash_of_name(entry->key, seed), *entry);
        offset = entry->end;
    }
    const auto place = [](const auto& hashed) {
        return std::pair(hashed.first, hashed.second.key);
    };
    std::ranges::sort(entries, {}, place);
    if (std::ranges::adjacent_find(entries, {}, place) != entries.end()) {
        return std::nullopt;
    }
    return entries;
}

}  // namespace

bool has_distinct_names(Root root_leaf) {
    const auto entries = sort_by_hash(root_leaf.node, /*seed=*/0);
    return entries && entries->size() == root_leaf.size;
}

std::uint64_t HashedTree::hash_of(ByteView name) const {
    return hash_of_name(name, tree_->paging().seed);
}

// Goes to the leaf that has `name`, or would get it.
std::optional<Entry> HashedTree::locate(ByteView name) {
    const std::size_t found_before = std::exchange(found_offset_, 0);
    if (tree_->has_failed()) {
        return std::nullopt;
    }
    if (found_before != 0) {
        const std::optional<Entry> entry = entry_at(tree_->leaf(), found_before);
        if (are_equal(entry->key, name)) {
            return entry;
        }
    }
    return has_pages() ? locate_in_pages(name) : search_leaf(name);
}

std::optional<Entry> HashedTree::locate_in_pages(ByteView name) {
    const std::uint64_t hash = hash_of(name);
    const HashSortKey sort_key(hash);
    if (!tree_->seek(sort_key.bytes())) {
        return std::nullopt;
    }
    std::optional<Entry> entry = search_leaf(name);
    while (!entry && !tree_->has_failed() && tree_->continues_in_next_leaf(sort_key.bytes()) &&
           lower_bound(hash, name) == tree_->leaf().size() && tree_->next_leaf()) {
        entry = search_leaf(name);
    }
    return entry;
}

// Returns: nullopt if the current leaf lacks `name`, or the tree fails.
std::optional<Entry> HashedTree::search_leaf(ByteView name) {
    const ByteView leaf = tree_->leaf();
    for (std::size_t offset = kFirstEntry; offset < leaf.size();) {
        const std::optional<Entry> entry = entry_at(leaf, offset);
        if (!entry) {
            tree_->fail();
            break;
        }
        if (entry->key.size() == name.size() && key_ends_with(entry->key, name)) {
            return entry_at(leaf, offset);
        }
        offset = entry->end;
    }
    return std::nullopt;
}

// Returns: the offset of the current leaf's first entry that is not before `hash` and `name`, or
//          the size of the leaf; nullopt if the tree fails.
std::optional<std::size_t> HashedTree::lower_bound(std::uint64_t hash, ByteView name) {
    const ByteView leaf = tree_->leaf();
    std::size_t low = kFirstEntry;
    std::size_t high = leaf.size();
    while (low < high) {
        const std::size_t middle = low + ((high - low) / 2);
        std::optional<Entry> entry = entry_at(leaf, low);
        while (entry && entry->end <= middle) {
            entry = entry_at(leaf, entry->end);
        }
        if (!entry) {
            tree_->fail();
            return std::nullopt;
        }
        if (std::pair(hash_of(entry->key), entry->key) < std::pair(hash, name)) {
            low = entry->end;
        } else {
            high = entry->begin;
        }
    }
    return low;
}

// Visits the elements from `offset` of the current leaf on.
// Returns: whether it has reached the end of the tree.
template <typename Visitor>
bool HashedTree::visit_from(std::size_t offset, Visitor visitor) {
    do {
        const ByteView leaf = tree_->leaf();
        while (offset < leaf.size()) {
            const std::optional<Entry> entry = entry_at(leaf, offset);
            if (!entry) {
                return tree_->fail();
            }
            if (!visitor(Element{.name = entry->key, .value = entry->value})) {
                return false;
            }
            offset = entry->end;
        }
        offset = kFirstEntry;
    } while (tree_->next_leaf());
    return !tree_->has_failed();
}

std::optional<ByteView> HashedTree::find(ByteView name) {
    const std::optional<Entry> entry = locate(name);
    if (!entry) {
        return std::nullopt;
    }
    found_offset_ = entry->begin;
    return entry->value;
}

std::optional<std::uint64_t> HashedTree::rank_of(ByteView name) {
    const std::optional<Entry> entry = locate(name);
    if (!entry) {
        return std::nullopt;
    }
    std::uint64_t rank = tree_->rank_of_leaf();
    for (std::size_t offset = kFirstEntry; offset < entry->begin; ++rank) {
        offset = entry_at(tree_->leaf(), offset)->end;  // locate() has decoded these
    }
    return rank;
}

Element HashedTree::at(std::uint64_t rank) {
    KVSTORE_ASSERT(tree_->has_failed() || rank < tree_->size());
    const Entry entry = tree_->seek_rank(rank).value_or(Entry{});
    found_offset_ = entry.begin;
    return {.name = entry.key, .value = entry.value};
}

void HashedTree::visit(Callback<bool(Element element)> visitor) {
    found_offset_ = 0;
    if (!tree_->seek({})) {
        return;
    }
    // Callers announce size() elements before they visit them.
    std::uint64_t left = tree_->size();
    const bool is_at_end = visit_from(kFirstEntry, [&](Element element) {
        return left-- == 0 ? tree_->fail() : visitor(element);
    });
    if (is_at_end && left != 0) {
        tree_->fail();
    }
}

std::uint64_t HashedTree::scan(std::uint64_t cursor,
                               std::size_t count,
                               Callback<void(Element)> visitor) {
    found_offset_ = 0;
    if (!has_pages()) {
        visit([&](Element element) {
            visitor(element);
            return true;
        });
        return 0;
    }
    if (tree_->has_failed() || cursor > kHashMax || !tree_->seek(HashSortKey(cursor).bytes())) {
        return 0;
    }
    const std::optional<std::size_t> first = lower_bound(cursor, {});
    if (!first) {
        return 0;
    }
    std::size_t left = std::max<std::size_t>(count, 1);
    std::uint64_t last_hash = 0;  // of the element that used up `count`
    std::uint64_t next = 0;
    visit_from(*first, [&](Element element) {
        if (left > 0) {
            last_hash = --left == 0 ? hash_of(element.name) : 0;
        } else if (const std::uint64_t hash = hash_of(element.name);
                   hash / kScanBucketSize != last_hash / kScanBucketSize) {
            // A cursor that does not rise would keep the client scanning for ever.
            if (hash <= std::max(cursor, last_hash)) {
                tree_->fail();
            }
            next = hash;
            return false;
        }
        visitor(element);
        return true;
    });
    return tree_->has_failed() ? 0 : next;
}

bool HashedTree::put(ByteView name, ByteView value) {
    const std::optional<Entry> old = locate(name);
    if (tree_->has_failed() || (old && are_equal(old->value, value))) {
        return false;
    }
    if (old) {
        tree_->replace(*old, name, value);
    } else if (!has_pages()) {
        tree_->insert(tree_->leaf().size(), name, value);
    } else if (const std::optional<std::size_t> offset = lower_bound(hash_of(name), name)) {
        tree_->insert(*offset, name, value);
    }
    if (tree_->must_split_root_leaf()) {
        move_to_pages();
    }
    return !old && !tree_->has_failed();
}

void HashedTree::move_to_pages() {
    tree_->ensure_id();
    const auto entries = sort_by_hash(tree_->root(), tree_->paging().seed);
    if (!entries || entries->size() != tree_->size()) {
        tree_->fail();
        return;
    }
    Bytes sorted(kEmptyLeaf);
    sorted.reserve(tree_->root().size());
    for (const auto& [hash, entry] : *entries) {
        sorted.append(tree_->root().substr(entry.begin, entry.end - entry.begin));
    }
    tree_->split_root_leaf(sorted);
}

bool HashedTree::erase(ByteView name) {
    const std::optional<Entry> old = locate(name);
    if (old) {
        tree_->erase(*old);
    }
    return old && !tree_->has_failed();
}

void HashedTree::clear() {
    found_offset_ = 0;
    tree_->erase(Range{.count = tree_->size()});
}

void HashedTree::assign(std::size_t count,
                        Callback<Element(std::size_t index)> element_at,
                        Callback<bool()>& keep_running) {
    const std::uint64_t old_size = tree_->size();
    tree_->ensure_id();
    using Hashed = std::pair<std::uint64_t, std::size_t>;  // hash and index
    std::vector<Hashed> order;
    order.reserve(count);
    for (std::size_t i = 0; i < count && keep_running(); ++i) {
        order.emplace_back(hash_of(element_at(i).name), i);
    }
    const auto is_less = [&](const Hashed& one, const Hashed& other) {
        if (one.first != other.first) {
            return one.first < other.first;
        }
        const Bytes name(element_at(one.second).name);
        return name < element_at(other.second).name;
    };
    sort_in_steps(order, is_less, keep_running);
    for (std::size_t i = 0; i < order.size() && keep_running(); ++i) {
        const Element element = element_at(order[i].second);
        tree_->append(element.name, element.value);
    }
    if (tree_->size() != old_size + count) {
        tree_->fail();
    }
}

}  // namespace kvstore::collection
