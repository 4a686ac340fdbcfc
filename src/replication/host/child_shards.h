// What a replica does for splits and merges: it is measured, and makes the first state of a child.
//
// Each function is as the one of ReplicaLifecycle with its name, and fails once `worker` is stopping.
// It looks the replica up when its task starts, so another core may create the task.
#pragma once

#include <cstdint>
#include <vector>

#include "async/task.h"
#include "base/status.h"
#include "env/worker.h"
#include "replication/host.h"
#include "replication/strong/state_exchange.h"

namespace kvstore::replication::child_shards {

async::Task<Status> measure_shard(const env::Worker* worker,
                                  StateOwner* owner,
                                  ShardId shard,
                                  mvcc::Measurement* measured);
async::Task<Status> sample_reads(const env::Worker* worker,
                                 StateOwner* owner,
                                 ShardId shard,
                                 std::uint64_t interval,
                                 std::vector<Bytes>* keys);
async::Task<Status> seed_child(const env::Worker* worker,
                               StateOwner* owner,
                               ShardId parent,
                               ChildSeed* seed,
                               Index first_index);

}  // namespace kvstore::replication::child_shards
