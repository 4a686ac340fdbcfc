// Reads a hash that had pages in the past, for a table that needs it as one record.
#pragma once

#include <optional>

#include "kv/shard/shard_reader.h"

namespace kvstore::kv {

// `past` was read at `as_of` of its shard.
// Returns: the value of the record. Nullopt: it is too large for a table, or its fields expire.
// Errors:  those of a read.
async::Task<Result<std::optional<Bytes>>> read_packed_hash(ShardReader* reader,
                                                           CallContext context,
                                                           KeyspaceHandle keyspace,
                                                           const mvcc::ScanRow* past,
                                                           Revision as_of);

}  // namespace kvstore::kv
