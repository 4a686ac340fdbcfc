// A node's view of its cluster as metrics, and its report for a support bundle.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "admin/inspector.h"
#include "kv/kv.h"
#include "metrics/registry.h"
#include "server/monitoring/etcd_metrics.h"
#include "server/options.h"

namespace kvstore::server {

// Lifetime  Owned by the node; all three parts outlive it.
// Runs on   The main core.
class NodeInspector final : public admin::Inspector {
public:
    NodeInspector(kv::Kv& kv, const NodeOptions& config, metrics::Registry& registry)
        : kv_(kv), config_(config), registry_(registry) {}
    virtual ~NodeInspector() = default;

    void start_etcd_metrics(EtcdMetrics::Parts parts) { etcd_.emplace(parts); }

    void refresh_metrics() override;
    [[nodiscard]] std::string expose_etcd_metrics() override {
        return etcd_ ? etcd_->expose() : "";
    }
    [[nodiscard]] admin::NodeReport report() override;

private:
    using Shards = std::vector<replication::ShardStatistics>;

    void show_members();
    void show_shards(const Shards& shards);
    void show_keyspaces(const Shards& shards);
    void show_caches(const Shards& shards);
    void show(std::string_view name,
              std::string_view help,
              std::uint64_t value,
              metrics::Labels labels = {});
    [[nodiscard]] bool is_reachable(NodeId node) const;
    [[nodiscard]] bool lacks_replicas(const replication::ShardStatistics& shard) const;

    kv::Kv& kv_;
    const NodeOptions& config_;
    metrics::Registry& registry_;
    // Recreated for each scrape, so that the series of a dropped keyspace ends.
    std::vector<metrics::Registration> shown_;
    std::optional<EtcdMetrics> etcd_;
};

}  // namespace kvstore::server
