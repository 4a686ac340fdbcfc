#include "collection/internal/tree.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "collection/internal/inline_child.h"
#include "collection/internal/sort_key.h"

namespace kvstore::collection {
namespace {

// Also makes `rank` relative to that child.
std::optional<Child> child_by_rank(ByteView node, std::uint64_t& rank) {
    for (std::size_t offset = kFirstEntry;;) {
        const std::optional<Child> child = inline_child_at(node, offset);
        if (!child || rank < child->count) {
            return child_at(node, offset);
        }
        rank -= child->count;
        offset = child->entry.end;
    }
}

// The same for the last rank, which queues use. It decodes no other count.
std::optional<Child> last_child(ByteView node, std::uint64_t& rank) {
    const std::optional<Entry> entry = entry_before(node, node.size());
    const std::optional<Child> child = entry ? child_at(node, entry->begin) : std::nullopt;
    rank = child ? child->count - 1 : 0;
    return child;
}

// The child at `offset` and the next one. For the last child, the one before and itself.
std::optional<std::pair<Child, Child>> pair_around(ByteView node, std::size_t offset) {
    std::optional<Child> left = child_at(node, kFirstEntry);
    while (left) {
        const std::optional<Child> right = child_at(node, left->entry.end);
        if (right && (left->entry.begin == offset || right->entry.end == node.size())) {
            return std::pair(*left, *right);
        }
        left = right;
    }
    return std::nullopt;
}

// One node with the entries of two neighbours. `separator` is that of `right` in their parent.
std::optional<Bytes> join_nodes(ByteView left, ByteView separator, ByteView right) {
    const std::optional<Entry> first = entry_at(right, kFirstEntry);
    if (!first) {
        return std::nullopt;
    }
    Bytes joined(left);
    put_entry(joined, height_of(left) == 0 ? first->key : separator, first->value);
    joined.append(right.substr(first->end));
    return joined;
}

// The offset that separates the smallest possible node at the front or the back; 0: there is none.
std::size_t offset_near_end(ByteView node, bool is_front) {
    const bool is_leaf = height_of(node) == 0;
    std::optional<Entry> entry =
        is_front ? entry_by_index(node, is_leaf ? 1 : 2) : entry_before(node, node.size());
    if (entry && !is_front && !is_leaf) {
        entry = entry_before(node, entry->begin);
    }
    return entry ? entry->begin : 0;
}

}  // namespace

void Tree::make_path() {
    KVSTORE_ASSERT(height_of(root()) <= kHeightMax);
    path_ = std::vector<Level>(height_of(root()));
}

// ---- moving ----

std::optional<ByteView> Tree::read(std::uint64_t page, unsigned height) {
    return read_node(
        *space_->pages, paging(), page, height, height + (options_.number * kHeightMax));
}

// Makes the child at `offset` of the node at `height` the path's next node.
bool Tree::follow(unsigned height, std::size_t offset) {
    is_appending_ = false;
    Level& parent = level_at(height);
    const std::optional<Child> child = child_at(parent.node(), offset);
    if (!child) {
        return fail();
    }
    parent.followed = offset;
    Level& level = path_[height - 1];
    if (level.page == child->page) {
        return true;
    }
    flush(level);
    const std::optional<ByteView> node = read(child->page, height - 1);
    if (!node) {
        return fail();
    }
    level.page = child->page;
    level.stored_size = node->size();
    level.reset(*node);
    return true;
}

bool Tree::seek(ByteView sort_key, Side side) {
    passed_.reset();
    for (unsigned height = this->height(); height > 0 && !has_failed(); --height) {
        const std::optional<Gap> gap = find_gap(level_at(height).node(), sort_key, side);
        gap ? follow(height, gap->previous) : fail();
    }
    return !has_failed();
}

// Goes to the parent of the leaf that has `rank`, and makes `rank` relative to that leaf.
// Requires: height() > 0. Returns: the leaf's entry; nullopt if the tree fails.
std::optional<Child> Tree::seek_parent(std::uint64_t& rank) {
    passed_.reset();
    const bool is_last = rank + 1 == size_;
    for (unsigned height = this->height();; --height) {
        const ByteView node = level_at(height).node();
        const std::optional<Child> child =
            is_last ? last_child(node, rank) : child_by_rank(node, rank);
        if (child && height == 1) {
            return child;
        }
        if (!child || !follow(height, child->entry.begin)) {
            fail();
            return std::nullopt;
        }
    }
}

std::optional<Entry> Tree::seek_rank(std::uint64_t rank) {
    if (has_failed()) {
        return std::nullopt;
    }
    if (has_pages()) {
        const std::optional<Child> child = seek_parent(rank);
        if (!child || !follow(1, child->entry.begin)) {
            return std::nullopt;
        }
    }
    std::optional<Entry> entry = entry_by_index(leaf(), rank);
    if (!entry) {
        fail();
    }
    return entry;
}

std::uint64_t Tree::rank_of_leaf() {
    std::uint64_t rank = 0;
    for (unsigned height = 1; height <= this->height(); ++height) {
        const Level& level = level_at(height);
        for (std::size_t offset = kFirstEntry; offset < level.followed;) {
            const std::optional<Child> child = inline_child_at(level.node(), offset);
            if (!child || child->count >= size_ - rank) {
                fail();
                return 0;
            }
            rank += child->count;
            offset = child->entry.end;
        }
    }
    return rank;
}

bool Tree::next_leaf(Direction direction) {
    const bool is_forward = direction == Direction::kForward;
    for (unsigned height = 1; height <= this->height() && !has_failed(); ++height) {
        const Level& level = level_at(height);
        // In a damaged collection, a visitor may have written this page through another tree.
        const std::optional<Entry> followed = entry_at(level.node(), level.followed);
        if (!followed) {
            return fail();
        }
        // Where the next child begins, or the previous one ends.
        std::size_t offset = is_forward ? followed->end : followed->begin;
        if (offset == (is_forward ? level.node().size() : kFirstEntry)) {
            continue;
        }
        std::set<std::uint64_t>& passed = passed_ ? *passed_ : passed_.emplace();
        passed.insert(path_.front().page);
        for (unsigned below = height; below > 0; --below) {
            const ByteView node = level_at(below).node();
            const std::optional<Entry> entry =
                is_forward ? entry_at(node, offset) : entry_before(node, offset);
            if (!entry || !follow(below, entry->begin)) {
                return fail();
            }
            offset = is_forward ? kFirstEntry : path_[below - 1].node().size();
        }
        return !passed.contains(path_.front().page) || fail();
    }
    return false;
}

bool Tree::continues_in_next_leaf(ByteView sort_key) const {
    for (unsigned height = 1; height <= this->height(); ++height) {
        const Level& level = level_at(height);
        const std::size_t offset = entry_at(level.node(), level.followed)->end;
        if (const std::optional<Entry> next = entry_at(level.node(), offset)) {
            return next->key == sort_key;
        }
    }
    return false;
}

bool Tree::is_leaf_at(End end) const {
    for (unsigned height = 1; height <= this->height(); ++height) {
        const Level& level = level_at(height);
        if (end == End::kFront
                ? level.followed != kFirstEntry
                : entry_at(level.node(), level.followed)->end < level.node().size()) {
            return false;
        }
    }
    return true;
}

void Tree::visit(Range range, Direction direction, Callback<bool(const Entry& entry)> visitor) {
    if (range.count == 0) {
        return;
    }
    const bool is_forward = direction == Direction::kForward;
    const std::optional<Entry> first = seek_rank(range.first + (is_forward ? 0 : range.count - 1));
    Callback<bool(const Entry& entry)> counted = [&](const Entry& entry) {
        return visitor(entry) && --range.count > 0 && !has_failed();
    };
    if (first && counted(*first)) {
        is_forward ? visit_forward(first->end, counted) : visit_backward(first->begin, counted);
    }
}

// This and visit_backward() fail unless `visitor` stops before the end of the tree.
void Tree::visit_forward(std::size_t offset, Callback<bool(const Entry& entry)>& visitor) {
    do {
        const ByteView node = leaf();
        for (auto entry = entry_at(node, offset); entry; entry = entry_at(node, offset)) {
            if (!visitor(*entry)) {
                return;
            }
            offset = entry->end;
        }
    } while (std::exchange(offset, kFirstEntry) == leaf().size() && next_leaf());
    fail();
}

void Tree::visit_backward(std::size_t end, Callback<bool(const Entry& entry)>& visitor) {
    std::vector<Entry> entries;
    for (bool has_leaf = true; has_leaf; end = has_leaf ? leaf().size() : 0) {
        for (std::size_t offset = kFirstEntry; offset < end; offset = entries.back().end) {
            const std::optional<Entry> entry = entry_at(leaf(), offset);
            if (!entry) {
                fail();
                return;
            }
            entries.push_back(*entry);
        }
        for (; !entries.empty(); entries.pop_back()) {
            if (!visitor(entries.back())) {
                return;
            }
        }
        has_leaf = next_leaf(Direction::kBackward);
    }
    fail();
}

void Tree::flush(Level& level) {
    if (level.is_changed()) {
        space_->write(level.page, level.node(), level.stored_size);
    }
    level.clear();
}

// ---- growing ----

// Changes the counts above a node of the path. The entry of a leaf that became empty keeps its count,
// since entries cannot hold 0; merge_if_small() removes it.
bool Tree::count_along_path(std::int64_t change, unsigned changed_height) {
    const auto addend = static_cast<std::uint64_t>(change);
    for (unsigned height = changed_height + 1; height <= this->height(); ++height) {
        Level& level = level_at(height);
        const Child child = *child_at(level.node(), level.followed);
        const bool is_emptied = height == 1 && leaf() == kEmptyLeaf;
        const auto count = static_cast<std::int64_t>(child.count + addend);
        if (count < 0 || (count == 0) != is_emptied) {
            return fail();
        }
        if (is_emptied) {
            continue;
        }
        if (const std::size_t end = child.entry.end;
            varint_size(child.count + addend) == child.count_size) {
            store_varint(level.make_room(end - child.count_size, end, child.count_size),
                         child.count + addend);
        } else {
            Bytes entry;
            put_child(entry, child.entry.key, child.page, child.count + addend);
            level.replace(child.entry.begin, end, entry);
        }
    }
    return true;
}

void Tree::append(ByteView key, ByteView value) {
    if (!is_appending_ && has_pages() && seek_rank(size_ - 1) && !is_leaf_at(End::kBack)) {
        fail();
    }
    if (has_failed()) {
        return;
    }
    const std::uint64_t next_page = paging().next_page;
    insert(leaf().size(), key, value, End::kBack);
    is_appending_ = paging().next_page == next_page;
}

void Tree::insert(std::size_t offset, ByteView key, ByteView value) {
    const End end = offset == leaf().size() ? End::kBack : End::kFront;
    const bool is_at_end = options_.order != Order::kHash &&
                           (end == End::kBack || offset == kFirstEntry) && is_leaf_at(end);
    insert(offset, key, value, is_at_end ? end : End::kNone);
}

void Tree::insert(std::size_t offset, ByteView key, ByteView value, End end) {
    if (!change_size(+1)) {
        return;
    }
    const std::size_t size = entry_size(key, value);
    if (has_pages() && leaf().size() + size > bytes_max(0) &&
        (end != End::kNone || has_one_entry(leaf()))) {
        insert_as_new_leaf(offset, key, value);
    } else {
        store_entry(level_at(0).make_room(offset, offset, size), key, value);
    }
    finish_growth(end);
}

// Does what a split at an end of the leaf would do, but does not copy or write the old entries.
void Tree::insert_as_new_leaf(std::size_t offset, ByteView key, ByteView value) {
    const bool is_first = offset == kFirstEntry;
    const std::optional<Entry> beside =
        is_first ? entry_at(leaf(), offset) : entry_before(leaf(), offset);
    if (!beside) {
        fail();
        return;
    }
    Bytes node(kEmptyLeaf);
    put_entry(node, key, value);
    const std::uint64_t page = space_->add(node);

    Level& parent = level_at(1);
    const Child old = *child_at(parent.node(), parent.followed);
    Bytes entries;
    if (is_first) {
        put_child(entries, old.entry.key, page, 1);
        put_child(entries, separator_between(key, beside->key), old.page, old.count - 1);
    } else {
        put_child(entries, old.entry.key, old.page, old.count - 1);
        put_child(entries, separator_between(beside->key, key), page, 1);
    }
    parent.replace(old.entry.begin, old.entry.end, entries);
}

void Tree::replace(const Entry& old, ByteView key, ByteView value) {
    store_entry(level_at(0).make_room(old.begin, old.end, entry_size(key, value)), key, value);
    finish_growth(End::kNone);
}

void Tree::split_large_nodes(End end) {
    for (unsigned height = 0; height < this->height(); ++height) {
        split_if_large(height, end);
    }
    const bool is_sorted = options_.order != Order::kHash || end == End::kBack;
    if (has_pages() || is_sorted) {
        ensure_id();
        split_root(end);
    }
}

void Tree::split(unsigned height, End end) {
    Level& level = path_[height];
    const std::vector<Piece> pieces = plan_split(level.node(), bytes_max(height), end);
    if (pieces.size() < 2) {
        return;
    }
    Level& parent = level_at(height + 1);
    const std::optional<Child> old = child_at(parent.node(), parent.followed);
    if (!old) {
        fail();
        return;
    }
    parent.replace(old->entry.begin, old->entry.end, write_pieces(level, pieces, *old));
    level.clear();
}

void Tree::ensure_id() {
    if (paging().id == 0) {
        Pages& pages = *space_->pages;
        space_->paging = {.id = draw_id(pages),
                          .seed = pages.random(),
                          .next_page = 1,
                          .has_bytes = pages.allows_level_4()};
    }
}

void Tree::split_root_leaf(ByteView sorted) {
    KVSTORE_ASSERT(height() == 0);
    KVSTORE_ASSERT(paging().id != 0);
    root_.assign(sorted);
    split_root(End::kNone);
}

void Tree::split_root(End end) {
    while (!has_failed() && root_.is_changed() && root().size() > space_->page_max) {
        const std::vector<Piece> pieces = plan_split(root(), space_->page_max, end);
        if (pieces.size() < 2) {
            return;
        }
        if (height() == kHeightMax) {
            fail();
            return;
        }
        const Bytes entries = write_pieces(root_, pieces, Child{});
        path_.emplace_back();
        root_.assign(static_cast<char>(height()) + entries);
    }
}

// Plans pages of about equal size, or full pages and a small one at `end`. An entry that is larger
// than a page gets a leaf of its own.
// Returns: nothing if the tree fails.
std::vector<Tree::Piece> Tree::plan_split(ByteView node, std::size_t piece_max, End end) {
    const bool is_leaf = height_of(node) == 0;
    const std::size_t target = node.size() / ((node.size() / (piece_max + 1)) + 1);
    const std::size_t cut = end == End::kNone ? 0 : offset_near_end(node, end == End::kFront);
    std::vector<Piece> pieces(1);
    std::size_t entries = 0;  // of the last piece
    for (std::size_t offset = kFirstEntry; offset < node.size();) {
        const std::optional<Entry> entry = entry_at(node, offset);
        const std::optional<Child> child = is_leaf ? std::nullopt : child_at(node, offset);
        if (!entry || (!is_leaf && !child)) {
            fail();
            return {};
        }
        const std::size_t size = kFirstEntry + offset - pieces.back().begin;
        const bool is_full =
            (cut == 0 ? size >= target : offset == cut) || size + (entry->end - offset) > piece_max;
        if (is_full && (is_leaf ? entries >= 1 : entries >= 2 && entry->end < node.size())) {
            pieces.emplace_back().begin = offset;
            entries = 0;
        }
        ++entries;
        Piece& piece = pieces.back();
        piece.count += is_leaf ? 1 : child->count;
        piece.last_key = entry->key;
        piece.end = entry->end;
        offset = entry->end;
    }
    return pieces;
}

// Writes the pieces of a node. The first keeps the page and separator of `old`; a root has neither.
// Returns: the entries for their parent.
Bytes Tree::write_pieces(const Level& level, const std::vector<Piece>& pieces, Child old) {
    const ByteView node = level.node();
    const bool is_leaf = height_of(node) == 0;
    Bytes entries;
    Bytes page;
    for (std::size_t i = 0; i < pieces.size(); ++i) {
        const Entry first = *entry_at(node, pieces[i].begin);
        page.assign(node.substr(0, kFirstEntry));
        put_entry(page, is_leaf ? first.key : ByteView(), first.value);
        page.append(node.substr(first.end, pieces[i].end - first.end));

        std::uint64_t number = old.page;
        if (i == 0 && number != 0) {
            space_->write(number, page, level.stored_size);
        } else {
            number = space_->add(page);
        }
        Bytes separator(i == 0 ? old.entry.key : ByteView());
        if (i > 0) {
            separator =
                is_leaf ? separator_between(pieces[i - 1].last_key, first.key) : Bytes(first.key);
        }
        put_child(entries, separator, number, pieces[i].count);
    }
    return entries;
}

// The shortest prefix of the right sort key that is above the left one; all of it if they are equal.
Bytes Tree::separator_between(ByteView left_key, ByteView right_key) const {
    const Bytes left = sort_key_of(options_.order, left_key, paging().seed);
    const Bytes right = sort_key_of(options_.order, right_key, paging().seed);
    const auto shared = std::mismatch(left.begin(), left.end(), right.begin(), right.end()).first;
    return right.substr(0, static_cast<std::size_t>(shared - left.begin()) + 1);
}

// ---- shrinking ----

void Tree::erase(const Entry& old) {
    level_at(0).make_room(old.begin, old.end, 0);
    finish_erase(1, /*is_at_an_end=*/false);
}

void Tree::erase(Range range, PageSpace::OnErased* unindex) {
    const bool is_at_an_end = range.first == 0 || range.first + range.count == size_;
    while (range.count > 0 && !has_failed()) {
        const bool may_drop = space_->work_left == 0 && space_->pages->allows_level_4();
        std::uint64_t count = may_drop ? drop_subtree(range, is_at_an_end, unindex != nullptr) : 0;
        if (count == 0 && !has_failed()) {
            count = erase_in_one_leaf(range, unindex);
            if (count > 0) {
                finish_erase(count, is_at_an_end);
            }
        }
        range.count -= count;
    }
}

// Drops the highest subtree of `range` that begins with it, or hangs beside the path to its first
// element. Lower ones must wait, or merges would draw the whole range through that path.
// Returns: the number of its elements; 0: there is none.
std::uint64_t Tree::drop_subtree(Range range, bool is_at_an_end, bool is_indexed) {
    for (unsigned height = this->height(); height > 0; --height) {
        const ByteView node = level_at(height).node();
        const std::optional<Child> first = child_by_rank(node, range.first);
        if (!first) {
            fail();
            break;
        }
        const std::uint64_t skipped = range.first == 0 ? 0 : first->count - range.first;
        const std::optional<Child> inside = skipped == 0 ? first : child_at(node, first->entry.end);
        if (inside && skipped < range.count && inside->count <= range.count - skipped) {
            space_->dropped.push_back(
                {.page = inside->page, .height = height - 1, .is_indexed = is_indexed});
            remove_child(height, inside->entry.begin);
            if (!has_failed()) {
                finish_erase(inside->count, is_at_an_end, height);
            }
            return inside->count;
        }
        if (height == 1 || !follow(height, first->entry.begin)) {
            break;
        }
    }
    return 0;
}

// Removes an entry of the path's node at `height`, and changes no counts.
void Tree::remove_child(unsigned height, std::size_t offset) {
    for (unsigned below = 0; below < height; ++below) {
        flush(path_[below]);
    }
    Level& level = level_at(height);
    const auto pair = pair_around(level.node(), offset);
    if (!pair) {
        fail();
        return;
    }
    const auto& [left, right] = *pair;
    const Child& kept = left.entry.begin == offset ? right : left;
    Bytes entry;
    put_child(entry, left.entry.key, kept.page, kept.count);
    level.replace(left.entry.begin, right.entry.end, entry);
}

// Erases the first elements of `range`, and changes no counts.
// Returns: their number; 0 if the tree fails.
std::uint64_t Tree::erase_in_one_leaf(Range range, PageSpace::OnErased* unindex) {
    if (has_pages()) {
        const std::optional<Child> child = seek_parent(range.first);
        // Below level 4 a command erases any number of leaves, and nothing needs their sizes.
        if (child && range.first == 0 && child->count <= range.count &&
            child->page < paging().next_page && unindex == nullptr && !paging().has_bytes &&
            !space_->pages->allows_level_4()) {
            Level& level = path_.front();
            level.page == child->page ? level.clear() : flush(level);
            level.page = child->page;
            level.assign(kEmptyLeaf);
            level_at(1).followed = child->entry.begin;
            return child->count;
        }
        if (!child || !follow(1, child->entry.begin)) {
            return 0;
        }
        space_->spend(work_of_page(leaf().size()));
    }
    const std::optional<Entry> first = entry_by_index(leaf(), range.first);
    if (!first || (unindex != nullptr && !(*unindex)(*first))) {
        fail();
        return 0;
    }
    std::uint64_t count = 1;
    std::size_t end = first->end;
    for (; count < range.count && end < leaf().size(); ++count) {
        const std::optional<Entry> entry = entry_at(leaf(), end);
        if (!entry || (unindex != nullptr && !(*unindex)(*entry))) {
            fail();
            return 0;
        }
        end = entry->end;
    }
    space_->spend(unindex != nullptr ? count * kWorkOfIndexEntry : 0);
    level_at(0).make_room(first->begin, end, 0);
    return count;
}

void Tree::finish_erase(std::uint64_t count, bool is_at_an_end, unsigned changed_height) {
    is_appending_ = false;
    if (count > size_ || !change_size(-static_cast<std::int64_t>(count), changed_height)) {
        fail();
        return;
    }
    if (has_pages()) {
        rebalance(is_at_an_end, changed_height);
    }
    if ((size_ == 0) != (root() == kEmptyLeaf)) {
        fail();
    }
}

// A node at an end merges only if it must, which saves a pop from reading the full neighbour.
void Tree::rebalance(bool is_at_an_end, unsigned changed_height) {
    for (unsigned height = changed_height; height < this->height() && !has_failed(); ++height) {
        merge_if_small(height, is_at_an_end ? 0 : space_->page_max / 3);
        split_if_large(height, End::kNone);
    }
    split_root(End::kNone);
    lower_root();
}

// Moves the entries of the path's page at `height` into a neighbour, if they are few and fit there.
// An inner node with one child always moves it, and the caller splits the result if it must.
void Tree::merge_if_small(unsigned height, std::size_t small_below) {
    Level& level = path_[height];
    KVSTORE_ASSERT(level.is_changed());  // so reading the neighbour leaves it valid
    const ByteView own = level.node();
    const bool is_empty = own == kEmptyLeaf;
    const bool must_merge = is_empty || (height > 0 && has_one_entry(own));
    if (!must_merge && own.size() >= small_below) {
        return;
    }
    Level& parent = level_at(height + 1);
    const auto pair = pair_around(parent.node(), parent.followed);
    if (!pair || pair->first.page == pair->second.page) {
        fail();
        return;
    }
    const auto& [left, right] = *pair;
    const bool is_left = left.entry.begin == parent.followed;
    const std::uint64_t neighbour = is_left ? right.page : left.page;

    std::optional<Bytes> joined;
    std::size_t neighbour_size = 0;
    if (!is_empty) {
        const std::optional<ByteView> other = read(neighbour, height);
        if (other && !must_merge && own.size() + other->size() > bytes_max(height)) {
            return;
        }
        if (other) {
            neighbour_size = other->size();
            joined = join_nodes(is_left ? own : *other, right.entry.key, is_left ? *other : own);
        }
        if (!joined) {
            fail();
            return;
        }
    }
    space_->erase(level.page, level.stored_size);
    if (joined) {
        level.page = neighbour;
        level.stored_size = neighbour_size;
        level.assign(*joined);
    } else {
        level.clear();
    }
    const std::uint64_t own_count = is_left ? left.count : right.count;
    Bytes entry;
    put_child(
        entry, left.entry.key, neighbour, left.count + right.count - (is_empty ? own_count : 0));
    parent.replace(left.entry.begin, right.entry.end, entry);
    parent.followed = left.entry.begin;
}

// Replaces a root that has one child by that child.
void Tree::lower_root() {
    while (!has_failed() && has_pages() && has_one_entry(root()) && follow(height(), kFirstEntry)) {
        const Level& child = path_.back();
        root_.assign(child.node());
        space_->erase(child.page, child.stored_size);
        path_.pop_back();
    }
}

}  // namespace kvstore::collection
