// Turns the records of the system shard into the keyspaces of the main core.
#pragma once

#include <utility>
#include <vector>

#include "base/callback.h"
#include "env/worker.h"
#include "kv/catalog/system_store.h"
#include "kv/quorum/ring_keeper.h"

namespace kvstore::kv {

// It also starts the slices of quorum keyspaces, runs the control loop of their rings, and removes
// the slices of dropped ones.
//
// Lifetime    Owned by the Catalog. Its coroutines run inside `gate`, and end when that closes.
// Runs on     The main core.
// Invariants  each keyspace of the core has a record in the newest view of the directory
class Follower {
public:
    // `on_change` is called after each apply().
    Follower(CoreContext& core,
             SystemStore& store,
             const Admission& admission,
             env::Worker& worker,
             Callback<void()> on_change)
        : core_(core),
          store_(store),
          admission_(admission),
          worker_(worker),
          on_change_(std::move(on_change)) {}

    // Errors: kCorruption: of a keyspace's record; the others are applied all the same.
    Status apply(const cluster::ClusterView& newest);
    // The same, and logs the error.
    void follow(const cluster::ClusterView& newest);
    // Does nothing while the node has no slices, so such a node is never woken for them.
    void start_ring_loop();

private:
    void apply_keyspace(KeyspaceInfo info, const cluster::ClusterView& newest);
    void apply_ring(KeyspaceInfo info, const cluster::ClusterView& newest);
    void forget(const std::vector<ShardId>& gone);
    async::Task<void> admit_slices(KeyspaceInfo info, MapVersion version);
    async::Task<void> ring_loop();
    async::Task<void> remove_dropped_slices();

    CoreContext& core_;
    SystemStore& store_;
    const Admission& admission_;
    env::Worker& worker_;
    Callback<void()> on_change_;
    RingKeeper rings_{core_};
    bool has_ring_loop_ = false;
};

}  // namespace kvstore::kv
