// With pages, elements are ordered by a seeded hash of their names, and then by name. Hashes are not
// stored: a lookup compares names, and an insert hashes the few names of a binary search.
#include "collection/table.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/coding.h"
#include "base/hash.h"

namespace kvstore::collection {
namespace {

constexpr std::uint64_t kHashMax = (std::uint64_t{1} << 63U) - 1;

std::uint64_t hash_of_name(ByteView name, std::uint64_t seed) {
    return hash64(name, seed) >> 1U;
}

Bytes sort_key_of_hash(std::uint64_t hash) {
    Bytes key;
    put_big_endian64(key, hash << 1U);
    return key;
}

Bytes sort_key_of_name(ByteView name, std::uint64_t seed) {
    return sort_key_of_hash(hash_of_name(name, seed));
}

std::uint64_t draw_id(Pages& pages) {
    return std::max<std::uint64_t>(pages.random(), 1);
}

// Returns: the offset of the entry of `name`, or the size of `leaf`; nullopt: it is malformed.
std::optional<std::size_t> search_leaf(ByteView leaf, ByteView name) {
    std::size_t offset = kFirstEntry;
    while (offset < leaf.size()) {
        const std::optional<Entry> entry = entry_at(leaf, offset);
        if (!entry) {
            return std::nullopt;
        }
        // Names of one size often share their first bytes.
        if (entry->key.size() == name.size() &&
            (name.empty() || (entry->key.back() == name.back() && are_equal(entry->key, name)))) {
            break;
        }
        offset = entry->end;
    }
    return offset;
}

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

// Checks the nodes of a table with pages, in the order of visit_pages().
class NodeChecker {
public:
    explicit NodeChecker(std::uint64_t seed) : seed_(seed) {}

