// Lets another front end run a Redis command. The Redis front end implements it.
#pragma once

#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"
#include "env/network.h"
#include "kv/types/call_context.h"

namespace kvstore::admin {

struct RedisCommand {
    std::vector<Bytes> arguments;  // not empty
    unsigned database = 0;
    kv::CallContext context{};  // only its caller, request ID and is_monitored are used
    env::Address peer{};
};

// Runs on  One core.
class CommandRunner {
public:
    virtual ~CommandRunner() = default;

    // Runs it with the caller's permissions, as the only command of a new connection.
    // Returns: the reply in RESP2, which may be an error reply.
    // Errors:  kInvalidArgument: the command blocks, administers the node or needs a connection; or
    //          there is no such database. kUnavailable, with an unknown effect once it has started.
    virtual async::Task<Result<Bytes>> run_command(RedisCommand command) = 0;
};

}  // namespace kvstore::admin
