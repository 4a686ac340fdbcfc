// Files that hold a key, a PIN or a token.
#pragma once

#include <string>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::posix {

// Reads a file of at most 16 KiB. Links are followed. Blocks.
// Errors: kInvalidArgument: it is missing, unreadable, too long or no regular file.
//         kPermissionDenied: other accounts may use it.
[[nodiscard]] Result<Bytes> read_key_file(const std::string& path);
// The same for a file of at most 2 MiB that other programs share, whatever its mode.
[[nodiscard]] Result<Bytes> read_shared_file(const std::string& path);

}  // namespace kvstore::posix
