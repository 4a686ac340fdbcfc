#include "frontend/etcd/internal/call_metrics.h"

#include <cstdint>
#include <string>
#include <utility>

namespace kvstore::etcd {
namespace {

// In the order of http::CallCode, and in the spelling of gRPC for Go.
constexpr auto kCodeNames = std::to_array<std::string_view>({"OK",
                                                             "Canceled",
                                                             "Unknown",
                                                             "InvalidArgument",
                                                             "DeadlineExceeded",
                                                             "NotFound",
                                                             "AlreadyExists",
                                                             "PermissionDenied",
                                                             "ResourceExhausted",
                                                             "FailedPrecondition",
                                                             "Aborted",
                                                             "OutOfRange",
                                                             "Unimplemented",
                                                             "Internal",
                                                             "Unavailable",
                                                             "DataLoss",
                                                             "Unauthenticated"});

metrics::Labels labels_of(std::string_view path, std::string_view type) {
    const std::size_t slash = path.rfind('/');
    return {{"grpc_method", std::string(path.substr(slash + 1))},
            {"grpc_service", std::string(path.substr(1, slash - 1))},
            {"grpc_type", std::string(type)}};
}

}  // namespace

MethodMetrics::MethodMetrics(metrics::Registry& registry,
                             std::string_view path,
                             std::string_view type)
    : registry_(registry),
      labels_(labels_of(path, type)),
      started_(registry.add_counter(
          "grpc_server_started_total", "Calls of the etcd API that have begun.", labels_)),
      nanoseconds_(registry.add_histogram("grpc_server_handling_seconds",
                                          "Time from the start of an etcd call to its end.",
                                          labels_,
                                          metrics::Unit::kNanoseconds)) {
    // Dashboards find the open streams as the started calls minus the handled ones.
    handled(http::CallCode::kOk);
}

metrics::Counter& MethodMetrics::handled(http::CallCode code) {
    static_assert(kCodeNames.size() == kCodeCount);
    const auto number = static_cast<std::size_t>(code);
    metrics::Counter*& counter = handled_.at(number);
    if (counter == nullptr) {
        metrics::Labels labels = labels_;
        labels.emplace(labels.begin(), "grpc_code", kCodeNames.at(number));
        counter = &registry_.add_counter("grpc_server_handled_total",
                                         "Calls of the etcd API that have ended, by status.",
                                         std::move(labels));
    }
    return *counter;
}

void MethodMetrics::count_end(http::CallCode code, Duration took) {
    handled(code).add();
    nanoseconds_.record(static_cast<std::uint64_t>(took.count()));
}

}  // namespace kvstore::etcd
