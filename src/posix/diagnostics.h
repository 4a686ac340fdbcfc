// What the process can tell for traces and for a support bundle.
#pragma once

#include <cstdint>
#include <string>

namespace kvstore::posix {

// Keeps the shareable copies (base/log_setup.h) of the last thousand log lines from now on.
void keep_recent_log();
// Oldest first, each with its newline.
[[nodiscard]] std::string recent_log();

// "Linux 6.1.0 x86_64"; empty: not known.
[[nodiscard]] std::string kernel_name();

// Reads the wall clock.
[[nodiscard]] std::uint64_t unix_nanoseconds();

}  // namespace kvstore::posix
