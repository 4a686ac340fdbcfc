// Runs one command for another front end, through a session on a connection in memory.
#pragma once

#include "admin/command_runner.h"

namespace kvstore::resp {

class Hub;

// As admin::CommandRunner::run_command().
async::Task<Result<Bytes>> run_single_command(Hub* hub, admin::RedisCommand command);

}  // namespace kvstore::resp
