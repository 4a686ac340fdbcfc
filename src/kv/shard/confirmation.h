// The result of a read barrier, kept so that many reads can share it.
#pragma once

#include <cstdint>

#include "base/id.h"
#include "base/status.h"
#include "base/time.h"
#include "kv/types/keyspace.h"

namespace kvstore::kv {

// When a read began: the shard's time as it was known then, and a clock that counts.
struct ReadBeginning {
    std::uint64_t time_ms = 0;
    MonotonicTime at{};
};

// It is valid for every linearizable read of the shard that was received before it began.
struct Confirmation {
    ShardId shard;
    ReadBeginning began{};
    // The replica on this core had every acknowledged write at `revision`. If not, use Reads::get().
    bool is_confirmed = false;
    Revision revision{};
    // Why no replica can be confirmed now. The reads fail with it instead of waiting once more.
    Status outage{};
};

// Whether a confirmation is needed, and enough, to read the shard from memory on this core.
[[nodiscard]] inline bool needs_confirmation(const KeyspaceShard& shard) {
    return !shard.is_far() && !shard.group().can_read_now() && shard.group().has_replica();
}

}  // namespace kvstore::kv