    bool check(ByteView separator, ByteView node, std::uint64_t count) {
        if (!separator.empty() && !advance_to(Bytes(separator))) {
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

    static bool check_inner(ByteView node, std::uint64_t count) {
        for (std::size_t offset = kFirstEntry; offset < node.size();) {
            const std::optional<Child> child = child_at(node, offset);
            if (!child || child->count > count ||
                child->entry.key.empty() != (offset == kFirstEntry)) {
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
            if (!entry) {
                return false;
            }
            std::pair place(hash_of_name(entry->key, seed_), Bytes(entry->key));
            if (!advance_to(sort_key_of_hash(place.first)) || (last_ && place <= *last_)) {
                return false;
            }
            last_ = std::move(place);
            offset = entry->end;
        }
        return found == count;
    }

    std::uint64_t seed_;
    Bytes bound_;
    std::optional<std::pair<std::uint64_t, Bytes>> last_;  // hash and name
};

}  // namespace

Table::Table(ByteView header, Pages& pages, NodeSizes sizes)
    : Table(pages, sizes, header.empty() ? Header{} : decode_header(header)) {}

Table::Table(Pages& pages, NodeSizes sizes, const std::optional<Header>& header)
    : pages_(&pages),
      root_leaf_max_(std::max(sizes.root_leaf_max, sizes.page_max)),
      events_(header ? header->events : EventRuns{}),
      tree_(header ? header->root : kEmptyLeaf,
            header ? header->length : 0,
            header ? header->paging : Paging{},
            pages,
            {.page_max = sizes.page_max, .sort_key_of = &sort_key_of_name}) {
    if (!header) {
        tree_.fail();
    }
}

bool Table::has_failed() const {
    return tree_.has_failed();
}

std::uint64_t Table::size() const {
    return has_failed() ? 0 : tree_.size();
}

bool Table::has_pages() const {
    return tree_.height() > 0;
}

std::uint64_t Table::hash_of(ByteView name) const {
    return hash_of_name(name, tree_.paging().seed);
}

// Goes to the leaf that has `name`, or would get it.
std::optional<Entry> Table::locate(ByteView name) {
    const std::size_t found_before = std::exchange(found_offset_, 0);
    if (has_failed()) {
        return std::nullopt;
    }
    if (found_before != 0) {
        const std::optional<Entry> entry = entry_at(tree_.leaf(), found_before);
        if (are_equal(entry->key, name)) {
            return entry;
        }
    }
    const std::uint64_t hash = has_pages() ? hash_of(name) : 0;
    const Bytes sort_key = has_pages() ? sort_key_of_hash(hash) : Bytes();
    if (has_pages() && !tree_.seek(sort_key)) {
        return std::nullopt;
    }
    do {
        const std::optional<std::size_t> offset = search_leaf(tree_.leaf(), name);
        if (!offset) {
            tree_.fail();
            return std::nullopt;
        }
        if (*offset < tree_.leaf().size()) {
            return entry_at(tree_.leaf(), *offset);
        }
    } while (tree_.continues_in_next_leaf(sort_key) &&
             lower_bound(hash, name) == tree_.leaf().size() && tree_.next_leaf());
    return std::nullopt;
}

// Returns: the offset of the current leaf's first entry that is not before `hash` and `name`, or
//          the size of the leaf; nullopt if the table fails.
std::optional<std::size_t> Table::lower_bound(std::uint64_t hash, ByteView name) {
    const ByteView leaf = tree_.leaf();
    std::size_t low = kFirstEntry;
    std::size_t high = leaf.size();
    while (low < high) {
        const std::size_t middle = low + ((high - low) / 2);
        std::optional<Entry> entry = entry_at(leaf, low);
        while (entry && entry->end <= middle) {
            entry = entry_at(leaf, entry->end);
        }
        if (!entry) {
            tree_.fail();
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
// Returns: whether it has reached the end of the table.
template <typename Visitor>
bool Table::visit_from(std::size_t offset, Visitor visitor) {
    do {
        const ByteView leaf = tree_.leaf();
        while (offset < leaf.size()) {
            const std::optional<Entry> entry = entry_at(leaf, offset);
            if (!entry) {
                return tree_.fail();
            }
            if (!visitor(Element{.name = entry->key, .value = entry->value})) {
                return false;
            }
            offset = entry->end;
        }
        offset = kFirstEntry;
    } while (tree_.next_leaf());
    return !has_failed();
}

std::optional<ByteView> Table::find(ByteView name) {
    const std::optional<Entry> entry = locate(name);
    if (!entry) {
        return std::nullopt;
    }
    found_offset_ = entry->begin;
    return entry->value;
}

Element Table::at(std::uint64_t rank) {
    found_offset_ = 0;
    if (has_failed()) {
        return {};
    }
    KVSTORE_ASSERT(rank < size());
    const std::optional<Entry> entry = tree_.seek_rank(rank);
    if (!entry) {
        return {};
    }
    found_offset_ = entry->begin;
    return {.name = entry->key, .value = entry->value};
}

void Table::visit(Callback<bool(Element element)> visitor) {
    found_offset_ = 0;
    if (has_failed() || !tree_.seek({})) {
        return;
    }
    // Callers announce size() elements before they visit them.
    std::uint64_t left = size();
    const bool is_at_end = visit_from(kFirstEntry, [&](Element element) {
        return left-- == 0 ? tree_.fail() : visitor(element);
    });
    if (is_at_end && left != 0) {
        tree_.fail();
    }
}

std::uint64_t Table::scan(std::uint64_t cursor,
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
    if (has_failed() || cursor > kHashMax || !tree_.seek(sort_key_of_hash(cursor))) {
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
        } else if (const std::uint64_t hash = hash_of(element.name); hash != last_hash) {
            // A cursor that does not rise would keep the client scanning for ever.
            if (hash <= std::max(cursor, last_hash)) {
                tree_.fail();
            }
            next = hash;
            return false;
        }
        visitor(element);
        return true;
    });
    return has_failed() ? 0 : next;
}

bool Table::put(ByteView name, ByteView value) {
    const std::optional<Entry> old = locate(name);
    if (has_failed() || (old && old->value == value)) {
        return false;
    }
    if (old) {
        tree_.replace(*old, name, value);
    } else if (!has_pages()) {
        tree_.insert(tree_.leaf().size(), name, value);
    } else if (const std::optional<std::size_t> offset = lower_bound(hash_of(name), name)) {
        tree_.insert(*offset, name, value);
    }
    if (!has_pages() && size() > 1 && tree_.root().size() > root_leaf_max_) {
        move_to_pages();
    }
    return !old && !has_failed();
}

void Table::move_to_pages() {
    Paging paging = tree_.paging();
    if (paging.id == 0) {
        paging = {.id = draw_id(*pages_), .seed = pages_->random(), .next_page = 1};
    }
    const auto entries = sort_by_hash(tree_.root(), paging.seed);
    if (!entries || entries->size() != size()) {
        tree_.fail();
        return;
    }
    Bytes sorted(kEmptyLeaf);
    sorted.reserve(tree_.root().size());
    for (const auto& [hash, entry] : *entries) {
        sorted.append(tree_.root().substr(entry.begin, entry.end - entry.begin));
    }
    tree_.split_root_leaf(std::move(sorted), paging);
}

bool Table::erase(ByteView name) {
    const std::optional<Entry> old = locate(name);
    if (old) {
        tree_.erase(*old);
    }
    return old && !has_failed();
}

Bytes Table::finish(Event event, bool keeps_events) {
    if (has_failed()) {
        return {};
    }
    tree_.flush();
    Header header{.paging = tree_.paging(),
                  .change_tag = tree_.paging().id == 0 ? 0 : pages_->random(),
                  .length = tree_.size(),
                  .root = tree_.root(),
                  .events = keeps_events ? events_ : EventRuns{}};
    header.events.add(event);
    return encode_header(header);
}

std::optional<Bytes> copy_pages(ByteView header, Pages& from, Pages& to) {
    const std::optional<Header> source = decode_header(header);
    if (!source) {
        return std::nullopt;
    }
    Header copy = *source;
    copy.events = {};
    if (source->paging.id != 0) {
        copy.paging.id = draw_id(to);
        copy.change_tag = to.random();
    }
    Bytes page;  // Pages::add() takes no view that read() returned.
    const auto copy_page = [&](const Child& child, ByteView node) {
        to.add({.id = copy.paging.id, .number = child.page}, page.assign(node));
        return true;
    };
    if (!visit_pages(source->root, source->paging, from, copy_page)) {
        return std::nullopt;
    }
    return encode_header(copy);
}

std::optional<std::uint64_t> verify(ByteView header, Pages& pages) {
    const std::optional<Header> decoded = decode_header(header);
    if (!decoded) {
        return std::nullopt;
    }
    std::uint64_t page_count = 0;
    bool is_valid = false;
    if (height_of(decoded->root) == 0) {
        const auto entries = sort_by_hash(decoded->root, decoded->paging.seed);
        is_valid = entries && entries->size() == decoded->length;
    } else {
        NodeChecker checker(decoded->paging.seed);
        const auto check_page = [&](const Child& child, ByteView node) {
            ++page_count;
            return checker.check(child.entry.key, node, child.count);
        };
        is_valid = checker.check({}, decoded->root, decoded->length) &&
                   visit_pages(decoded->root, decoded->paging, pages, check_page);
    }
    return is_valid ? std::optional(page_count) : std::nullopt;
}

}  // namespace kvstore::collection
