// Rewrites the engines' files on request: to compact them, or to rid them of what was deleted
// (docs/reference/data-protection.md).
#pragma once

#include "async/sync.h"
#include "async/task.h"
#include "base/status.h"
#include "env/env.h"
#include "replication/host.h"

namespace kvstore::replication {

class RaftGroup;
class ReplicaSet;

// Lifetime    Owned by the core's ReplicaSet, which calls cancel() before it closes `calls`.
// Runs on     One core.
// Invariants  one call works at a time, since each holds a blocking thread
class Compactor {
public:
    Compactor(env::Env& env, ReplicaSet& replicas, async::Gate& calls)
        : env_(env), replicas_(replicas), calls_(calls), compacting_(env.scheduler, 1) {}

    // As the functions of StorageMaintenance.
    async::Task<Status> compact_all();
    async::Task<Status> scrub_shard(ShardId shard, Revision compacted, LateReaders late);
    void cancel();

private:
    async::Task<Status> compact_every();
    async::Task<Status> scrub_replica(ShardId shard, Revision compacted, LateReaders late);
    Result<RaftGroup*> find_scrubbed(ShardId shard);
    async::Task<Status> wait_until_forgotten(ShardId shard, Revision compacted);
    async::Task<Status> drop_history_files(ShardId shard, LateReaders late);

    env::Env& env_;
    ReplicaSet& replicas_;
    async::Gate& calls_;
    async::Semaphore compacting_;
    bool may_compact_ = true;
};

}  // namespace kvstore::replication
