// Chooses whether EXEC runs its queue as one command of the shard, or as a program.
#pragma once

#include "base/status.h"

namespace kvstore::resp {

class Session;

// Whether it runs as a program. Commands in flight decide only where the replies are the same.
// Errors: the queue needs a program, and cannot be one.
[[nodiscard]] Result<bool> choose_program(Session& session);

}  // namespace kvstore::resp
