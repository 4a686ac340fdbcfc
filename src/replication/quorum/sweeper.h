// Takes away the rows that a slice no longer needs: those below the mark or the flush, and those of
// partitions that are emptied. Reads never show them, so this only frees room.
#pragma once

#include <cstdint>

#include "async/task.h"
#include "replication/quorum/codec.h"
#include "storage/engine.h"

namespace kvstore::replication::slices {

class Slice;

// Lifetime  Owned by its Slice, whose upkeep alone runs it.
class Sweeper {
public:
    explicit Sweeper(Slice& slice) : slice_(slice) {}

    // Requires: the store serves. What fails is done by a later run.
    async::Task<Status> run();

private:
    async::Task<Status> empty_partitions(RingHandle ring);
    // Trims the rows of the keys in `table` whose first eight bytes lie in `range`.
    async::Task<Status> trim(storage::Table table, TokenRange range);

    Slice& slice_;
    std::uint64_t swept_gc_watermark_ms_ = 0;
};

}  // namespace kvstore::replication::slices
