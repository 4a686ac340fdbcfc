// Reads the flat JSON objects in which services hand out keys.
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace kvstore::crypto {

// Returns: the members that are strings; none if `json` is no object or repeats a name.
[[nodiscard]] std::map<std::string, std::string> parse_json_texts(std::string_view json);

}  // namespace kvstore::crypto
