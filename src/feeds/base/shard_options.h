// Logs an option in all shards of a keyspace.
#pragma once

#include <string_view>

#include "kv/kv.h"

namespace kvstore::feeds {

// A shard that splits afterwards passes the option on.
// Errors: kMoved: a shard has split. kUnimplemented: a shard does not know the option yet. Those of
//         a write.
async::Task<Status> set_shard_option(kv::Kv* kv,
                                     kv::KeyspaceHandle keyspace,
                                     std::string_view name,
                                     Bytes value);

}  // namespace kvstore::feeds
