// What has happened in a cluster, found by comparing what one node knows at two times.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "backup/base/types.h"
#include "base/fields.h"
#include "base/id.h"
#include "cluster/directory.h"

namespace kvstore::admin {

struct ClusterEvent {
    std::uint64_t at_ms = 0;
    std::string kind;  // start, leader, node, member, shard, keyspace or backup
    std::string text;  // names no key
    bool is_problem = false;

    static auto fields(auto& it) { return field_list(it.at_ms, it.kind, it.text, it.is_problem); }
};

struct ObservedCluster {
    std::shared_ptr<const cluster::ClusterView> view;
    std::set<std::string> keyspaces{};
    std::set<NodeId> unreachable{};
    std::map<ShardId, NodeId> leaders{};  // the last known one, of the replicas on this node
    std::vector<backup::BackupJob> backup_jobs{};
};

// "n2"; "node 2" if the view has no such node.
[[nodiscard]] std::string name_of_node(const cluster::ClusterView& view, NodeId node);

// Without their time. Of the changes of leaders, it reports only those that `self` has won.
[[nodiscard]] std::vector<ClusterEvent> find_events(const ObservedCluster& before,
                                                    const ObservedCluster& after,
                                                    NodeId self);

// The newest first. An event that several nodes have seen appears once, with its earliest time.
[[nodiscard]] std::vector<ClusterEvent> merge_events(std::vector<std::vector<ClusterEvent>> by_node,
                                                     std::size_t count_max);

}  // namespace kvstore::admin
