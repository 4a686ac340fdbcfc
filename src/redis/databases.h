// Which database numbers a client may use. Those below ExecutorSettings::databases are created on first
// use. Higher ones work while their keyspace exists.
#pragma once

#include <cstdint>
#include <string_view>

#include "access/access.h"

namespace kvstore::redis {

class Executor;

inline constexpr std::string_view kNoSuchDatabase = "ERR DB index is out of range";

// By what this core knows, which may lack a keyspace that another node has just created.
[[nodiscard]] bool is_usable_database(Executor& executor, std::int64_t database);
// Errors: kInvalidArgument: there is no such database. Those of Access::ensure_keyspace().
async::Task<Result<kv::KeyspaceHandle>> ensure_database(Executor* executor,
                                                        kv::CallContext context,
                                                        unsigned database,
                                                        security::Verb wanted);
// Whether FLUSHALL covers the keyspace.
[[nodiscard]] bool is_database(const kv::KeyspaceInfo& keyspace);

}  // namespace kvstore::redis
