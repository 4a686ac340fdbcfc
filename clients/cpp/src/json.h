// Just enough JSON for the admin API and queries, so that the library needs no further dependency.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvstore::detail {

// Returns: `text` as a JSON string, with its quotes.
std::string json_quoted(std::string_view text);
// Returns: nullopt unless `json` is a string.
std::optional<std::string> json_unquoted(std::string_view json);
// Splits an array into its elements, or an object into alternating names and
// values. Each part is JSON text, and is not checked further.
// Returns: nullopt unless `json` has brackets and quotes that close.
std::optional<std::vector<std::string_view>> json_parts(std::string_view json);
// Returns: the JSON text of a member, or nothing if it is absent.
std::string_view json_member(std::string_view object, std::string_view name);

}  // namespace kvstore::detail
