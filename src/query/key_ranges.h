// The keys that a query can match, and the direction in which it wants them.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "query/query.h"

namespace kvstore::query {

struct Range {
    [[nodiscard]] bool is_empty() const { return !to.empty() && from >= to; }
    [[nodiscard]] bool is_one_key() const { return to == from + '\0'; }

    Bytes from{};
    Bytes to{};  // exclusive; empty: no end
};

enum class KeyOrder : std::uint8_t { kNone, kRising, kFalling };

// kNone: the rows are groups, or are sorted by something else, so a scan cannot stop early.
[[nodiscard]] KeyOrder key_order(const Query& query);
// As Lookup::lowest_sort_key(), for a scan in the direction of key_order(). Empty for kNone.
[[nodiscard]] Bytes lowest_sort_key_of_scan(const Query& query, ByteView key);

// The other keys of `within` cannot match, or were in an earlier page. `after` is that of the
// PageRequest. Returns: rising ranges that are not empty and do not overlap.
[[nodiscard]] std::vector<Range> key_ranges(const Query& query,
                                            ByteView after,
                                            const Range& within = {});
// The smallest range around key_ranges(). It may be empty.
[[nodiscard]] Range key_range(const Query& query);

// Requires of both: the ranges are as those of key_ranges().
[[nodiscard]] bool includes_key(std::span<const Range> ranges, ByteView key);
[[nodiscard]] bool overlaps(std::span<const Range> ranges, const Range& other);

}  // namespace kvstore::query
