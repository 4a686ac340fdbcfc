// Turns a plain log into a sealed one with the same records. The steps, each durable before the next:
//
//   1. Sealed segments are written to the subfolder `sealing`, with numbers above the plain ones.
//   2. They are read back, and the subfolder is renamed to `sealed`.
//   3. The plain segments are removed.
//   4. The sealed ones move up, the lowest last: until then its number tells which are plain.
#pragma once

#include <string>

#include "async/task.h"
#include "base/status.h"
#include "env/env.h"

namespace kvstore::storage {

// Goes on where an earlier call ended, and does nothing to a log that is sealed or missing.
// Requires: `sealed` is the SealedEnv over `plain`. Nothing opens the log until a call has succeeded.
// Errors:   as Wal::open().
async::Task<Status> seal_log(env::Env* plain, env::Env* sealed, std::string directory);

}  // namespace kvstore::storage
