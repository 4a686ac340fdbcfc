// Gives every worker core a copy of the main core's keyspaces and view of the cluster.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <vector>

#include "kv/context/core_context.h"

namespace kvstore::kv {

// Lifetime    Owned by the main core's Kv. It ends after everything that it has posted.
// Runs on     The main core, and posts to the others.
// Invariants  a shard's core knows the shard before any request of another core for it arrives
class CatalogBroadcast {
public:
    // `cores` has the context of each core, by its number.
    CatalogBroadcast(replication::Spread& spread, const std::vector<CoreContext*>& cores);

    // Posts what the main core knows now to the others.
    void publish();

private:
    struct Snapshot;
    struct Entry;
    // Only its own core touches it.
    struct Copy {
        CoreContext* core = nullptr;
        replication::CoreShards* shards = nullptr;  // each shard that `core` knows is open there
        std::uint64_t number = 0;                   // of the snapshot that it has
    };

    // Runs on the core of `copy`. Does nothing for a snapshot that is older than the copy.
    void apply(Copy& copy, const std::shared_ptr<const Snapshot>& snapshot);
    // Adds the cores of the shards that are new to the copy to `owners`.
    static void apply_keyspace(Copy& copy, const Entry& entry, std::set<env::CoreId>& owners);
    static void forget(Copy& copy, const std::vector<ShardId>& gone);

    replication::Spread& spread_;
    std::vector<Copy> copies_;  // by core; that of the main core is the original
};

}  // namespace kvstore::kv
