// Makes one page of a query's result. Each shard gives its rows to a Collector and sends the
// Partial. The asking node merges those in a Collector of its own.
//
// The *sort key* of a row is its values of `order_by` and then its key, as in ordered.h and inverted
// where descending. A cursor holds the last one and no shard, so it outlasts splits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/fields.h"
#include "query/aggregate.h"
#include "query/omissions.h"
#include "query/query.h"
#include "query/warnings.h"

namespace kvstore::query {

inline constexpr std::size_t kPageRowsMax = 10'000;
inline constexpr std::size_t kPageBytesMax = 8U << 20U;
inline constexpr std::size_t kGroupsMax = 100'000;
inline constexpr std::size_t kDistinctValuesMax = 500'000;  // of all aggregates and groups
inline constexpr std::size_t kGroupsBytesMax = 48U << 20U;

// Where a page begins, and its size.
struct PageRequest {
    // `cursor` is empty for the first page. Errors: kInvalidArgument: it is not of this query.
    static Result<PageRequest> of(const Query& query,
                                  std::string_view cursor,
                                  std::size_t rows_max = kPageRowsMax);

    Bytes after{};                    // a sort key
    std::uint64_t earlier_count = 0;  // includes the rows that `offset` has skipped
    std::uint64_t rows_max = kPageRowsMax;
    std::uint64_t bytes_max = kPageBytesMax;

    static auto fields(auto& it) {
        return field_list(it.after, it.earlier_count, it.rows_max, it.bytes_max);
    }
};

struct Counts {
    std::uint64_t read = 0;
    std::uint64_t not_json = 0;  // of those that were read, if the query reads values

    FieldsSeen seen{};
    Omissions omissions{};  // not in fields(), which is a format of cluster version 3

    static auto fields(auto& it) { return field_list(it.read, it.not_json, it.seen); }
};

struct Partial {
    // About the memory that it takes.
    [[nodiscard]] std::size_t bytes() const;

    std::vector<std::pair<Bytes, std::string>> rows{};  // sort keys and JSON
    std::optional<Bytes> end{};                         // rows from this sort key on are left out
    std::vector<std::pair<Bytes, std::vector<Aggregate>>> groups{};
    Counts counts{};

    static auto fields(auto& it) { return field_list(it.rows, it.end, it.groups, it.counts); }
};

struct Page {
    // A JSON object for each. A string that is not UTF-8 is in the member NAME_base64.
    std::vector<std::string> rows{};
    // Empty: this is the last page. Within a large `offset`, a page has a cursor and no rows.
    std::string cursor{};
    Counts counts{};
};

// Lifetime  Ends before its query, which has passed check_query(). It is of no use after an error,
//           take_partial() or take_page().
class Collector {
public:
    Collector(const Query& query, const PageRequest& request);
    Collector(const Collector&) = delete;
    Collector& operator=(const Collector&) = delete;
    ~Collector();

    // Whether add() needs Row::object for the next row, whose value has this size. A query of only
    // built-in fields looks into a few values, for members of the same names.
    [[nodiscard]] bool wants_object(std::size_t size) const;
    // Tests the row against the filter. Requires: no key comes twice.
    // Errors of both: kTooLarge: too many groups, or as Evaluator::status().
    Status add(const Row& row);
    // The work of the formulas on the last row, in steps of about a nanosecond.
    [[nodiscard]] std::uint64_t last_steps() const;
    // Counts rows that an index lookup skips because their type does not suit the test.
    void skip_other_types(const Condition& test, const RowTally& rows);
    // Errors: also kCorruption.
    Status merge(Partial partial);

    // Whether a row was left out of the page.
    [[nodiscard]] bool is_full() const;
    // Whether the page is full, and has no room for a row whose sort key is at least this.
    [[nodiscard]] bool is_beyond(ByteView sort_key) const;
    [[nodiscard]] const Counts& counts() const;
    // Of rows and groups, for the memory budget.
    [[nodiscard]] std::size_t bytes() const;

    Partial take_partial();
    // Errors: as Aggregate::put(). kTooLarge: the cursor would be.
    Result<Page> take_page();

private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace kvstore::query
