// `kvstore encryption enable | rotate | status`.
#pragma once

#include <string>
#include <vector>

#include "cli/exit_code.h"

namespace kvstore::cli {

ExitCode run_encryption(const std::vector<std::string>& arguments);

}  // namespace kvstore::cli
