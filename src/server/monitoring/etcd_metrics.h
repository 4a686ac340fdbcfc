// The state of the keyspace that serves the etcd API, as the series of etcd's standard alerts.
//
// A series of etcd that has no true counterpart is left out. The front end counts the calls.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "env/timer.h"
#include "env/worker.h"
#include "kv/kv.h"
#include "metrics/registry.h"
#include "metrics/text.h"
#include "rpc/transport.h"
#include "services/etcd_keyspace.h"

namespace kvstore::server {

// Lifetime  The parts outlive it.
// Runs on   The main core.
class EtcdMetrics {
public:
    struct Parts {
        kv::Kv& kv;
        access::Access& access;
        metrics::Registry& registry;
        const metrics::Histogram& sync_nanoseconds;
        const rpc::Transport* transport = nullptr;  // null: there is no cluster
        std::uint64_t disk_reserve_bytes = 0;
        const env::Worker& node;  // once that is stopping, it uses no part by itself
    };

    explicit EtcdMetrics(Parts parts);

    // In the Prometheus text format. Empty while no keyspace serves the etcd API.
    [[nodiscard]] std::string expose();

private:
    struct RoundTrips {
        Duration last{};
        metrics::Histogram nanoseconds;
    };

    void poll();
    // Notes the events that a scrape would miss: new leaders, and the results of pings.
    void observe(ShardId shard);
    [[nodiscard]] std::vector<rpc::PeerStatus> members() const;
    // `replica` is null if this node has no working one.
    [[nodiscard]] bool has_leader(ShardId shard, const replication::ShardStatistics* replica) const;
    void write_replica(metrics::TextWriter& writer, const replication::ShardStatistics& replica);
    void write_peers(metrics::TextWriter& writer);

    const Parts parts_;
    services::EtcdKeyspace keyspace_;
    ShardId shard_;
    Term led_term_{};  // the newest of `shard_` in which this node has known a leader
    std::uint64_t leader_change_count_ = 0;
    std::map<NodeId, RoundTrips> round_trips_;
    env::Timer timer_;
};

}  // namespace kvstore::server
