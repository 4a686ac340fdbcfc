// Decides which records a cluster has after one node has taken it over. Pure.
#pragma once

#include <string>
#include <vector>

#include "cluster/directory.h"
#include "cluster/records.h"
#include "kv/kv.h"
#include "replication/host/survivor.h"
#include "replication/quorum/usage.h"
#include "server/data_directory.h"

namespace kvstore::server {

// A quorum keyspace, and how much of it the survivor has.
struct HeldRing {
    std::string keyspace;
    quorum::RingHandle ring;
    replication::slices::Usage usage{};
};

struct RecoveryPlan {
    cluster::ClusterRecord cluster;
    cluster::NodeRecord node;                  // the only member
    std::vector<cluster::ShardRecord> shards;  // all of them, each with that member as its voter
    std::vector<kv::KeyspaceInfo> rebuilt;     // keyspaces that have no record yet
    std::vector<HeldRing> rings;               // all of them
};

// Returns null if the node has no usable replica of the shard.
[[nodiscard]] const replication::HeldReplica* find_held(
    const std::vector<replication::HeldReplica>& held, ShardId id);

// Plans from the node's copy of the records, which may be old or empty, and from its replicas.
// A replica that no record lists gets a keyspace: the one that its folder names, or
// `recovered-<shard>` if that one has other shards for the same keys. So does a ring.
// Requires: `held` is sorted by id.
[[nodiscard]] RecoveryPlan plan_recovery(const DataDirectory& directory,
                                         const cluster::ClusterView& known,
                                         const std::vector<replication::HeldReplica>& held,
                                         const std::vector<HeldRing>& rings);

}  // namespace kvstore::server
