// The rows of the command tree for keys and coordination.
#pragma once

#include "cli/terminal/command.h"

namespace kvstore::cli {

[[nodiscard]] Commands key_commands();  // put, get, delete, scan, incr, ttl
// One row of key_commands(), which share the flag `protocol`.
[[nodiscard]] Command delete_command(FlagSpec protocol);
[[nodiscard]] Commands watch_commands();
[[nodiscard]] Commands feed_read_commands();
[[nodiscard]] Commands txn_commands();
[[nodiscard]] Commands lease_commands();
[[nodiscard]] Commands lock_commands();  // lock, elect

}  // namespace kvstore::cli
