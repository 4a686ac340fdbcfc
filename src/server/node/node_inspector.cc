#include "server/node/node_inspector.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "config/setting.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::server {

admin::NodeReport NodeInspector::report() {
    admin::NodeReport report;
    const config::Config defaults;
    for (const config::Setting& setting : config::settings()) {
        const std::string value = setting.show(config_);
        report.settings.push_back(
            {.name = setting.name,
             .value = setting.is_public() ? std::optional(value) : std::nullopt,
             .is_default = value == setting.show(defaults)});
    }
    report.kernel = config_.kernel;
    report.log = config_.recent_log != nullptr ? config_.recent_log() : "";
    return report;
}

void NodeInspector::refresh_metrics() {
    shown_.clear();
    const Shards shards = kv_.host().statistics();
    show_members();
    show_shards(shards);
    show_keyspaces(shards);
    show_caches(shards);
}

void NodeInspector::show(std::string_view name,
                         std::string_view help,
                         std::uint64_t value,
                         metrics::Labels labels) {
    shown_.push_back(registry_.add_gauge_callback(
        name, help, std::move(labels), [value] { return static_cast<double>(value); }));
}

bool NodeInspector::is_reachable(NodeId node) const {
    const kv::NodeJudge* const judge = kv_.options().cluster.judge;
    return judge == nullptr || judge->is_usable(node);
}

void NodeInspector::show_members() {
    using enum cluster::NodeState;
    const cluster::Metadata& metadata = kv_.view()->metadata;
    std::map<cluster::NodeState, std::uint64_t> counts{{kJoining, 0},
                                                       {kActive, metadata.nodes.empty() ? 1 : 0},
                                                       {kDraining, 0},
                                                       {kDecommissioning, 0}};
    std::uint64_t unreachable = 0;
    for (const cluster::NodeRecord& node : metadata.nodes) {
        if (cluster::is_member(node.state)) {
            ++counts[node.state];
            unreachable += is_reachable(node.id) ? 0U : 1U;
        }
    }
    for (const auto& [state, count] : counts) {
        show("kvstore_cluster_members",
             "Members of the cluster, by state.",
             count,
             {{"state", std::string(cluster::node_state_name(state))}});
    }
    show("kvstore_cluster_members_unreachable",
         "Members that this node considers suspect or dead.",
         unreachable);
    const cluster::NodeRecord* const self = metadata.find_node(kv_.self());
    show("kvstore_node_info",
         "Always 1; the labels describe this node.",
         1,
         {{"name", config_.id},
          {"zone", config_.zone},
          {"state",
           std::string(cluster::node_state_name(self != nullptr ? self->state : kActive))}});
}

// A cluster that is smaller than the replication factor lacks nothing while all nodes have a replica.
bool NodeInspector::lacks_replicas(const replication::ShardStatistics& shard) const {
    const auto holders = std::ranges::count_if(kv_.view()->metadata.nodes, [](const auto& node) {
        return cluster::is_member(node.state) && !node.is_learner;
    });
    const auto working =
        std::ranges::count_if(shard.voters, [this](NodeId voter) { return is_reachable(voter); });
    if (shard.description.id == cluster::kSystemShardId || holders <= 1) {
        return working < std::ssize(shard.voters);
    }
    return working < holders &&
           std::cmp_less(working,
                         kv::replication_factor_of(shard.description.keyspace, kv_.view()->rows));
}

void NodeInspector::show_shards(const Shards& shards) {
    std::uint64_t led = 0;
    std::uint64_t lacking = 0;
    std::uint64_t lag = 0;
    std::uint64_t oversized = 0;
    for (const replication::ShardStatistics& shard : shards) {
        if (shard.leader == kv_.self()) {
            ++led;
            lacking += lacks_replicas(shard) ? 1U : 0U;
            lag = std::max(lag, shard.lag_entries);
            oversized += kv_.catalog().resharder().is_stuck_too_large(shard) ? 1U : 0U;
        }
    }
    show("kvstore_cluster_shards", "Shards of the cluster.", kv_.view()->metadata.shards.size());
    show("kvstore_shards_held", "Shards with a replica on this node.", shards.size());
    show("kvstore_shards_led", "Shards that this node leads.", led);
    show("kvstore_shards_under_replicated",
         "Shards led by this node that have too few voters on reachable nodes.",
         lacking);
    show("kvstore_shards_oversized",
         "Shards led by this node that are above the split size, and do not split.",
         oversized);
    show("kvstore_raft_lag_entries",
         "Largest follower lag among the shards that this node leads, in log entries.",
         lag);
}

void NodeInspector::show_keyspaces(const Shards& shards) {
    std::map<std::string, std::uint64_t> bytes;
    for (const replication::ShardStatistics& shard : shards) {
        bytes[shard.description.keyspace] += shard.engine.disk_bytes;
    }
    for (const kv::KeyspaceInfo& info : kv_.keyspaces().list()) {
        show("kvstore_storage_bytes",
             "Size of a keyspace's files on this node, without the write-ahead log.",
             bytes[info.name] + kv_.ring_usage(info.shard).disk_bytes,
             {{"keyspace", info.name}});
        if (info.options.serves_etcd) {
            show("kvstore_etcd_history_seconds",
                 "How long the keyspace that serves the etcd API keeps old revisions.",
                 kv::milliseconds(info.options.history) / 1000,
                 {{"keyspace", info.name}});
            show("kvstore_etcd_replication_factor",
                 "Replication factor of the keyspace that serves the etcd API.",
                 info.options.replication_factor,
                 {{"keyspace", info.name}});
        }
    }
}

void NodeInspector::show_caches(const Shards& shards) {
    for (const auto& [name, keyspace] : kv_.keyspaces().by_name()) {
        const mvcc::CacheOptions& options = keyspace->info().options.cache;
        if (!options.is_on()) {
            continue;
        }
        const kv::CacheTotals totals = kv::cache_totals(*keyspace, shards);
        show("kvstore_cache_bytes",
             "Bytes that count towards a cache's limit, in the replicas on this node.",
             totals.bytes,
             {{"keyspace", name}});
        show("kvstore_cache_limit_bytes",
             "A cache's limit for all its shards; 0 if it has none.",
             options.bytes_max,
             {{"keyspace", name}});
        shown_.push_back(registry_.add_counter_callback(
            "kvstore_cache_evicted_keys_total",
            "Keys that a cache has deleted to stay within its limit, in the replicas on this node.",
            {{"keyspace", name}},
            [count = totals.evicted_count] { return static_cast<double>(count); }));
    }
}

}  // namespace kvstore::server
