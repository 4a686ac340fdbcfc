// Makes the survivor of a lost majority a cluster of its own, offline. The steps, each durable
// before the next:
//
//   1. The directory is put on hold, so that no server starts on a half-recovered one.
//   2. It gets a new cluster id. Handshakes with the former members fail from here on.
//   3. Each replica becomes the only member of its group. Shards without one are made empty.
//      Revisions and shard ids skip ahead, so that none is used twice.
//   4. The system shard and the file `members` list this node alone.
//   5. The hold is lifted.
//
// Every step can be repeated, so a recovery that was cut short is run again from the beginning.
#pragma once

#include <vector>

#include "async/task.h"
#include "base/status.h"
#include "cluster/records.h"
#include "env/env.h"
#include "feeds/deliver/impact.h"
#include "replication/host/survivor.h"
#include "server/data_directory.h"
#include "server/recovery_plan.h"

namespace kvstore::server {

struct RecoverySurvey {
    bool is_needed = false;                   // false: the node is a cluster of its own already
    bool has_records = false;                 // false: it has no usable copy of the system shard
    std::vector<cluster::NodeRecord> others;  // the other members, none of which answers
    std::vector<std::string> refusing;  // the names of those at whose address another cluster runs
    std::vector<replication::HeldReplica> held;
    std::vector<replication::DamagedReplica> damaged;
    RecoveryPlan plan;
    std::vector<feeds::Breakage> breakages;
};

// Reads the directory as a start does, and calls every member that it knows. The node can still go
// back to its cluster afterwards.
// Requires: the directory is locked.
// Errors:   kConflict: a member answers. kCorruption: the log cannot be read. kNotFound: the node
//           holds no replica. Those of Host::open().
async::Task<Result<RecoverySurvey>> survey_recovery(env::Env* env, const DataDirectory* directory);

// Carries out the steps above. Log entries that the survey did not know as committed count too.
// Requires: survey_recovery() has succeeded under the same lock.
// Returns:  the survey of the replicas as they were taken over.
// Errors:   kDiskFull, kIoError, kCorruption; the directory may be left on hold.
async::Task<Result<RecoverySurvey>> recover_alone(env::Env* env, DataDirectory* directory);

// Only makes revisions and shard ids skip ahead. It is for a node that is a cluster of its own
// already, whose directory may be an older copy. The call can be repeated.
// Errors: those of Host::open(); kCorruption: a shard is missing. No replica is marked as damaged.
async::Task<Status> skip_used_revisions(env::Env* env, const DataDirectory* directory);

}  // namespace kvstore::server
