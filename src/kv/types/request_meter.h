// Counts, times and traces requests in the same way for every protocol.
#pragma once

#include <array>
#include <chrono>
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

// Whether a request reads or writes a client's data. Requests that are timed together have the
// highest of their kinds.
enum class RequestKind : std::uint8_t { kOther, kRead, kWrite };

// The reads or the writes of one or several meters, since the start.
struct RequestTotals {
    std::uint64_t count = 0;
    metrics::HistogramSnapshot nanoseconds;

    void merge(const RequestTotals& other) {
        count += other.count;
        nanoseconds.merge(other.nanoseconds);
    }
};

// Times requests from the start of the loop iteration that received them.
//
// Clock::now() stands still during an iteration, which is all that a read from memory takes. The
// time in the last iteration therefore needs the system's clock. Under load, that is read for one
// request in kRequestsPerReading, and its result stands for the others.
class RequestTimer {
public:
    static constexpr unsigned kRequestsPerReading =
        17;  // a prime, so that it follows no batch size
    static constexpr Duration kReadingAgeMax = std::chrono::milliseconds(1);

    [[nodiscard]] Duration since(const env::Clock& clock, MonotonicTime begin) {
        const MonotonicTime now = clock.now();
        if (--uses_left_ == 0 || now >= expires_at_) [[unlikely]] {
            read(clock);
        }
        return now - begin + in_iteration_;
    }

private:
    void read(const env::Clock& clock);

    unsigned uses_left_ = 1;
    MonotonicTime expires_at_;
    Duration in_iteration_{};
};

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
    // Counts reads or writes. It does not replace count().
    void count_kind(RequestKind kind, std::uint64_t requests = 1) {
        if (kind != RequestKind::kOther) {
            series_of(kind).count.add(requests);
        }
    }
    void record_since(MonotonicTime begin, RequestKind kind);
    // Counts and times a read or a write that is one of several in a stream.
    void record_part_since(MonotonicTime begin, RequestKind kind);
    // Requires: `kind` is not kOther.
    [[nodiscard]] RequestTotals totals(RequestKind kind) const;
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
    struct KindSeries {
        KindSeries(metrics::Registry& registry, const metrics::Labels& labels);

        metrics::Counter& count;
        metrics::Histogram& quantiles;
    };

    [[nodiscard]] const KindSeries& series_of(RequestKind kind) const {
        return kind == RequestKind::kRead ? reads_ : writes_;
    }
    [[nodiscard]] std::uint64_t nanoseconds_since(MonotonicTime begin, RequestKind kind);

    env::Env& env_;
    trace::Tracer* tracer_;
    const char* protocol_;
    metrics::Counter& requests_;
    metrics::Counter& client_errors_;
    metrics::Counter& server_errors_;
    metrics::Histogram& quantiles_;
    metrics::Histogram& buckets_;
    KindSeries reads_;
    KindSeries writes_;
    std::array<RequestTimer, 3> timers_;  // by RequestKind
};

}  // namespace kvstore::kv
