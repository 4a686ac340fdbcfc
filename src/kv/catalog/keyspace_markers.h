// The rows of the system shard that mark a keyspace: as linked, as having a default factor, as
// serving the etcd API, and as a Redis database.
#pragma once

#include <string>

#include "base/level.h"
#include "kv/types/keyspace.h"
#include "metadata/store.h"

namespace kvstore::kv {

// `so` tells what follows from a link, as in "cannot be dropped". Errors: kInvalidArgument.
Status check_is_not_linked(const metadata::Transaction& transaction,
                           const std::string& name,
                           const char* so);

// Fills in the replication factor that defaults_for_etcd() has left at 0.
[[nodiscard]] KeyspaceOptions with_default_factor(KeyspaceOptions options, Level level);

// Gives the keyspace its `options.database`. For a new `redis/N`, it requires that N is free.
// Errors: kInvalidArgument: the number is taken, or the keyspace cannot have one. kUnimplemented.
Status record_database(metadata::Transaction& transaction, Level level, const KeyspaceInfo& info);
// Removes the rows of a keyspace that is dropped.
void forget_markers(metadata::Transaction& transaction, const std::string& name);

}  // namespace kvstore::kv
