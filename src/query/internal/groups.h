// The groups of a query with aggregates.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "query/aggregate.h"
#include "query/internal/group_layout.h"

namespace kvstore::query::internal {

// An aggregate of distinct values stays empty until finish(). Until then each value is an *entry*:
// the values of its group, the place of its aggregate, and itself. Shards send an entry as a group
// without aggregates.
//
// Lifetime  Ends before its query, which has passed check_query().
class Groups {
public:
    // By the values of `group_by`, one after the other.
    using Map = std::map<Bytes, std::vector<Aggregate>, std::less<>>;
    using List = std::vector<std::pair<Bytes, std::vector<Aggregate>>>;

    explicit Groups(const Query& query);

    // Errors of both: kTooLarge. Of merge() also kCorruption.
    Status add(const Row& row, Evaluator& evaluator);
    Status merge(ByteView values, std::span<const Aggregate> aggregates);

    [[nodiscard]] std::size_t bytes() const { return bytes_; }
    // For merge() on another node.
    List take_partial();
    // The groups with complete aggregates.
    Map finish();

    [[nodiscard]] const GroupSlots& slots() const { return layout_.slots; }
    // The values of a finished group, in the order of slots(). Errors: as Aggregate::put().
    Status read(const Map::value_type& group, std::vector<Bytes>& values) const;

private:
    std::vector<Aggregate>& find_or_add(ByteView values);
    void add_entry(Bytes entry);
    [[nodiscard]] Status check_size() const;

    const Query& query_;
    const GroupLayout layout_;
    Map groups_;
    std::set<Bytes> entries_;
    std::size_t bytes_ = 0;
    Bytes values_;
    Bytes scratch_;
};

}  // namespace kvstore::query::internal
