// Reads and writes of a collection's elements for other protocols than Redis. They are programs
// that run on the client's node, so they never travel and have no format.
#pragma once

#include <optional>

#include "kv/programs/programs.h"
#include "kv/types/elements.h"

namespace kvstore::kv {

// Requires of both: Programs::check_supported(); the key is within the limits.

// Returns: nullopt: the key is absent.
// Errors:  kWrongType: it holds a string. Those of Reads::get_many().
async::Task<Result<std::optional<ElementPage>>> scan_elements(ShardClient* reader,
                                                              Reads* reads,
                                                              Writes* writes,
                                                              CallContext context,
                                                              KeyspaceHandle keyspace,
                                                              const ElementScan* scan);

// It is atomic, and may be repeated.
// Returns: false: there is no key to add to.
// Errors:  kWrongType: the key to add to has another type. kConflict: the key to create exists.
//          kInvalidArgument: there is no element, or a request id. kTooLarge. Those of
//          Programs::run_across().
async::Task<Result<bool>> write_elements(ShardClient* reader,
                                         Reads* reads,
                                         Writes* writes,
                                         CallContext context,
                                         KeyspaceHandle keyspace,
                                         const ElementWrite* write);

// As mvcc::Workspace::repack_hash(). Errors: those of Programs::run_across().
async::Task<Result<bool>> repack_hash(
    ShardClient* reader, Reads* reads, Writes* writes, KeyspaceHandle keyspace, Bytes key);

}  // namespace kvstore::kv
