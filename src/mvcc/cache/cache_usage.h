// The bytes that the records of a cache's shard take, with their index entries.
//
// The count is not stored. A replica scans its records once, a slice at a time, and follows the
// changes to those that the scan has passed.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "mvcc/cache/cache_rows.h"

namespace kvstore::mvcc {

// Invariants  once it is complete, stored_bytes() is the sum over all records
class CacheUsage {
public:
    [[nodiscard]] bool is_complete() const { return !next_; }
    [[nodiscard]] std::uint64_t stored_bytes() const { return stored_bytes_; }
    // Without staged pages, as far as they may replace those of a key. They can replace no more
    // than the shard has, so a large copy into a small cache is still refused.
    [[nodiscard]] std::uint64_t committed_bytes() const;
    // Also without the pages of deleted collections, which the leader removes in the background.
    [[nodiscard]] std::uint64_t live_bytes() const { return committed_bytes() - dropped_bytes_; }
    [[nodiscard]] std::uint64_t bytes_of_pages(std::uint64_t id) const;

    // ---- the scan ----
    // Returns: where to read CacheRowKind::kAllRecords, from a view that is taken after this call.
    // Requires: not is_complete().
    [[nodiscard]] Bytes begin_slice();
    // Null: the slice could not be read.
    void end_slice(const CacheRows* slice);

    // ---- changes ----
    // An absent record has 0 bytes.
    void on_change(ByteView key, std::uint64_t before, std::uint64_t after, Revision revision);
    // The header of a collection has gone, and its drop marker is written next.
    void on_dropped(std::uint64_t pages_id);
    void on_cleared();

private:
    struct Pages {
        std::uint64_t bytes = 0;
        std::uint64_t marker_bytes = 0;  // of those
        bool is_dropped = false;

        [[nodiscard]] std::uint64_t staged_bytes() const {
            return marker_bytes > 0 && !is_dropped ? bytes : 0;
        }
    };
    struct LateChange {
        Bytes key;
        std::uint64_t growth = 0;
        Revision revision;
    };

    // `growth` is modulo 2^64.
    void add(ByteView key, std::uint64_t growth);

    std::optional<Bytes> next_ = Bytes();  // the records before it are counted
    std::uint64_t stored_bytes_ = 0;
    std::uint64_t dropped_bytes_ = 0;
    std::uint64_t staged_bytes_ = 0;
    std::map<std::uint64_t, Pages> pages_;  // by the id of their collection
    bool is_reading_ = false;
    std::vector<LateChange> late_changes_;  // from next_ on, while a slice is read
};

}  // namespace kvstore::mvcc
