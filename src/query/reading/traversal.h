// Visits the entries of a plan, or the keys of a scan, one step at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <unordered_set>
#include <vector>

#include "base/callback.h"
#include "query/plan.h"
#include "query/reading/row_source.h"

namespace kvstore::query {

// The sorted entries that a row has in the index with this number.
using EntriesOfRow = Callback<std::vector<Bytes>(std::size_t index)>;

// Lifetime  Ends before its query, keys and source.
// Never     Gives a row to the collector twice.
class Traversal {
public:
    struct Progress {
        std::uint64_t visited = 0;  // items
        std::uint64_t skipped = 0;  // items whose row was not read
        // Wanted keys; in the order of keys, only until the page is full.
        std::uint64_t distinct = 0;
        std::uint64_t in_order = 0;  // distinct rows of a plan that is sorted by key
        std::uint64_t kept = 0;      // rows that made the page larger
    };

    // `keys` are those of key_ranges().
    Traversal(const Query& query, std::span<const Range> keys, RowSource& source);
    // Also reads the sorted `extra_keys`, wherever their entries are.
    Traversal(const Query& query,
              std::span<const Range> keys,
              RowSource& source,
              Plan plan,
              std::span<const Bytes> extra_keys);
    Traversal(const Traversal&) = delete;
    Traversal& operator=(const Traversal&) = delete;

    [[nodiscard]] bool is_done() const { return place_.part == parts_.size(); }
    // Whether the next step visits nothing, and only moves the cursor to a range.
    [[nodiscard]] bool is_seeking() const { return !has_item_; }
    // Whether the next row would count as Progress::in_order.
    [[nodiscard]] bool is_in_order() const;
    // Takes one step, and more within the range until it has visited `visited_max` items in all or
    // the slice is full. Requires: !is_done(). Errors: those of the source.
    Status run(std::uint64_t visited_max, const ShardSource& shard);

    void begin_slice() { slice_began_ = place_; }
    void end_slice();
    // Whether it would still add the row if that stayed, from now or from the start of the slice.
    [[nodiscard]] bool is_ahead(ByteView key, EntriesOfRow entries, bool from_start) const;

    [[nodiscard]] const Progress& progress() const { return progress_; }
    [[nodiscard]] Collector& collector() const { return collector_; }
    // Of the keys that it keeps to recognize a repeated row.
    [[nodiscard]] std::size_t bytes() const { return added_bytes_; }

private:
    // Rising ranges of one index, or of the keys.
    struct Part {
        Lookup lookup{};
        bool is_by_key = false;             // the ranges are sorted by key, and not by a value
        const Condition* failed = nullptr;  // the entries fail this test, and are only counted
    };
    // The earlier ranges in the direction of reading are done, and this one up to `bound`.
    struct Place {
        std::size_t part = 0;
        std::size_t range_count = 0;
        Bytes bound{};  // the first position that is left; in reverse, the end of those
    };

    void add_other_types(Plan& plan);
    void limit_by_keys(EntryRange& range) const;
    [[nodiscard]] const Part& part() const { return parts_[place_.part]; }
    void enter(std::size_t part_number, std::size_t range_count);
    [[nodiscard]] bool is_beyond_page(ByteView key);
    [[nodiscard]] bool has_range_ended();
    Status step();
    Status visit();
    // Returns: whether to count more of the range.
    bool count_other_type();

    const KeyOrder order_;
    const std::span<const Range> keys_;
    RowSource& source_;
    Collector& collector_;
    std::vector<Part> parts_;
    bool is_scan_ = true;
    bool is_sorted_by_key_ = false;
    bool may_repeat_rows_ = false;
    bool has_one_lookup_ = true;

    Place place_;
    Place slice_began_;
    const EntryRange* range_ = nullptr;  // of `place_`
    bool has_item_ = false;
    RowSource::Item item_;  // the next to visit
    Bytes sort_key_;
    Progress progress_;
    std::unordered_set<Bytes> added_;  // only keys that may come again
    std::size_t added_bytes_ = 0;
    RowTally other_types_;  // of the current range
    std::size_t other_type_count_ = 0;
};

}  // namespace kvstore::query
