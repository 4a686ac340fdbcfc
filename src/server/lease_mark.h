// The empty file `leases`, which says that the node last ran with leader leases.
//
// Such a node may have promised a leader not to vote for a while. If it restarts with leases, its
// Raft groups keep that promise. If it restarts without, they know of none, so the start waits.
#pragma once

#include "async/task.h"
#include "base/status.h"
#include "env/env.h"
#include "replication/raft_timing.h"

namespace kvstore::server {

// Makes or removes the file, before any Raft group runs.
// Suspends: for an election timeout, if leases have been turned off. Errors: kIoError, kDiskFull.
async::Task<Status> update_lease_mark(env::Env* env, replication::RaftTiming timing);

}  // namespace kvstore::server
