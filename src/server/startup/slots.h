// `--slots`: nodes with the same settings share one folder, as the replicas of a Compose service do.
//
//     NAME/         the data directory of the node NAME: n1, n2, ... or its --id
//     NAME.lock     held by the process that has the slot
//     NAME.address  where that process listens for peers
//
// Only n1 founds, and only while no slot belongs to a cluster. Its lock rules a second initial member out.
// Both calls block.
#pragma once

#include <memory>

#include "base/status.h"
#include "env/disk.h"
#include "server/options.h"

namespace kvstore::server {

// Takes a free slot, that of a member if there is one, and points `id` and `data_dir` at it.
// Errors: kInvalidArgument; kConflict: no slot is free; those of the disk.
Result<std::unique_ptr<env::FileLock>> take_slot(NodeOptions& config);

// Writes this node's address, and then reads the others'. So of any two nodes, at least one
// knows where the other is now.
// Requires: take_slot(), and the hosts are settled. Errors: those of the disk.
Status exchange_slot_addresses(NodeOptions& config);

}  // namespace kvstore::server
