// Questions about a path that change nothing. They block, and a path that cannot be read gives false.
#pragma once

#include <string>

namespace kvstore::posix {

// Whether any process holds the lock of env::Disk::lock().
[[nodiscard]] bool is_file_locked(const std::string& path);

// False before Linux 5.8, which does not tell.
[[nodiscard]] bool is_on_root_mount(const std::string& path);

}  // namespace kvstore::posix
