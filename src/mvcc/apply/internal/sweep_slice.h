// One step of the sweep: read from a view on any thread, then written on the shard's core.
#pragma once

#include <cstddef>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "mvcc/internal/keys.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

struct SweepSlice {
    // Bounds the values that one slice carries.
    static constexpr std::size_t kBytesMax = 1U << 20U;

    struct Row {
        Bytes key;
        Bytes stored;
    };

    // ---- the task ----
    bool is_of_clearing = false;  // removes cleared records; otherwise compacted history
    Revision bound;               // cleared_below(), or the compacted revision
    Bytes from;                   // a key of kCurrent, or of kLog
    std::size_t count_max = 1;

    // ---- the plan ----
    bool is_planned = false;
    std::size_t bytes = 0;
    std::vector<Row> cleared;       // of kCurrent
    Bytes next;                     // the key of kCurrent at which the next slice begins
    std::vector<Bytes> log_keys;    // to erase
    std::vector<Bytes> index_keys;  // to erase
    std::vector<Row> bases;         // of kIndex
    internal::LogPosition log_end;  // the first position that stays
};

namespace internal {

// Plans a slice of compacted history. Errors: kCorruption, kIoError.
Status plan_compaction(storage::View& view, SweepSlice& slice);

}  // namespace internal
}  // namespace kvstore::mvcc
