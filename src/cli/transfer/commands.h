// The rows of the command tree that copy or restore many keys.
#pragma once

#include "cli/terminal/command.h"

namespace kvstore::cli {

[[nodiscard]] Commands import_commands();
[[nodiscard]] Commands import_redis_commands();
[[nodiscard]] Commands import_etcd_commands();
[[nodiscard]] Commands export_commands();
[[nodiscard]] Commands undo_commands();

}  // namespace kvstore::cli
