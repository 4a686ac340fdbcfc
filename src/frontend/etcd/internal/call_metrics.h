// Counts etcd calls under the names and labels that etcd's alerts and dashboards use.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>
#include <unordered_map>

#include "base/time.h"
#include "http/call.h"
#include "kv/types/request_meter.h"
#include "metrics/registry.h"

namespace kvstore::etcd {

// The series of one method. Those of an error code begin with its first use.
class MethodMetrics {
public:
    // `path` is "/service/method", and `type` is the value of the label grpc_type.
    MethodMetrics(metrics::Registry& registry, std::string_view path, std::string_view type);

    void count_start() { started_.add(); }
    void count_end(http::CallCode code, Duration took);

private:
    static constexpr auto kCodeCount =
        static_cast<std::size_t>(http::CallCode::kUnauthenticated) + 1;

    metrics::Counter& handled(http::CallCode code);

    metrics::Registry& registry_;
    const metrics::Labels labels_;
    metrics::Counter& started_;
    metrics::Histogram& nanoseconds_;
    std::array<metrics::Counter*, kCodeCount> handled_{};
};

// Lifetime  Not beyond the registry.
// Runs on   One core.
class CallMetrics {
public:
    explicit CallMetrics(metrics::Registry& shown) : registry(shown) {}

    // A method has no series before its first call. Requires: `path` is a constant.
    [[nodiscard]] MethodMetrics& of(std::string_view path, std::string_view type) {
        return methods_.try_emplace(path, registry, path, type).first->second;
    }
    [[nodiscard]] Duration time_since(const env::Clock& clock, MonotonicTime begin) {
        return timer_.since(clock, begin);
    }

    metrics::Registry& registry;
    metrics::Counter& failed_writes = registry.add_counter(
        "kvstore_etcd_failed_writes_total",
        "Writes of etcd clients that found no leader, or were not committed in time.");
    metrics::Gauge& watch_streams =
        registry.add_gauge("kvstore_etcd_watch_streams", "Open watch streams of etcd clients.");
    metrics::Gauge& watchers =
        registry.add_gauge("kvstore_etcd_watchers", "Watches in the streams of etcd clients.");

private:
    std::unordered_map<std::string_view, MethodMetrics> methods_;
    kv::RequestTimer timer_;
};

}  // namespace kvstore::etcd
