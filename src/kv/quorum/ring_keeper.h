// Writes the rings of quorum keyspaces to the system shard. Every write is conditional on the ring
// that it replaces, so no two rings have one epoch. All of it is for the main core.
#pragma once

#include <map>

#include "kv/context/core_context.h"
#include "quorum/ring_step.h"
#include "replication/quorum/calls.h"

namespace kvstore::kv {

// The control loop of rings. It acts while this node leads the system shard.
//
// Lifetime  Owned by the catalogue.
class RingKeeper {
public:
    explicit RingKeeper(CoreContext& core) : core_(core) {}

    // Takes each ring one step further, if that is due. To be called several times a second.
    async::Task<void> step();

private:
    struct Watched {
        quorum::Epoch epoch;
        MonotonicTime due;
        std::map<NodeId, MonotonicTime> heard;
    };

    async::Task<void> step_one(quorum::RingHandle ring, Watched* watched);

    CoreContext& core_;
    std::map<ShardId, Watched> watched_;
};

// The first ring of a keyspace, over the nodes that the records have now.
[[nodiscard]] quorum::Ring plan_first_ring(CoreContext& core, const KeyspaceInfo& info);

async::Task<replication::slices::Surveyed> survey_members(CoreContext& core,
                                                          quorum::RingHandle ring,
                                                          replication::slices::Survey what);
// Waits a few seconds at most, until all members that answer have the ring.
// Errors: kUnavailable, effect unknown: requests of an older ring may still be served.
async::Task<Status> spread_ring(CoreContext* core, quorum::RingHandle ring);

// Deletes all keys by one stamp in the ring. Errors: kNotFound; those of a write.
// Returns: false: nothing was done, since that stamp would lift all later writes far ahead.
async::Task<Result<bool>> flush_ring(CoreContext* core, ShardId keyspace);
// Has the replicas refuse all requests. Errors: as flush_ring().
async::Task<Status> close_ring(CoreContext* core, ShardId keyspace);
// Undoes close_ring(). Errors: as flush_ring().
async::Task<Status> reopen_ring(CoreContext* core, ShardId keyspace);

}  // namespace kvstore::kv
