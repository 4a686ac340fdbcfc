// The rows of the system shard that mark a keyspace: as linked, as having a default factor, as
// serving the etcd API, and as a Redis database.
#pragma once

#include <string>
#include <vector>

#include "base/level.h"
#include "cluster/metadata_store.h"
#include "kv/types/keyspace.h"

namespace kvstore::kv {

// `so` tells what follows from a link, as in "cannot be dropped". Errors: kInvalidArgument.
Status check_is_not_linked(const cluster::SystemRows& rows,
                           const std::string& name,
                           const char* so);

// Fills in the replication factor that defaults_for_etcd() has left at 0.
[[nodiscard]] KeyspaceOptions with_default_factor(KeyspaceOptions options, Level level);
// Does the same for a new keyspace, and adds the row of cluster/default_factor.h to `changes`.
void record_default_factor(const cluster::SystemRows& rows,
                           Level level,
                           KeyspaceInfo& info,
                           std::vector<cluster::MetadataChange>& changes);
// Adds the removal of that row, if it exists.
void forget_default_factor(const cluster::SystemRows& rows,
                           const std::string& name,
                           std::vector<cluster::MetadataChange>& changes);

// Adds the writes that give the keyspace its `options.database`, and for a new `redis/N` the
// condition that N is free.
// Errors: kInvalidArgument: the number is taken, or the keyspace cannot have one. kUnimplemented.
Status record_database(const cluster::SystemRows& rows,
                       Level level,
                       const KeyspaceInfo& info,
                       std::vector<cluster::MetadataChange>& changes);
// Adds the removal of the rows of a keyspace that is dropped.
void forget_markers(const cluster::SystemRows& rows,
                    const std::string& name,
                    std::vector<cluster::MetadataChange>& changes);

}  // namespace kvstore::kv
