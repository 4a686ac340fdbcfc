// Questions about a path that change nothing. They block, and a path that cannot be read gives false.
#pragma once

#include <optional>
#include <string>

namespace kvstore::posix {

// Whether any process holds the lock of env::Disk::lock().
[[nodiscard]] bool is_file_locked(const std::string& path);

// False before Linux 5.8, which does not tell.
[[nodiscard]] bool is_on_root_mount(const std::string& path);

// Returns: a text that changes when the file is written, replaced or linked elsewhere; empty if
//          it is missing. Nullopt: it is not a regular file.
[[nodiscard]] std::optional<std::string> load_file_stamp(const std::string& path);

}  // namespace kvstore::posix
