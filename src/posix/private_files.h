// Files that only their owner may read.
#pragma once

#include <string>

#include "base/status.h"

namespace kvstore::posix {

// Files that this process makes from now on are private, whatever the shell or the library
// that makes it would allow others.
void make_new_files_private();

// The process leaves no core dump from now on, and only root can read its memory or trace it.
void make_memory_private();

// Takes the folder `path`, and what is in it, from other accounts. Links are not followed.
// Errors: kIoError: others may still open the file that the message names; the rest is done.
[[nodiscard]] Status make_private(const std::string& path);

// Checks that this process runs as the owner of `path`, who could not read its files otherwise.
// A missing file passes. Errors: kPermissionDenied.
[[nodiscard]] Status check_is_owner(const std::string& path);

}  // namespace kvstore::posix
