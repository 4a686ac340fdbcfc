// Deletes a range of keys in a strong keyspace.
#pragma once

#include <cstdint>

#include "kv/txn/transactions.h"

namespace kvstore::kv {

enum class DeleteMode : std::uint8_t {
    // One command for each shard. The shard's other writes wait until it ends.
    kWholeShards,
    // Commands of a bounded size, between which other writes run. Watches and feeds get a delete
    // for each key.
    kInSteps,
};

struct RangeDeletion {
    std::uint64_t count = 0;
    // A time just before the first key was deleted, in ms since 1970, for an undo.
    // 0: no key was deleted, or the keyspace keeps no history.
    std::uint64_t undo_to_ms = 0;
};

// Deletes the keys from `from` up to `to` (empty: to the last key), in ascending order.
//
// A retry with the same request ID repeats no command. It continues after the last one that was
// applied, and returns the result of all attempts together.
//
// Requires: the caller keeps the Kv from stopping.
// Errors:   as Writes::execute(); with effect unknown if a part of the range is done.
async::Task<Result<RangeDeletion>> delete_strong_range(Transactions* transactions,
                                                       const CallContext* context,
                                                       KeyspaceHandle keyspace,
                                                       Bytes from,
                                                       Bytes to,
                                                       DeleteMode mode);

}  // namespace kvstore::kv
