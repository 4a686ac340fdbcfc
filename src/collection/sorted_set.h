// A sorted set: members with scores, ordered by score and then by member.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/collection.h"
#include "collection/internal/hashed_tree.h"
#include "collection/range.h"

namespace kvstore::collection {

struct Scored {
    ByteView member;
    double score = 0;
};

// Sorts them as a sorted set would. `keep_running` is called often, and may yield.
void sort_by_score(std::span<Scored> members, Callback<bool()> keep_running);

// Whether a count includes the elements that equal its limit.
enum class Bound : std::uint8_t { kExclusive, kInclusive };

// A score of -0 is stored as 0.
// Requires of all functions: no score is NaN; ranks are within size(), unless the set has failed.
class SortedSet final : public Collection {
public:
    // The index by member stores only so much of a member, so that the largest one still fits into
    // a log entry. Part of the format.
    static constexpr std::size_t kIndexedBytesMax = 4U << 20U;

    SortedSet(ByteView header, Pages& pages, NodeSizes sizes = {});

    // Returns: the member's score.
    [[nodiscard]] std::optional<double> find(ByteView member);
    // Requires: `element` has the score that find() returned.
    [[nodiscard]] std::uint64_t rank_of(Scored element);
    [[nodiscard]] std::uint64_t count_up_to_score(double score, Bound bound);
    // The result has a meaning only if the members are in order too, as with equal scores.
    [[nodiscard]] std::uint64_t count_up_to_member(ByteView member, Bound bound);

    [[nodiscard]] Scored at(std::uint64_t rank);
    // Until `visitor` returns false.
    void visit(Range range, Direction direction, Callback<bool(Scored element)> visitor);
    // As HashedTree::scan(). Without pages it visits all members, by score.
    std::uint64_t scan(std::uint64_t cursor, std::size_t count, Callback<void(Scored)> visitor);

    // Returns: whether the member is new.
    bool put(Scored element);
    // The same without a lookup. Requires: `old_score` is what find() returns for the member.
    void put(Scored element, std::optional<double> old_score);
    // Returns: whether it was there.
    bool erase(ByteView member);
    void erase(Range range);
    // Fills an empty set faster than put() would, and leaves full pages. It sorts `elements`.
    // The set fails if `keep_running` returns false. Requires: the members differ.
    void assign(std::span<Scored> elements, Callback<bool()> keep_running);

    // ---- filling an empty set that is too large for assign() ----
    // The index comes first, part by part. Then all members are appended in their order.
    // Requires: no other call comes in between, and the members need pages.

    // Where the index has the member. It is below kPlaceEnd of page_copy.h.
    [[nodiscard]] std::uint64_t place_in_index(ByteView member);
    // Requires: their places are behind those of all earlier parts. Otherwise as assign().
    void add_to_index(std::span<const Scored> part, Callback<bool()> keep_running);
    // Until `visitor` returns false. It leaves out the members above kIndexedBytesMax.
    void visit_index(Callback<bool(Scored element)> visitor);
    void append_indexed(Scored element);

    // Whether all entries are well formed, and both trees have the same members and scores,
    // apart from those of dropped leaves.
    [[nodiscard]] bool is_consistent();

private:
    friend class Collection;  // for unindex()

    [[nodiscard]] Tree& by_score() { return tree(0); }
    [[nodiscard]] HashedTree& index() { return index_ ? *index_ : index_.emplace(tree(1)); }
    [[nodiscard]] bool is_indexed() const { return size_of_tree(1) > 0; }
    // The index keeps the members of dropped leaves until these are deleted.
    [[nodiscard]] bool has_stale_entries() const { return size_of_tree(1) > size(); }
    [[nodiscard]] bool contains(Scored element);
    // Removes the member of a dropped leaf from the index, unless it was added again.
    // Returns: false if the set has failed.
    bool unindex(const Entry& dropped);
    [[nodiscard]] bool keeps_little(Range erased);

    // The views of these two last until the next call of the same function.
    [[nodiscard]] ByteView score_key(Scored element);
    [[nodiscard]] ByteView index_key(ByteView member);

    [[nodiscard]] std::optional<Scored> decode(ByteView score, ByteView member);
    [[nodiscard]] std::optional<Scored> decode(const Entry& entry);
    [[nodiscard]] std::optional<ByteView> find_in_root_leaf(ByteView member);
    [[nodiscard]] std::optional<Scored> find_shortened(Scored indexed);
    // Builds the index when the set has got pages, and drops it when the set has lost them.
    void update_index() {
        if (is_indexed() != has_pages() && !has_failed()) {
            is_indexed() ? index().clear() : build_index();
        }
    }
    void build_index();
    void fill_index(std::span<const Scored> elements, Callback<bool()>& keep_running);

    std::optional<HashedTree> index_;  // made at its first use
    Bytes score_key_;
    Bytes index_key_;
};

}  // namespace kvstore::collection
