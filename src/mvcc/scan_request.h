// A read of a range of records, and its result.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "mvcc/record.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

struct ScanRequest {
    Bytes from{};  // inclusive
    Bytes to{};    // exclusive; empty: to the end
    bool reverse = false;
    bool keys_only = false;
    bool count_only = false;   // count all of the range, whatever the limits; rows stay empty
    std::size_t limit = 1000;  // rows in one page; 0: as many as bytes_max lets
    std::size_t bytes_max = 8U << 20U;  // of keys and values in one page; at least one row is given
    Revision as_of{};                   // 0: now
    std::uint64_t now_ms = 0;  // records that have expired by then are not shown (only as_of now)
    std::uint64_t cursor = 0;  // for a quorum keyspace, whose keys have no order: of the last page
    bool shows_pages = false;  // of collections (page_key.h); never for a client
};

struct ScanRow {
    Bytes key;
    Bytes value;    // empty with keys_only
    Record record;  // its value view is empty: use `value`
};

struct ScanPage {
    std::vector<ScanRow> rows;
    std::uint64_t count = 0;  // rows given, or counted
    bool has_more = false;
    Bytes next;         // with has_more: where the next page begins (`from`, or `to` in reverse)
    Revision revision;  // that the page shows
    std::uint64_t cursor = 0;  // of a quorum keyspace, instead of `next`
};

// The txn::RangeSum of the records from `request.from` to `request.to` at `request.now_ms`; 0
// where they are too many. Errors: kCorruption, kIoError.
Result<std::uint64_t> sum_range(storage::View* view,
                                const ScanRequest& request,
                                Revision cleared_below);

}  // namespace kvstore::mvcc
