// The rows of the command tree for tables and queries.
#pragma once

#include "cli/terminal/command.h"

namespace kvstore::cli {

[[nodiscard]] Commands table_commands();  // also index
[[nodiscard]] Commands query_commands();
[[nodiscard]] Commands report_commands();

}  // namespace kvstore::cli
