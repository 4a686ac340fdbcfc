// `kvstore cert` and `kvstore node invite`. Private keys are made here, and never sent.
#pragma once

#include "async/task.h"
#include "cli/client_command.h"

namespace kvstore::cli {

[[nodiscard]] const ClientCommand& cert_command();

// Requires: the second word of the session is the name of the new node.
async::Task<ExitCode> invite_node(ClientSession* session);

}  // namespace kvstore::cli
