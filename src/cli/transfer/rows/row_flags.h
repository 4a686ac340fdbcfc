// The flags of `kvstore import` that describe a file of rows.
#pragma once

#include <optional>
#include <span>

#include "base/status.h"
#include "cli/terminal/arguments.h"
#include "cli/transfer/rows/row_format.h"

namespace kvstore::cli {

[[nodiscard]] std::span<const FlagSpec> row_flags();

// Returns: nullopt without --key and --row-numbers.
// Errors:  kInvalidArgument: a value is invalid, or a flag would have no effect.
Result<std::optional<RowOptions>> read_row_options(const Arguments& arguments);

}  // namespace kvstore::cli
