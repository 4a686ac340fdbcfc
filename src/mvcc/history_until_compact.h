// The history of a shard whose clients decide what is compacted, as those of etcd do.
#pragma once

#include <chrono>

#include "base/time.h"

namespace kvstore::mvcc {

// With this history, which is the longest, revisions below Ledger::read_floor expire early.
inline constexpr Duration kHistoryUntilCompact = std::chrono::hours(24 * 3650);
// They are kept this long, for backups and undo.
inline constexpr Duration kHistoryBelowReadFloor = std::chrono::hours(1);

}  // namespace kvstore::mvcc
