// Records the series, events and sampled keys of one node, every two seconds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "admin/monitor/cluster_health.h"
#include "admin/monitor/events.h"
#include "admin/monitor/key_history.h"
#include "admin/monitor/series.h"
#include "admin/services.h"
#include "async/sync.h"
#include "base/callback.h"
#include "env/worker.h"
#include "metrics/registry.h"

namespace kvstore::admin {

// Lifetime  stop() before destruction, and before the parts stop.
// Runs on   The main core.
class Recorder {
public:
    static constexpr std::size_t kEventsMax = 1'000;

    struct Parts {
        const Services& services;
        const access::AccessByCore& accesses;
        metrics::Registry& registry;
        const metrics::Histogram& sync_nanoseconds;
    };

    using OnSample = Callback<void(std::uint64_t time_ms, const SeriesValues& values)>;

    Recorder(Parts parts, OnSample on_sample);

    void start();
    async::Task<void> stop();

    [[nodiscard]] const SeriesStore& series() const { return series_; }
    [[nodiscard]] const SeriesValues& latest() const { return latest_; }
    [[nodiscard]] const KeyHistory& keys() const { return keys_; }
    // The newest first.
    [[nodiscard]] const std::deque<ClusterEvent>& events() const { return events_; }
    // The replicas of this node as they are now, with their last measured rates.
    [[nodiscard]] std::vector<ReplicaHealth> replicas();
    // Of all cores, in no order.
    async::Task<std::vector<access::SlowRequest>> slow_requests();
    async::Task<access::QueryLog> query_log(ShardId keyspace);
    // Drops the sampled keys and the slow requests.
    async::Task<void> forget_keys();

private:
    struct ShardCounts {
        std::uint64_t reads = 0;
        std::uint64_t writes = 0;
        std::uint64_t reads_per_second = 0;
        std::uint64_t writes_per_second = 0;
    };

    async::Task<void> run();
    async::Task<void> record();
    void measure_counters();
    void measure_gauges();
    void measure_latencies(const metrics::HistogramSnapshot& requests);
    void measure_shards(ObservedCluster& observed);
    void find_new_events();
    void add_event(ClusterEvent event);

    const Parts parts_;
    OnSample on_sample_;
    kv::Kv& kv_;
    SeriesStore series_;
    SeriesValues latest_;
    KeyHistory keys_;
    std::deque<ClusterEvent> events_;

    // As of the last measurement.
    std::map<Series, double> totals_;
    MonotonicTime totals_at_;
    metrics::HistogramSnapshot request_latencies_;
    metrics::HistogramSnapshot sync_latencies_;
    std::map<ShardId, ShardCounts> shard_counts_;
    MonotonicTime shard_counts_at_;
    ObservedCluster observed_;

    env::Worker worker_;
};

}  // namespace kvstore::admin
