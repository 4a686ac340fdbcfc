// Programs that need several shards. They run on the client's core, and commit as a transaction on
// the condition that nothing they have read has changed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "async/sync.h"
#include "kv/programs/contention.h"
#include "kv/programs/programs.h"

namespace kvstore::kv {

// Lifetime  Until `reply` is set. Its caller is inside the gates of the core and of the runner.
struct QueuedProgram {
    KeyspaceHandle keyspace;
    ProgramRunner* runner = nullptr;
    const ProgramCall* call = nullptr;
    std::vector<Bytes> keys;  // that it names
    // A hash of their shards, equal in a batch: a shard that is down must not fail other programs.
    std::uint64_t shards = 0;
    async::OneShot<Result<Bytes>> reply;  // errors: as Programs::run_across()
    bool runs_alone = false;
};

// Programs that run in order. Those at the front share a transaction, as a *batch*.
struct CrossShardQueue {
    static constexpr std::size_t kBatchSizeMax = 128;

    std::deque<QueuedProgram*> programs;
    std::uint64_t shards = 0;  // of the program that began it
    // Of the next batch. It follows how many have fitted, so that few keys are read in vain.
    std::size_t batch_size = kBatchSizeMax / 4;
};

// Runs the programs of `queue` and removes them, until it is empty. More may be appended meanwhile.
// It uses nothing after it has set the last reply.
async::Task<void> run_across_shards(ShardClient* reader,
                                    Reads* reads,
                                    Writes* writes,
                                    CrossShardQueue* queue,
                                    ContendedKeys* contended);

}  // namespace kvstore::kv
