// The groups of a query with aggregates.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "query/aggregate.h"

namespace kvstore::query::internal {

// Lifetime  Ends before its query.
class Groups {
public:
    // By the values of `group_by`, one after the other.
    using Map = std::map<Bytes, std::vector<Aggregate>, std::less<>>;

    explicit Groups(const Query& query);

    // Errors of both: kTooLarge. Of merge() also kCorruption.
    Status add(const Row& row);
    Status merge(ByteView values, std::span<const Aggregate> aggregates);

    // Appends the value of one of the query's expressions, as in ordered.h.
    // Errors: as Aggregate::put().
    Status put(const Map::value_type& group, const Expression& expression, Bytes& to) const;
    [[nodiscard]] std::size_t bytes() const { return bytes_; }
    Map take() { return std::exchange(groups_, {}); }

private:
    std::vector<Aggregate>& find_or_add(ByteView values);
    [[nodiscard]] Status check_size() const;

    const Query& query_;
    std::vector<Expression> aggregates_;  // each once
    Map groups_;
    std::size_t bytes_ = 0;
    Bytes scratch_;
};

}  // namespace kvstore::query::internal
