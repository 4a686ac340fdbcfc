// The names that this machine gives itself.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kvstore::posix {

// Empty if the system does not tell.
[[nodiscard]] std::string host_name();

// The machine's own name, and those that /etc/hosts leads to the machine itself. In small letters.
[[nodiscard]] std::vector<std::string> own_host_names();

// The names for loopback addresses in the text of a hosts file.
[[nodiscard]] std::vector<std::string> loopback_names(std::string_view hosts);

}  // namespace kvstore::posix
