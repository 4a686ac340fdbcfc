// A command that writes nothing is answered from one linearizable read of its keys. It then needs no
// log entry, no lock and no disk space.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"
#include "kv/types/call_context.h"
#include "kv/types/keyspace.h"
#include "kv/types/outcome.h"
#include "mvcc/command.h"

namespace kvstore::kv {

class ShardClient;

// Whether it names a key, and has only plain gets and conditions on single records.
[[nodiscard]] bool is_read_only(const mvcc::Command& command);

// Larger values are left to the shard, which reports them one by one and enforces the limits.
[[nodiscard]] std::size_t read_only_bytes_max(std::size_t command_bytes_max);

// Those of the conditions, the operations and the else operations, in this order.
[[nodiscard]] std::vector<Bytes> keys_of_read_only(const mvcc::Command& command);

// `records` are those of keys_of_read_only(). The outcome has no shard, revisions or stamp.
// Returns: nullopt if an operation would fail, which is left to the shard.
[[nodiscard]] std::optional<CommandOutcome> evaluate_read_only(const mvcc::Command& command,
                                                               Records records);

// Returns:  the outcome, without a stamp; nullopt: propose the command instead.
// Requires: is_read_only(); a strong keyspace; level 2. Errors: as Reads::get_many().
async::Task<Result<std::optional<CommandOutcome>>> execute_read_only(ShardClient* reader,
                                                                     CallContext context,
                                                                     KeyspaceHandle keyspace,
                                                                     const mvcc::Command* command);

}  // namespace kvstore::kv
