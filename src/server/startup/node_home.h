// Chooses the folder and the name of a starting node, where its settings leave them open.
#pragma once

#include <memory>

#include "base/status.h"
#include "env/disk.h"
#include "server/options.h"

namespace kvstore::server {

// Sets `data_dir` and `id`, by a slot (slots.h) or beside neighbours (neighbour.h), and clears the
// folder of a removed node (rejoin.h). Blocks.
// Returns: the lock of the slot, which the caller keeps while the node runs; null without slots.
// Errors:  kInvalidArgument; kConflict: another process has the folder; those of the disk.
Result<std::unique_ptr<env::FileLock>> choose_home(NodeOptions& config);

}  // namespace kvstore::server
