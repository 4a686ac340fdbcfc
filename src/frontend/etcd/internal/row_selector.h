// Chooses the rows of a range that a request's filters, order and limit ask for.
#pragma once

#include <cstddef>
#include <vector>

#include "frontend/etcd/internal/keys.h"
#include "mvcc/shard/shard.h"

namespace kvstore::etcd {

[[nodiscard]] bool has_filters(const pb::RangeRequest& request);
// Whether the first rows by key are those to return.
[[nodiscard]] bool has_default_order(const pb::RangeRequest& request);
// Whether the response has no values, and its order needs none.
[[nodiscard]] bool needs_no_values(const pb::RangeRequest& request);

// With a limit, it holds at most about twice as many rows as it returns.
//
// Lifetime  The request outlives it.
class RowSelector {
public:
    explicit RowSelector(const pb::RangeRequest& request);

    // Whether a scan finds the rows in the order in which they are chosen, and its direction.
    [[nodiscard]] bool follows_scan() const { return target_ == pb::RangeRequest::KEY; }
    [[nodiscard]] bool is_reverse() const { return follows_scan() && is_descending_; }
    // How many more rows it needs from such a scan. One beyond the limit shows that there are more.
    [[nodiscard]] std::size_t missing() const { return wanted_ - std::min(wanted_, rows_.size()); }
    [[nodiscard]] std::size_t memory_bytes() const { return memory_bytes_; }

    // Rows may come in any order, each key once.
    void offer(mvcc::ScanRow row);
    // Sets `kvs` and `more`.
    void move_into(pb::RangeResponse& response);

private:
    void keep_best();

    const pb::RangeRequest& request_;
    pb::RangeRequest::SortTarget target_;  // by which rows are chosen
    bool is_descending_;
    std::size_t wanted_;
    std::vector<mvcc::ScanRow> rows_;
    std::size_t memory_bytes_ = 0;
};

}  // namespace kvstore::etcd
