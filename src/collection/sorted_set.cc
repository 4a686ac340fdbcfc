// The first tree has the keys (score, member). While that tree is a single leaf, a lookup by member
// reads the leaf. Once it has pages, the second tree is an index from member to score.
#include "collection/sorted_set.h"

#include <bit>
#include <cmath>
#include <deque>
#include <set>
#include <vector>

#include "base/assert.h"
#include "base/coding.h"
#include "base/hash.h"
#include "collection/internal/ordered_tree.h"
#include "collection/internal/sort_key.h"
#include "collection/sort_in_steps.h"

namespace kvstore::collection {
namespace {

constexpr std::size_t kScoreBytes = 8;
constexpr std::uint64_t kSignBit = std::uint64_t{1} << 63U;

// A number that sorts as the score does.
std::uint64_t order_of_score(double score) {
    KVSTORE_DEBUG_ASSERT(!std::isnan(score));
    const auto bits = std::bit_cast<std::uint64_t>(score == 0 ? 0.0 : score);
    return (bits & kSignBit) != 0 ? ~bits : bits | kSignBit;
}

// Short enough to need no allocation.
Bytes bytes_of_order(std::uint64_t order) {
    Bytes bytes;
    put_big_endian64(bytes, order);
    return bytes;
}

// The index does not sort by score, so it leaves out the zeros at the end. Integers have many.
Bytes indexed_score(double score) {
    const std::uint64_t order = order_of_score(score);
    Bytes bytes = bytes_of_order(order);
    bytes.resize(kScoreBytes - (static_cast<std::size_t>(std::countr_zero(order)) / 8));
    return bytes;
}

void sort_scored(std::span<Scored> members, Callback<bool()>& keep_running) {
    const auto is_less = [](const Scored& one, const Scored& other) {
        return one.score != other.score ? one.score < other.score : one.member < other.member;
    };
    sort_in_steps(members, is_less, keep_running);
}

ElementChange change_of(ElementChange::Action action, Scored element) {
    return {.action = action, .score = element.score, .name = element.member};
}

}  // namespace

void sort_by_score(std::span<Scored> members, Callback<bool()> keep_running) {
    sort_scored(members, keep_running);
}

SortedSet::SortedSet(ByteView header, Pages& pages, NodeSizes sizes)
    : Collection(Type::kSortedSet, header, pages, sizes) {
    const bool is_being_cleaned = has_pages() && has_stale_entries() && space().paging.dropped != 0;
    if (size_of_tree(1) != (has_pages() ? size() : 0) && !is_being_cleaned) {
        fail();
    }
}

// ---- keys ----

ByteView SortedSet::score_key(Scored element) {
    score_key_.resize(kScoreBytes + element.member.size());
    store_fixed(score_key_.data(), std::byteswap(order_of_score(element.score)));
    store_bytes(score_key_.data() + kScoreBytes, element.member);
    return score_key_;
}

ByteView SortedSet::index_key(ByteView member) {
    if (member.size() <= kIndexedBytesMax) {
        return member;
    }
    index_key_.assign(member.substr(0, kIndexedBytesMax));
    put_fixed(index_key_, hash64(member, by_score().paging().seed));
    return index_key_;
}

// The set fails unless `score`, padded with zeros, is what order_of_score() can return.
std::optional<Scored> SortedSet::decode(ByteView score, ByteView member) {
    if (score.size() <= kScoreBytes) {
        const std::uint64_t order = first_word_of(score);
        const std::uint64_t bits = (order & kSignBit) != 0 ? order ^ kSignBit : ~order;
        if (const auto number = std::bit_cast<double>(bits);
            !std::isnan(number) && bits != kSignBit) {
            return Scored{.member = member, .score = number};
        }
    }
    fail();
    return std::nullopt;
}

std::optional<Scored> SortedSet::decode(const Entry& entry) {
    if (entry.key.size() < kScoreBytes) {
        fail();
        return std::nullopt;
    }
    return decode(entry.key.substr(0, kScoreBytes), entry.key.substr(kScoreBytes));
}

// ---- reading ----

std::optional<double> SortedSet::find(ByteView member) {
    const std::optional<ByteView> score =
        has_pages() ? index().find(index_key(member)) : find_in_root_leaf(member);
    const std::optional<Scored> found = score ? decode(*score, member) : std::nullopt;
    if (!found || (has_stale_entries() && !contains(*found))) {
        return std::nullopt;
    }
    return found->score;
}

bool SortedSet::contains(Scored element) {
    return OrderedTree(by_score()).find(score_key(element)).has_value();
}

// Returns: the bytes of the member's score.
std::optional<ByteView> SortedSet::find_in_root_leaf(ByteView member) {
    const ByteView leaf = has_failed() ? kEmptyLeaf : by_score().root();
    for (std::size_t offset = kFirstEntry; offset < leaf.size();) {
        const std::optional<Entry> entry = entry_at(leaf, offset);
        if (!entry) {
            fail();
            break;
        }
        if (entry->key.size() == kScoreBytes + member.size() && key_ends_with(entry->key, member)) {
            return entry->key.substr(0, kScoreBytes);
        }
        offset = entry->end;
    }
    return std::nullopt;
}

std::uint64_t SortedSet::rank_of(Scored element) {
    return OrderedTree(by_score()).count_below(score_key(element));
}

std::uint64_t SortedSet::count_up_to_score(double score, Bound bound) {
    const std::uint64_t order = order_of_score(score) + (bound == Bound::kInclusive ? 1U : 0U);
    return OrderedTree(by_score()).count_below(bytes_of_order(order));
}

std::uint64_t SortedSet::count_up_to_member(ByteView member, Bound bound) {
    std::uint64_t low = 0;
    for (std::uint64_t high = size(); low < high && !has_failed();) {
        const std::uint64_t middle = low + ((high - low) / 2);
        const int order = at(middle).member.compare(member);
        if (order < 0 || (order == 0 && bound == Bound::kInclusive)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return has_failed() ? 0 : low;
}

Scored SortedSet::at(std::uint64_t rank) {
    KVSTORE_ASSERT(has_failed() || rank < size());
    const std::optional<Entry> entry = by_score().seek_rank(rank);
    return entry ? decode(*entry).value_or(Scored{}) : Scored{};
}

void SortedSet::visit(Range range, Direction direction, Callback<bool(Scored element)> visitor) {
    by_score().visit(range, direction, [this, &visitor](const Entry& entry) {
        const std::optional<Scored> element = decode(entry);
        return element && visitor(*element);
    });
}

// Returns: the whole member for an entry of the index that has only its beginning.
std::optional<Scored> SortedSet::find_shortened(Scored indexed) {
    const ByteView prefix = indexed.member.substr(0, kIndexedBytesMax);
    const std::uint64_t first = rank_of({.member = prefix, .score = indexed.score});
    std::optional<Scored> found;
    visit({.first = first, .count = size() - first}, Direction::kForward, [&](Scored element) {
        if (element.score == indexed.score && index_key(element.member) == indexed.member) {
            found = element;
        }
        return !found && element.member.starts_with(prefix);
    });
    if (!found && !has_stale_entries()) {
        fail();
    }
    return found;
}

std::uint64_t SortedSet::scan(std::uint64_t cursor,
                              std::size_t count,
                              Callback<void(Scored)> visitor) {
    if (!has_pages()) {
        visit({.count = size()}, Direction::kForward, [&visitor](Scored element) {
            visitor(element);
            return true;
        });
        return 0;
    }
    return index().scan(cursor, count, [this, &visitor](Element indexed) {
        std::optional<Scored> element = decode(indexed.value, indexed.name);
        if (element && indexed.name.size() > kIndexedBytesMax) {
            element = find_shortened(*element);
        } else if (element && has_stale_entries() && !contains(*element)) {
            return;
        }
        if (element) {
            visitor(*element);
        }
    });
}

// ---- writing ----

bool SortedSet::put(Scored element) {
    const std::optional<double> old_score = find(element.member);
    put(element, old_score);
    return !old_score && !has_failed();
}

void SortedSet::put(Scored element, std::optional<double> old_score) {
    if (old_score == element.score) {
        return;
    }
    if (is_logging()) [[unlikely]] {
        log_change(change_of(ElementChange::Action::kPut, element));
    }
    OrderedTree ordered(by_score());
    if ((old_score && !ordered.erase(score_key({.member = element.member, .score = *old_score}))) ||
        !ordered.put(score_key(element), {})) {
        fail();
    }
    if (is_indexed() && has_pages()) {
        index().put(index_key(element.member), indexed_score(element.score));
    }
    update_index();
}

bool SortedSet::erase(ByteView member) {
    const std::optional<double> score = find(member);
    if (!score) {
        return false;
    }
    if (is_logging()) [[unlikely]] {
        log_change({.action = ElementChange::Action::kRemove, .name = member});
    }
    if (!OrderedTree(by_score()).erase(score_key({.member = member, .score = *score})) ||
        (is_indexed() && !index().erase(index_key(member)))) {
        return fail();
    }
    update_index();
    return !has_failed();
}

void SortedSet::erase(Range range) {
    if (is_logging()) [[unlikely]] {
        visit(range, Direction::kForward, [this](Scored element) {
            return log_change({.action = ElementChange::Action::kRemove, .name = element.member});
        });
    }
    if (is_indexed() && keeps_little(range)) {
        index().clear();
    }
    PageSpace::OnErased erase_indexed = [this](const Entry& entry) {
        const std::optional<Scored> element = decode(entry);
        return element && index().erase(index_key(element->member));
    };
    by_score().erase(range, is_indexed() ? &erase_indexed : nullptr);
    update_index();
}

// Whether a new index of the rest is within one command's work, while erasing the range is not.
bool SortedSet::keeps_little(Range erased) {
    const std::uint64_t work_max = space().work_left;
    const std::uint64_t end = erased.first + erased.count;
    if (erased.count <= work_max || size() - erased.count > work_max) {
        return false;
    }
    std::size_t bytes = 0;
    for (const Range kept : {Range{.count = erased.first}, {.first = end, .count = size() - end}}) {
        visit(kept, Direction::kForward, [&](Scored element) {
            bytes += element.member.size();
            return work_of_page(bytes) <= work_max;
        });
    }
    return work_of_page(bytes) <= work_max;
}

bool SortedSet::unindex(const Entry& dropped) {
    const std::optional<Scored> element = decode(dropped);
    if (element && has_stale_entries() &&
        index().find(index_key(element->member)) == indexed_score(element->score) &&
        !contains(*element)) {
        index().erase(index_key(element->member));
    }
    return !has_failed();
}

void SortedSet::build_index() {
    std::deque<Bytes> members;
    std::vector<Scored> elements;
    visit({.count = size()}, Direction::kForward, [&](Scored element) {
        elements.push_back(
            {.member = members.emplace_back(element.member), .score = element.score});
        return true;
    });
    Callback<bool()> keep_running = [this] {
        return !has_failed();
    };
    fill_index(elements, keep_running);
}

void SortedSet::fill_index(std::span<const Scored> elements, Callback<bool()>& keep_running) {
    Bytes score;
    const auto element_at = [&](std::size_t at) {
        score = indexed_score(elements[at].score);
        return Element{.name = index_key(elements[at].member), .value = score};
    };
    index().assign(elements.size(), element_at, keep_running);
}

void SortedSet::assign(std::span<Scored> elements, Callback<bool()> keep_running) {
    KVSTORE_ASSERT(size() == 0);
    sort_scored(elements, keep_running);
    for (const Scored& element : elements) {
        if (!keep_running()) {
            fail();
            return;
        }
        append_indexed(element);
    }
    if (has_pages()) {
        fill_index(elements, keep_running);
    }
}

std::uint64_t SortedSet::place_in_index(ByteView member) {
    by_score().ensure_id();
    return hash_of_name(index_key(member), seed());
}

void SortedSet::add_to_index(std::span<const Scored> part, Callback<bool()> keep_running) {
    fill_index(part, keep_running);
}

void SortedSet::visit_index(Callback<bool(Scored element)> visitor) {
    index().visit([&](Element indexed) {
        const std::optional<Scored> element = decode(indexed.value, indexed.name);
        return element && (indexed.name.size() > kIndexedBytesMax || visitor(*element));
    });
}

void SortedSet::append_indexed(Scored element) {
    if (is_logging()) [[unlikely]] {
        log_change(change_of(ElementChange::Action::kPut, element));
    }
    by_score().append(score_key(element), {});
}

bool SortedSet::is_consistent() {
    // Equal sums of hashes stand for equal contents, whatever their order.
    std::uint64_t difference = 0;
    std::set<Bytes> unindexed;
    visit({.count = size()}, Direction::kForward, [&](Scored element) {
        if (!has_pages()) {
            return unindexed.emplace(element.member).second || fail();
        }
        difference += hash64(index_key(element.member), order_of_score(element.score));
        return true;
    });
    std::set<std::uint64_t> stale;
    index().visit([&](Element indexed) {
        const std::optional<Scored> element = decode(indexed.value, indexed.name);
        if (!element) {
            return false;
        }
        const std::uint64_t hash = hash64(element->member, order_of_score(element->score));
        if (has_stale_entries() &&
            (indexed.name.size() > kIndexedBytesMax ? !find_shortened(*element)
                                                    : !contains(*element))) {
            stale.insert(hash);
        } else {
            difference -= hash;
        }
        return true;
    });
    // The trees are not used afterwards, so the walk may take their slots.
    PageWalk walk(space().paging, *space().pages);
    const bool has_dropped = walk.visit_dropped([&](std::uint64_t, ByteView leaf, bool is_indexed) {
        for (std::size_t offset = kFirstEntry; is_indexed && offset < leaf.size();) {
            const std::optional<Entry> entry = entry_at(leaf, offset);
            const std::optional<Scored> element = entry ? decode(*entry) : std::nullopt;
            if (!element) {
                return false;
            }
            stale.erase(hash64(index_key(element->member), order_of_score(element->score)));
            offset = entry->end;
        }
        return true;
    });
    return has_dropped && !has_failed() && difference == 0 && stale.empty();
}

}  // namespace kvstore::collection
