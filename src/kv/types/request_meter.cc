#include "kv/types/request_meter.h"

#include <algorithm>
#include <utility>

#include "trace/tracer.h"

namespace kvstore::kv {
namespace {

metrics::Counter& add_errors_counter(metrics::Registry& registry, metrics::Labels labels) {
    return registry.add_counter("kvstore_request_errors_total",
                                "Requests that failed, by the side that is at fault.",
                                std::move(labels));
}

}  // namespace

Fault fault_of(Code code) {
    switch (code) {
        case Code::kOk:
        case Code::kNotFound: return Fault::kNone;
        case Code::kNotLeader:
        case Code::kUnavailable:
        case Code::kOverloaded:
        case Code::kDeadlineExceeded:
        case Code::kDiskFull:
        case Code::kMemoryFull:
        case Code::kIoError:
        case Code::kCorruption:
        case Code::kInternal: return Fault::kServer;
        default: return Fault::kClient;
    }
}

void note_error(trace::Span& span, Code code) {
    if (fault_of(code) != Fault::kNone) {
        span.note("error.type", code_name(code));
    }
    if (fault_of(code) == Fault::kServer) {
        span.fail(code_name(code));
    }
}

void RequestTimer::read(const env::Clock& clock) {
    in_iteration_ = std::max(Duration(), clock.read_boot_time() - clock.boot_now());
    uses_left_ = kRequestsPerReading;
    expires_at_ = clock.now() + kReadingAgeMax;
}

RequestMeter::KindSeries::KindSeries(metrics::Registry& registry, const metrics::Labels& labels)
    : count(registry.add_counter("kvstore_data_requests_total",
                                 "Requests that read or write data, including those that failed.",
                                 labels)),
      quantiles(registry.add_histogram("kvstore_data_request_duration_seconds",
                                       "Time from receiving a read or a write to its response.",
                                       labels,
                                       metrics::Unit::kNanoseconds,
                                       metrics::HistogramForm::kSummary)) {}

RequestMeter::RequestMeter(env::Env& env,
                           metrics::Registry& registry,
                           trace::Tracer* tracer,
                           const char* protocol)
    : env_(env),
      tracer_(tracer),
      protocol_(protocol),
      requests_(registry.add_counter(
          "kvstore_requests_total", "Requests completed, by protocol.", {{"protocol", protocol}})),
      client_errors_(add_errors_counter(registry, {{"protocol", protocol}, {"kind", "client"}})),
      server_errors_(add_errors_counter(registry, {{"protocol", protocol}, {"kind", "server"}})),
      quantiles_(registry.add_histogram("kvstore_request_duration_seconds",
                                        "Time from receiving a complete request to its response.",
                                        {{"protocol", protocol}},
                                        metrics::Unit::kNanoseconds,
                                        metrics::HistogramForm::kSummary)),
      buckets_(registry.add_histogram(
          "kvstore_request_seconds",
          "Time from receiving a complete request to its response, in buckets.",
          {{"protocol", protocol}},
          metrics::Unit::kNanoseconds)),
      reads_(registry, {{"protocol", protocol}, {"operation", "read"}}),
      writes_(registry, {{"protocol", protocol}, {"operation", "write"}}) {}

void RequestMeter::count_fault(Fault fault) {
    if (fault != Fault::kNone) {
        (fault == Fault::kServer ? server_errors_ : client_errors_).add();
    }
}

[[gnu::always_inline]] inline std::uint64_t RequestMeter::nanoseconds_since(MonotonicTime begin,
                                                                            RequestKind kind) {
    RequestTimer& timer = timers_[static_cast<std::size_t>(kind)];
    return static_cast<std::uint64_t>(timer.since(env_.clock, begin).count());
}

void RequestMeter::record_since(MonotonicTime begin, RequestKind kind) {
    const std::uint64_t nanoseconds = nanoseconds_since(begin, kind);
    quantiles_.record(nanoseconds);
    buckets_.record(nanoseconds);
    if (kind != RequestKind::kOther) {
        series_of(kind).quantiles.record(nanoseconds);
    }
}

void RequestMeter::record_part_since(MonotonicTime begin, RequestKind kind) {
    count_kind(kind);
    if (kind != RequestKind::kOther) {
        series_of(kind).quantiles.record(nanoseconds_since(begin, kind));
    }
}

RequestTotals RequestMeter::totals(RequestKind kind) const {
    const KindSeries& series = series_of(kind);
    return {.count = series.count.value(), .nanoseconds = series.quantiles.snapshot()};
}

trace::Span RequestMeter::begin_span(std::string_view name,
                                     const std::optional<trace::Parent>& parent) {
    trace::Span span(tracer_->sample(env_, parent), env_, name, trace::SpanKind::kServer);
    span.note("kvstore.protocol", protocol_);
    return span;
}

}  // namespace kvstore::kv
