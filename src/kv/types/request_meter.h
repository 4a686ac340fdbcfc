// Counts, times and traces requests in the same way for every protocol.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/status.h"
#include "base/time.h"
#include "env/env.h"
#include "metrics/registry.h"
#include "trace/span.h"

namespace kvstore::kv {

// The side that has to act on a failed request. A missing key is an answer and no fault.
enum class Fault : std::uint8_t { kNone, kClient, kServer };

[[nodiscard]] Fault fault_of(Code code);

// Notes a request's error in its span. Only the server's fault makes the span a failed one.
void note_error(trace::Span& span, Code code);

// A write counts on the node that answers its client, so the sum over a cluster has it once.
inline metrics::Counter& add_writes_counter(metrics::Registry& registry) {
    return registry.add_counter(
        "kvstore_storage_operations_total",
        "Writes that clients made through this node; a batch or a transaction counts as one.");
}

// Lifetime  Owned by a front end.
// Runs on   One core.
class RequestMeter {
public:
    // `tracer` is null where tracing is off. Requires: `protocol` is a literal.
    RequestMeter(env::Env& env,
                 metrics::Registry& registry,
                 trace::Tracer* tracer,
                 const char* protocol);

    void count(std::uint64_t requests = 1) { requests_.add(requests); }
    void count_fault(Fault fault);
    void record_since(MonotonicTime begin);
    // In nanoseconds. Lifetime: that of the registry.
    [[nodiscard]] const metrics::Histogram& latencies() const { return buckets_; }

    [[nodiscard]] bool is_tracing() const { return tracer_ != nullptr; }
    // The span is open if the request is sampled. Requires: is_tracing().
    [[nodiscard]] trace::Span begin_span(std::string_view name,
                                         const std::optional<trace::Parent>& parent);
    // The same by the headers of a request, and also where tracing is off.
    template <typename Request>
    [[nodiscard]] trace::Span begin_span_of(const Request& request, std::string_view name) {
        if (!is_tracing()) {
            return {};
        }
        return begin_span(name,
                          trace::parse_traceparent(request.header("traceparent").value_or("")));
    }

private:
    env::Env& env_;
    trace::Tracer* tracer_;
    const char* protocol_;
    metrics::Counter& requests_;
    metrics::Counter& client_errors_;
    metrics::Counter& server_errors_;
    metrics::Histogram& quantiles_;
    metrics::Histogram& buckets_;
};

}  // namespace kvstore::kv
