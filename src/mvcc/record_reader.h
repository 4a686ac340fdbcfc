// The rules by which a stored record becomes the record that a reader sees.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "mvcc/record.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// Whether a delete of all keys has removed the record. Its row stays until it is swept.
[[nodiscard]] inline bool is_flushed(const Record& record, Revision cleared_below) {
    return record.mod_revision < cleared_below;
}

// The date at which a record expires, if the shard's time is `ahead_ms` ahead of the date. 0: never.
[[nodiscard]] inline std::uint64_t expiry_date_ms(const Record& record, std::int64_t ahead_ms) {
    if (ahead_ms == 0 || record.expires_at_ms == 0) {
        return record.expires_at_ms;
    }
    const std::uint64_t named = wall_time_of(record.lease);
    return named != 0 ? named : record.expires_at_ms - static_cast<std::uint64_t>(ahead_ms);
}

// Reads the records of a shard at one moment, without the flushed and expired ones.
struct RecordReader {
    [[nodiscard]] bool is_visible(const Record& record) const {
        return !record.has_expired(now_ms) && !is_flushed(record, cleared_below);
    }

    // Returns: kFound or kAbsent. The record views the row. Errors: kCorruption; those of the view.
    Result<storage::Lookup> find(storage::View& view, ByteView key, Record& record) const {
        ByteView stored;
        KVSTORE_TRY(const bool found, view.find(storage::Table::kCurrent, key, &stored));
        if (found && !decode_record(stored, record)) {
            return Status(Code::kCorruption, "unreadable record");
        }
        return found && is_visible(record) ? storage::Lookup::kFound : storage::Lookup::kAbsent;
    }

    Revision cleared_below{};
    std::uint64_t now_ms = 0;   // the shard's time; with 0, nothing has expired
    std::int64_t ahead_ms = 0;  // of that time, over the date
};

}  // namespace kvstore::mvcc
