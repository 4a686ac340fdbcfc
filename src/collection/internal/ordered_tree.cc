#include "collection/internal/ordered_tree.h"

#include "collection/internal/sort_key.h"

namespace kvstore::collection {

bool OrderedTree::seek_leaf(ByteView key) {
    // Such a key is its own sort key, so the keys on the left of a separator are smaller than it.
    if (key.size() < kSortKeyBytesMax) {
        return tree_->seek(key, Side::kAfterEqual);
    }
    const ByteView sort_key = key.substr(0, kSortKeyBytesMax);
    if (!tree_->seek(sort_key) || !tree_->continues_in_next_leaf(sort_key)) {
        return !tree_->has_failed();
    }
    // Looks for the last element that is not above `key`, up to the first of the last candidate.
    std::uint64_t low = tree_->rank_of_leaf();
    std::uint64_t high = tree_->seek(sort_key, Side::kAfterEqual) ? tree_->rank_of_leaf() : 0;
    while (low < high) {
        const std::uint64_t middle = high - ((high - low) / 2);
        const std::optional<Entry> entry = tree_->seek_rank(middle);
        if (entry && entry->key <= key) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    return tree_->seek_rank(low).has_value();
}

std::optional<Gap> OrderedTree::locate(ByteView key) {
    if (tree_->has_pages() ? !seek_leaf(key) : tree_->has_failed()) {
        return std::nullopt;
    }
    const std::optional<Gap> gap = find_gap(tree_->leaf(), key, Side::kBeforeEqual);
    if (!gap) {
        tree_->fail();
    }
    return gap;
}

std::optional<Entry> OrderedTree::entry_of(ByteView key, Gap gap) const {
    const std::optional<Entry> entry = entry_at(tree_->leaf(), gap.offset);
    return entry && are_equal(entry->key, key) ? entry : std::nullopt;
}

std::optional<ByteView> OrderedTree::find(ByteView key) {
    const std::optional<Gap> place = locate(key);
    const std::optional<Entry> entry = place ? entry_of(key, *place) : std::nullopt;
    return entry ? std::optional(entry->value) : std::nullopt;
}

std::optional<Entry> OrderedTree::find_from(ByteView key) {
    const std::optional<Gap> place = locate(key);
    const bool is_in_next_leaf = place && place->offset == tree_->leaf().size();
    if (!place || (is_in_next_leaf && !tree_->next_leaf())) {
        return std::nullopt;
    }
    const std::optional<Entry> entry =
        entry_at(tree_->leaf(), is_in_next_leaf ? kFirstEntry : place->offset);
    // A walk over damaged pages must still advance.
    if (!entry || entry->key < key) {
        tree_->fail();
        return std::nullopt;
    }
    return entry;
}

std::uint64_t OrderedTree::count_below(ByteView key) {
    const std::optional<Gap> place = locate(key);
    const std::uint64_t count = place ? tree_->rank_of_leaf() + place->index : 0;
    if (count > tree_->size()) {
        tree_->fail();
        return 0;
    }
    return count;
}

bool OrderedTree::put(ByteView key, ByteView value) {
    const std::optional<Gap> place = locate(key);
    if (!place) {
        return false;
    }
    const std::optional<Entry> old = entry_of(key, *place);
    if (!old) {
        tree_->insert(place->offset, key, value);
    } else if (old->value != value) {
        tree_->replace(*old, key, value);
    }
    return !old && !tree_->has_failed();
}

bool OrderedTree::erase(ByteView key) {
    const std::optional<Gap> place = locate(key);
    const std::optional<Entry> old = place ? entry_of(key, *place) : std::nullopt;
    if (old) {
        tree_->erase(*old);
    }
    return old && !tree_->has_failed();
}

}  // namespace kvstore::collection
