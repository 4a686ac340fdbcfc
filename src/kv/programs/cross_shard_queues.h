// Sorts a core's programs across shards into queues. Programs with a common key would conflict, so they
// share a queue, and then its transactions. They must have the same shards too, or one that waits for a
// shard would hold up programs that do not need it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "kv/programs/across_shards.h"

namespace kvstore::kv {

// Lifetime    Owned by its Programs.
// Runs on     One core.
// Invariants  all waiting programs of a sender are in one queue, and so keep their order
class CrossShardQueues {
public:
    // Also the most transactions of programs that a core runs at once.
    static constexpr std::size_t kQueuesMax = 64;

    CrossShardQueues(ShardClient& reader, Reads& reads, Writes& writes)
        : reader_(reader), reads_(reads), writes_(writes) {}

    // Requires: the caller has just entered the gates of the core and of the runner.
    // Errors:   as Programs::run_across().
    async::Task<Result<Bytes>> run(ProgramRunner* runner,
                                   KeyspaceHandle keyspace,
                                   const ProgramCall* call);

private:
    struct Use {
        CrossShardQueue* queue = nullptr;
        std::size_t count = 0;  // of waiting programs
    };

    [[nodiscard]] CrossShardQueue& choose_queue(const std::vector<std::uint64_t>& names,
                                                std::uint64_t shards);

    ShardClient& reader_;
    Reads& reads_;
    Writes& writes_;
    std::vector<std::unique_ptr<CrossShardQueue>> queues_;
    // By the hash of a sender, or of a key and QueuedProgram::shards:
    // the queue of its first waiting program.
    boost::unordered_flat_map<std::uint64_t, Use> uses_;
    ContendedKeys contended_;
};

}  // namespace kvstore::kv
