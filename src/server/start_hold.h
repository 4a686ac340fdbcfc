// The file `hold` of the data directory. No server starts while it exists. Its text tells the
// operator why, and what to do.
#pragma once

#include <string>

#include "async/task.h"
#include "base/status.h"
#include "env/disk.h"

namespace kvstore::server {

// Both are durable when they return. Errors: kDiskFull, kIoError.
async::Task<Status> place_hold(env::Disk* disk, std::string reason);
async::Task<Status> lift_hold(env::Disk* disk);

// Errors: kConflict with the reason of the hold; kIoError.
async::Task<Status> check_no_hold(env::Disk* disk);

}  // namespace kvstore::server
