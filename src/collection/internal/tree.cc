#include "collection/internal/tree.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace kvstore::collection {
namespace {

// Room for a few more entries in a changed node, so that they need no second allocation.
constexpr std::size_t kSpareBytes = 64;

// As operator<. Separators have few bytes, for which a call of memcmp() is slower.
bool is_before(ByteView one, ByteView other) noexcept {
    const std::size_t shared = std::min(one.size(), other.size());
    for (std::size_t i = 0; i < shared; ++i) {
        if (one[i] != other[i]) {
            return static_cast<unsigned char>(one[i]) < static_cast<unsigned char>(other[i]);
        }
    }
    return one.size() < other.size();
}

// Heights fall by one with each step, so no path has a cycle.
std::optional<ByteView> read_node(Pages& pages,
                                  const Paging& paging,
                                  std::uint64_t page,
                                  unsigned height) {
    if (page >= paging.next_page) {
        return std::nullopt;
    }
    const std::optional<ByteView> node = pages.read({.id = paging.id, .number = page}, height);
    if (!node || node->size() <= kFirstEntry || height_of(*node) != height) {
        return std::nullopt;
    }
    return node;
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

struct PageWalk {
    bool visit_children(ByteView node) {
        const unsigned height = height_of(node);
        for (std::size_t offset = kFirstEntry; height > 0 && offset < node.size();) {
            const std::optional<Child> child = child_at(node, offset);
            if (!child || !seen.insert(child->page).second) {
                return false;
            }
            const std::optional<ByteView> below = read_node(pages, paging, child->page, height - 1);
            if (!below || !visitor(*child, *below) || !visit_children(*below)) {
                return false;
            }
            offset = child->entry.end;
        }
        return true;
    }

    const Paging& paging;
    Pages& pages;
    Callback<bool(const Child& child, ByteView node)> visitor;
    std::set<std::uint64_t> seen;
};

}  // namespace

char* Tree::Level::make_room(std::size_t begin, std::size_t end, std::size_t size) {
    if (is_changed) {
        changed.replace(begin, end - begin, size, '\0');
    } else {
        changed.clear();
        changed.reserve(stored.size() - (end - begin) + size + kSpareBytes);
        changed.append(stored.substr(0, begin)).append(size, '\0').append(stored.substr(end));
        is_changed = true;
    }
    return changed.data() + begin;
}

void Tree::Level::replace(std::size_t begin, std::size_t end, ByteView entries) {
    store_bytes(make_room(begin, end, entries.size()), entries);
}

void Tree::Level::clear() {
    page = 0;
    stored = {};
    is_changed = false;
}

Tree::Tree(ByteView root, std::uint64_t size, Paging paging, Pages& pages, Options options)
    : pages_(&pages), options_(options), paging_(paging), size_(size), path_(height_of(root)) {
    KVSTORE_ASSERT(height() <= kHeightMax);
    root_.stored = root;
}

bool Tree::seek(ByteView sort_key) {
    passed_.clear();
    for (unsigned height = this->height(); height > 0; --height) {
        const ByteView node = level_at(height).node();
        std::size_t chosen = kFirstEntry;
        for (std::size_t offset = kFirstEntry; offset < node.size();) {
            const std::optional<Entry> entry = entry_at(node, offset);
            if (!entry) {
                return fail();
            }
            if (!is_before(entry->key, sort_key)) {
                break;
            }
            chosen = std::exchange(offset, entry->end);
        }
        if (!follow(height, chosen)) {
            return false;
        }
    }
    return true;
}

std::optional<Entry> Tree::seek_rank(std::uint64_t rank) {
    passed_.clear();
    for (unsigned height = this->height(); height > 0; --height) {
        const ByteView node = level_at(height).node();
        std::optional<Child> child = child_at(node, kFirstEntry);
        while (child && rank >= child->count) {
            rank -= child->count;
            child = child_at(node, child->entry.end);
        }
        if (!child || !follow(height, child->entry.begin)) {
            fail();
            return std::nullopt;
        }
    }
    const ByteView node = leaf();
    std::optional<Entry> entry = entry_at(node, kFirstEntry);
    for (; entry && rank > 0; --rank) {
        entry = entry_at(node, entry->end);
    }
    if (!entry) {
        fail();
    }
    return entry;
}

bool Tree::next_leaf() {
    for (unsigned height = 1; height <= this->height(); ++height) {
        const Level& level = level_at(height);
        std::size_t offset = entry_at(level.node(), level.followed)->end;
        if (offset == level.node().size()) {
            continue;
        }
        passed_.insert(path_.front().page);
        for (unsigned below = height; below > 0; --below) {
            if (!follow(below, std::exchange(offset, kFirstEntry))) {
                return false;
            }
        }
        return !passed_.contains(path_.front().page) || fail();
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

// Makes the child at `offset` of the node at `height` the path's next node.
bool Tree::follow(unsigned height, std::size_t offset) {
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
    const std::optional<ByteView> node = read_node(*pages_, paging_, child->page, height - 1);
    if (!node) {
        return fail();
    }
    level.page = child->page;
    level.stored = *node;
    return true;
}

void Tree::flush(Level& level) {
    if (level.is_changed) {
        pages_->write({.id = paging_.id, .number = level.page}, level.changed);
    }
    level.clear();
}

void Tree::flush() {
    for (Level& level : path_) {
        flush(level);
    }
}

void Tree::insert(std::size_t offset, ByteView key, ByteView value) {
    if (!count_along_path(+1)) {
        return;
    }
    const std::size_t size = entry_size(key, value);
    if (height() > 0 && leaf().size() + size > options_.page_max && has_one_entry(leaf())) {
        insert_as_new_leaf(offset, key, value);
    } else {
        store_entry(level_at(0).make_room(offset, offset, size), key, value);
    }
    split_large_nodes();
}

// Does what a split would do, but does not copy or write the old entry, which may be large.
void Tree::insert_as_new_leaf(std::size_t offset, ByteView key, ByteView value) {
    Bytes node(kEmptyLeaf);
    put_entry(node, key, value);
    const std::uint64_t page = paging_.next_page++;
    pages_->add({.id = paging_.id, .number = page}, node);

    Level& parent = level_at(1);
    const Child old = *child_at(parent.node(), parent.followed);
    const ByteView old_key = entry_at(leaf(), kFirstEntry)->key;
    Bytes entries;
    if (offset == kFirstEntry) {
        put_child(entries, old.entry.key, page, 1);
        put_child(entries, separator_between(key, old_key), old.page, 1);
    } else {
        put_child(entries, old.entry.key, old.page, 1);
        put_child(entries, separator_between(old_key, key), page, 1);
    }
    parent.replace(old.entry.begin, old.entry.end, entries);
}

void Tree::replace(const Entry& old, ByteView key, ByteView value) {
    store_entry(level_at(0).make_room(old.begin, old.end, entry_size(key, value)), key, value);
    split_large_nodes();
}

void Tree::erase(const Entry& old) {
    level_at(0).replace(old.begin, old.end, {});
    if (!count_along_path(-1)) {
        return;
    }
    for (unsigned height = 0; height < this->height() && !has_failed_; ++height) {
        merge_if_small(height);
        split(height);
    }
    if (height() > 0) {
        split_root();
    }
    lower_root();
    if ((size_ == 0) != (root() == kEmptyLeaf)) {
        fail();
    }
}

// Changes the counts above the current leaf by one element. The entry of a leaf that became empty
// keeps its count of 1, since entries cannot hold 0; merge_if_small() removes it.
bool Tree::count_along_path(int change) {
    const auto addend = static_cast<std::uint64_t>(change);
    size_ += addend;
    for (unsigned height = 1; height <= this->height(); ++height) {
        Level& level = level_at(height);
        const Child child = *child_at(level.node(), level.followed);
        const bool is_emptied = height == 1 && leaf() == kEmptyLeaf;
        if ((child.count + addend == 0) != is_emptied) {
            return fail();
        }
        if (!is_emptied) {
            Bytes entry;
            put_child(entry, child.entry.key, child.page, child.count + addend);
            level.replace(child.entry.begin, child.entry.end, entry);
        }
    }
    return true;
}

void Tree::split_large_nodes() {
    for (unsigned height = 0; height < this->height(); ++height) {
        split(height);
    }
    if (height() > 0) {
        split_root();
    }
}

// Splits the path's page at `height` if it has changed and is too large.
void Tree::split(unsigned height) {
    Level& level = path_[height];
    if (has_failed_ || !level.is_changed || level.changed.size() <= options_.page_max) {
        return;
    }
    const std::vector<Piece> pieces = plan_split(level.changed);
    if (pieces.size() < 2) {
        return;
    }
    Level& parent = level_at(height + 1);
    const std::optional<Child> old = child_at(parent.node(), parent.followed);
    if (!old) {
        fail();
        return;
    }
    parent.replace(old->entry.begin, old->entry.end, write_pieces(level.changed, pieces, *old));
    level.clear();
}

void Tree::split_root_leaf(Bytes sorted, Paging paging) {
    KVSTORE_ASSERT(height() == 0);
    KVSTORE_ASSERT(paging.id != 0);
    paging_ = paging;
    root_.changed = std::move(sorted);
    root_.is_changed = true;
    split_root();
}

void Tree::split_root() {
    while (!has_failed_ && root_.is_changed && root_.changed.size() > options_.page_max) {
        const std::vector<Piece> pieces = plan_split(root_.changed);
        if (pieces.size() < 2) {
            return;
        }
        if (height() == kHeightMax) {
            fail();
            return;
        }
        const Bytes entries = write_pieces(root_.changed, pieces, Child{});
        path_.emplace_back();
        root_.changed.assign(1, static_cast<char>(height())).append(entries);
    }
}

// Plans pages of about equal size. An entry that is larger than a page gets a leaf of its own.
// Returns: nothing if the tree fails.
std::vector<Tree::Piece> Tree::plan_split(ByteView node) {
    const bool is_leaf = height_of(node) == 0;
    const std::size_t target = node.size() / ((node.size() / (options_.page_max + 1)) + 1);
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
        const bool is_full = size >= target || size + (entry->end - offset) > options_.page_max;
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

// Writes the pieces of `node`. The first keeps the page and separator of `old`; a root has neither.
// Returns: the entries for their parent.
Bytes Tree::write_pieces(ByteView node, const std::vector<Piece>& pieces, Child old) {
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
            pages_->write({.id = paging_.id, .number = number}, page);
        } else {
            number = paging_.next_page++;
            pages_->add({.id = paging_.id, .number = number}, page);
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
    const Bytes left = options_.sort_key_of(left_key, paging_.seed);
    const Bytes right = options_.sort_key_of(right_key, paging_.seed);
    const auto shared = std::mismatch(left.begin(), left.end(), right.begin(), right.end()).first;
    return right.substr(0, static_cast<std::size_t>(shared - left.begin()) + 1);
}

// Moves the entries of the path's page at `height` into a neighbour, if they are few and fit there.
// An inner node with one child always moves it, and the caller splits the result if it must.
void Tree::merge_if_small(unsigned height) {
    Level& level = path_[height];
    KVSTORE_ASSERT(level.is_changed);  // so reading the neighbour leaves it valid
    const ByteView own = level.changed;
    const bool is_empty = own == kEmptyLeaf;
    const bool must_merge = is_empty || (height > 0 && has_one_entry(own));
    if (!must_merge && own.size() >= options_.page_max / 3) {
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
    if (!is_empty) {
        const std::optional<ByteView> other = read_node(*pages_, paging_, neighbour, height);
        if (other && !must_merge && own.size() + other->size() > options_.page_max) {
            return;
        }
        if (other) {
            joined = join_nodes(is_left ? own : *other, right.entry.key, is_left ? *other : own);
        }
        if (!joined) {
            fail();
            return;
        }
    }
    pages_->erase({.id = paging_.id, .number = level.page});
    if (joined) {
        level.page = neighbour;
        level.changed = std::move(*joined);
    } else {
        level.clear();
    }
    Bytes entry;
    put_child(entry, left.entry.key, neighbour, left.count + right.count - (is_empty ? 1 : 0));
    parent.replace(left.entry.begin, right.entry.end, entry);
    parent.followed = left.entry.begin;
}

// Replaces a root that has one child by that child.
void Tree::lower_root() {
    while (!has_failed_ && height() > 0 && has_one_entry(root()) && follow(height(), kFirstEntry)) {
        const Level& child = path_.back();
        root_.replace(0, root().size(), child.node());
        pages_->erase({.id = paging_.id, .number = child.page});
        path_.pop_back();
    }
}

bool visit_pages(ByteView root,
                 const Paging& paging,
                 Pages& pages,
                 Callback<bool(const Child& child, ByteView node)> visitor) {
    PageWalk walk{.paging = paging, .pages = pages, .visitor = std::move(visitor), .seen = {}};
    return walk.visit_children(root);
}

}  // namespace kvstore::collection
