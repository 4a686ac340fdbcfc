// Logs an option in all shards of a keyspace.
#pragma once

#include <string_view>

#include "kv/kv.h"

namespace kvstore::feeds {

// A shard that splits afterwards passes the option on. It does nothing if the keyspace is gone, or
// has no shard logs.
// Errors: kMoved: a shard has split. kUnimplemented: a shard does not know the option yet. Those of
//         a write.
async::Task<Status> set_shard_option(kv::Kv* kv,
                                     std::string keyspace_name,
                                     std::string_view name,
                                     Bytes value);

}  // namespace kvstore::feeds
