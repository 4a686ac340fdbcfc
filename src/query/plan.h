// Which keys, and which entries of which indexes, can hold the rows of a query. There are no
// statistics: the index with the most leading fields that the filter fixes wins, then one with a
// range, then one in the query's order. reading/page_reader.h finds out whether a scan is cheaper.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "query/index.h"
#include "query/key_ranges.h"
#include "query/plan_kind.h"
#include "query/query.h"

namespace kvstore::query {

struct EntryRange {
    Bytes from{};
    Bytes to{};                  // exclusive
    std::size_t fixed_size = 0;  // all its entries begin with the same so many bytes
    std::size_t key_offset = 0;  // where the key begins in its entries, if all fields are fixed
};

// Entries that a lookup skips because their type does not suit a test. They are not null.
struct OtherTypeRange {
    const Condition* test = nullptr;
    Range entries{};
};

// Entries of one index.
struct Lookup {
    // No row of this entry, or of one after it in the direction of reading, has a lower sort key.
    // Give it to Collector::is_beyond() to end the range early.
    [[nodiscard]] Bytes lowest_sort_key(const EntryRange& range, ByteView entry) const;

    std::size_t index = 0;             // among those given to plan_query()
    std::vector<EntryRange> ranges{};  // rising; no row is in two of them
    // So many values after the fixed bytes of an entry are the start of its row's sort key.
    std::size_t ordered_count = 0;
    bool is_reversed = false;                   // read each range from its end
    bool fixes_all_fields = false;              // so each range is sorted by key
    std::vector<OtherTypeRange> other_types{};  // for warnings; only on the first page
};

struct Plan {
    // Each Lookup::index once, in the order of first use.
    [[nodiscard]] std::vector<std::size_t> indexes() const;
    // Whether each range can end when the page is full.
    [[nodiscard]] bool is_ordered() const;
    // Whether it has at most one range, which is sorted by key.
    [[nodiscard]] bool is_sorted_by_key() const;
    // Whether a row can be in two lookups.
    [[nodiscard]] bool may_repeat_rows() const;
    // For a query of a whole table.
    [[nodiscard]] PlanKind kind() const {
        return is_ordered() && !may_repeat_rows() ? PlanKind::kOrderedLookup : PlanKind::kLookup;
    }

    std::vector<Lookup> lookups{};  // several for the operands of an `or`
};

// `after` is that of the PageRequest. Returns: nullopt: no index serves the query.
// Lifetime  The plan points into the query.
[[nodiscard]] std::optional<Plan> plan_query(const Query& query,
                                             std::span<const Index> indexes,
                                             ByteView after);

// The indexes that together would give the query a better plan than `existing` does.
[[nodiscard]] std::vector<Index> suggest_indexes(const Query& query,
                                                 std::span<const Index> existing);

// The fields as `kvstore index create` takes them: with commas between, and names quoted as in SQL.
[[nodiscard]] std::string quoted_fields(const Index& index);

}  // namespace kvstore::query
