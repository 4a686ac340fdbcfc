// The part of Shard::verify() that checks collections and their pages.
#pragma once

#include "base/status.h"
#include "mvcc/shard/shard.h"
#include "storage/engine.h"

namespace kvstore::mvcc::internal {

// Every tree is whole, every other page has a drop marker, and the hidden counts are right.
// Requires: all records are readable. Errors: kCorruption, kIoError.
Status verify_collections(storage::View& view, const ShardState& state, Revision cleared_below);

}  // namespace kvstore::mvcc::internal
