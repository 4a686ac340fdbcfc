// The fields of an index as text: names with dots between them. A name may be in double quotes, as
// in SQL. Unlike there, one with blanks or most other signs needs none.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "query/values/field.h"

namespace kvstore::query {

// Returns: the names, for Field::of_names().
// Errors:  kInvalidArgument, also for text such as `total desc` or `lower(name)`.
Result<std::vector<std::string>> parse_path(std::string_view text);

// Divides a list at the commas outside quotes, and removes the blanks around each path.
[[nodiscard]] std::vector<std::string_view> split_paths(std::string_view list);

// With quotes only where parse_path() or split_paths() needs them. Requires: it has members.
[[nodiscard]] std::string path_text(const Field& field);

}  // namespace kvstore::query
