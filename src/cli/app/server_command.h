// `kvstore server`: reads the settings, then runs a node until SIGTERM or SIGINT.
#pragma once

#include "base/status.h"
#include "cli/terminal/command.h"
#include "config/sources.h"
#include "server/options.h"

namespace kvstore::cli {

// Returns: the settings from all sources, and the facts about this machine. Does not look at the
//          data directory.
// Errors:  as config::load().
Result<server::NodeOptions> read_server_config(const config::CommandLine& command_line);

// Adds what the data directory and the files of secrets hold, and checks the whole.
// Errors: kInvalidArgument.
Status settle_server_config(server::NodeOptions& config);

[[nodiscard]] Commands server_commands();

}  // namespace kvstore::cli
