// Changes the definitions of tables in the system shard, and brings them to the shards.
#pragma once

#include <string_view>

#include "kv/context/known_tables.h"
#include "kv/shard/proposer.h"

namespace kvstore::kv {

// `what` begins the message. Errors: kUnimplemented: a quorum keyspace, or a cluster below level 3.
Status check_has_tables(CoreContext& core, const Keyspace& keyspace, std::string_view what);

// It may run several times, each time on newer definitions.
using TablesEdit = Callback<Status(mvcc::TableDefinitions& tables)>;

// Runs on   The main core.
// Suspends: until every shard of the keyspace has the result.
// Errors:   those of `edit`, and of a write. After one with an unknown effect, the leaders of the
//           shards finish the work.
async::Task<Result<TablesHandle>> change_tables(Proposer* proposer,
                                                KeyspaceHandle keyspace,
                                                TablesEdit edit);

// Gives a shard the definitions, unless it has newer ones.
[[nodiscard]] Pending propose_tables(Proposer& proposer,
                                     ShardId shard,
                                     const mvcc::TableDefinitions& tables,
                                     async::Deadline deadline);

}  // namespace kvstore::kv
