// Makes the replicas on this node agree with the records of shards.
//
// A shard begins at epoch 1. While its record says so, the nodes it names may each create an empty
// replica; the epoch rises when all of them have. From then on a missing replica was lost, and is
// never recreated as if it had been empty: where others have replicas too it is fenced
// (replication/fenced_replicas.h) until the records do not list it any more. A shard of one replica
// on the node that was asked is durable before its record, and is removed after it; so a crash
// leaves at most a shard without a record, which the next start removes.
//
// The child of a split or merge is founded in the same way, but out of the closed replicas of its
// parents on this node. An initial member that lacks one of those is fenced.
#pragma once

#include <vector>

#include "cluster/records.h"
#include "kv/catalog/system_store.h"

namespace kvstore::kv {

// Lifetime  Owned by the Catalog.
// Runs on   The main core.
// Never     Creates or removes a replica by a view that may be old.
// Invariants
//   one reconcile() runs at a time
//   replicas of one new keyspace at most are waiting for their records
class Reconciler {
public:
    Reconciler(CoreContext& core, SystemStore& store)
        : core_(core), store_(store), running_(core.env().scheduler, 1) {}

    // Creates the replicas that the records list here, and removes those that they do not.
    // Errors: kCorruption: a replica that must be here is missing.
    async::Task<Status> reconcile();
    // Raises the epoch of the shards that this node leads and whose first members all have a replica.
    async::Task<void> end_founding();
    // Creates the replicas of `shards`, and then writes `changes`, which hold their records.
    // Errors: those of both steps. After one without effect, the replicas are removed again.
    async::Task<Status> create_and_record(std::vector<cluster::ShardRecord> shards,
                                          async::Task<Status> recording);

    // Whether a replica is here that the records do not list.
    [[nodiscard]] bool has_unlisted() const { return !unlisted().empty(); }
    // Whether there is a replica, or a damaged one that the records have to let go first.
    [[nodiscard]] bool is_here(ShardId shard) const;
    // Errors: kCorruption: there are data, and no keyspaces.
    [[nodiscard]] Status check_not_lost() const;
    // Errors: kCorruption: the records list a replica here whose folder is not there, and no other
    //         node could fill it.
    [[nodiscard]] Status check_none_missing() const;

private:
    async::Task<Status> reconcile_once();
    [[nodiscard]] bool differs() const;
    [[nodiscard]] bool is_listed(const cluster::ShardRecord& record) const;
    [[nodiscard]] std::vector<ShardId> unlisted() const;
    [[nodiscard]] bool may_go(ShardId shard) const;
    async::Task<Status> make_missing(const cluster::ShardRecord* record);
    async::Task<void> fence_missing(ShardId shard, std::string why);
    async::Task<Status> make_child(const cluster::ShardRecord* record);
    async::Task<Status> seed_child(const cluster::ShardRecord* record,
                                   replication::ChildSeed* seed);
    async::Task<void> relink_children();  // a planted bug
    async::Task<Status> remove_unlisted();
    async::Task<Status> put_away();
    async::Task<void> remove_shard(ShardId shard);

    CoreContext& core_;
    SystemStore& store_;
    async::Semaphore running_;
    std::vector<ShardId> unrecorded_;  // replicas that have no record yet
    bool has_relinked_ = false;
};

}  // namespace kvstore::kv
