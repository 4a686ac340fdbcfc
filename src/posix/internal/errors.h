// errno as Status.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

namespace kvstore::posix {

// "No space left on device". Safe on any thread.
[[nodiscard]] std::string error_text(int error);

// The Status of a failed file call. `what` names the operation and the path.
// Returns: kDiskFull (also where the process, or the system, has no more files to open: it passes
//          as a full disk does, and nothing was touched), kNotFound, kAlreadyExists,
//          kInvalidArgument (a name no file system takes), else kIoError, also where the system
//          grants no access: kPermissionDenied is for what a client may not do, and a disk that
//          became read-only is no such rule.
[[nodiscard]] Status file_error(int error, std::string_view what, Effect effect = Effect::kNone);

}  // namespace kvstore::posix
