// The command families.
//
// A family is one file of this folder or of collections/: its handlers, then a function that returns their rows. A new
// command is a handler and a row in that file.
#pragma once

#include "frontend/resp/command_rows.h"
#include "frontend/resp/internal/command_table.h"

namespace kvstore::resp {

// A new family needs a line here or in collections/families.h, and one in family.cc.
CommandRows string_commands();
CommandRows lcs_commands();
CommandRows bitmap_commands();
CommandRows hyperloglog_commands();
CommandRows scripting_commands();
CommandRows function_commands();
CommandRows generic_commands();
CommandRows expire_commands();
CommandRows scan_commands();
CommandRows wait_commands();
CommandRows connection_commands();
CommandRows client_commands();
CommandRows consistency_commands();
CommandRows pubsub_commands();
CommandRows transaction_commands();
CommandRows server_commands();
CommandRows acl_commands();
CommandRows config_commands();
CommandRows file_commands();
CommandRows info_commands();
CommandRows command_log_commands();
CommandRows introspection_commands();

// The rows of all families. It is built on first use, and any thread may read it.
[[nodiscard]] const CommandTable& command_table();

}  // namespace kvstore::resp
