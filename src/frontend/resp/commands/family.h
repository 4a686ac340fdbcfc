// The command families.
//
// A family is one file of this folder or of collections/: its handlers, then a function that returns their rows. A new
// command is a handler and a row in that file.
#pragma once

#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "redis/command_rows.h"
#include "redis/command_table.h"

namespace kvstore::resp {

// The handler of a command that needs its connection. No program may run it: its row has no keys,
// is kInstant, or has `in_program`.
template <Outcome (*Function)(Call& call)>
Outcome on_session(KeyCall& call) {
    return Function(Call::of(call));
}

// The handler of a command that only runs a coroutine.
template <AwaitedHandler Coroutine>
Outcome awaited(KeyCall& call) {
    return Call::of(call).await(Coroutine);
}

// A new family needs a line here, in key_families.h or in collections/families.h, and one in family.cc.
CommandRows scripting_commands();
CommandRows function_commands();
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
[[nodiscard]] const redis::CommandTable& command_table();

}  // namespace kvstore::resp
