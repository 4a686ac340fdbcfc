#include "server/node/trace_exporter.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/build_info.h"
#include "base/log.h"
#include "config/otel.h"
#include "crypto/tls.h"
#include "env/on_core.h"
#include "env/timer.h"
#include "trace/otlp.h"

namespace kvstore::server {
namespace {

constexpr Duration kExportInterval = std::chrono::milliseconds(200);
constexpr Duration kCollectorTimeout = std::chrono::seconds(5);
// Encoding so many keeps the core for well under a millisecond.
constexpr std::size_t kSpansOfARequest = 256;

}  // namespace

Result<std::unique_ptr<TraceExporter>> TraceExporter::start(env::Env& env,
                                                            const NodeOptions& config,
                                                            metrics::Registry& registry) {
    // The table of settings accepts only a valid URL or an empty one.
    const auto url = config::parse_collector_url(config.observe.trace_endpoint);
    if (!url) {
        return std::unique_ptr<TraceExporter>();
    }
    KVSTORE_TRY(http::Headers headers,
                config::parse_collector_headers(config.observe.trace_headers));
    headers.emplace_back("Content-Type", trace::kOtlpContentType);
    std::shared_ptr<const crypto::TlsContext> tls;
    if (url->has_tls) {
        KVSTORE_TRY(tls, crypto::TlsContext::make({.counterpart = crypto::Counterpart::kServer}));
    }
    auto exporter = std::make_unique<TraceExporter>(env, config, registry, *url);
    exporter->head_.headers = std::move(headers);
    exporter->network_.set_context(std::move(tls));
    exporter->worker_.spawn(exporter->export_loop());
    return exporter;
}

TraceExporter::TraceExporter(env::Env& env,
                             const NodeOptions& config,
                             metrics::Registry& registry,
                             const http::Url& url)
    : network_(env),
      env_{.scheduler = env.scheduler,
           .clock = env.clock,
           .disk = env.disk,
           .network = network_,
           .entropy = env.entropy,
           .cores = env.cores},
      tracer_(env,
              {.sample_ratio = config.observe.trace_ratio, .read_clock = config.read_clock},
              registry),
      client_(env_,
              url.address,
              {.body_bytes_max = 1U << 20U, .connect_timeout = std::chrono::seconds(2)}),
      head_{.method = http::Method::kPost, .target = url.target},
      given_resource_(config.observe.trace_resource),
      resource_{{.name = "service.name", .value = config.observe.trace_service},
                {.name = "service.instance.id", .value = config.id},
                {.name = "service.version", .value = std::string(build_info().version)}},
      sent_(registry.add_counter("kvstore_trace_spans_sent_total",
                                 "Spans that the collector accepted.")),
      worker_(env) {
    for (const auto& given : given_resource_) {
        std::erase_if(resource_, [&given](const auto& own) { return own.name == given.first; });
        resource_.push_back({.name = given.first, .value = given.second});
    }
}

async::Task<void> TraceExporter::stop() {
    env::Timer timeout(env_.clock);
    timeout.start(env_.clock.now() + std::chrono::seconds(1), [this] { client_.cancel(); });
    co_await worker_.stop();
    client_.cancel();
}

async::Task<void> TraceExporter::export_loop() {
    for (bool is_last = false; !is_last;) {
        co_await worker_.sleep(kExportInterval);
        is_last = worker_.is_stopping();
        for (std::uint32_t core = 0; core < env_.cores.count(); ++core) {
            co_await export_core(env::CoreId(core));
        }
    }
}

async::Task<void> TraceExporter::export_core(env::CoreId core) {
    const auto take = [this, &there = env_.cores.env_of(core)] {
        return tracer_.take(there);
    };
    const std::vector<trace::SpanRecord> spans = co_await env::call_on_core(&env_, core, take);
    std::span<const trace::SpanRecord> left = spans;
    Status sent;
    while (!left.empty() && sent.ok()) {
        const std::size_t count = std::min(left.size(), kSpansOfARequest);
        sent = co_await send(left.first(count));
        left = left.subspan(sent.ok() ? count : 0);
    }
    sent_.add(spans.size() - left.size());
    tracer_.count_dropped(left.size());
    if (!sent.ok() && env_.clock.now() >= quiet_until_) {
        quiet_until_ = env_.clock.now() + std::chrono::minutes(1);
        log_warning("cannot send spans to the collector",
                    {{"address", client_.server().to_string()},
                     {"reason", sent.to_string()},
                     {"help", "trace.endpoint must be its port for OTLP over HTTP, usually 4318"}});
    }
}

async::Task<Status> TraceExporter::send(std::span<const trace::SpanRecord> spans) {
    http::ClientRequest request = head_;
    request.body = trace::encode_otlp(resource_, spans);
    const auto deadline = async::Deadline::after(env_.clock.now(), kCollectorTimeout);
    KVSTORE_CO_TRY(const http::Response answer,
                   co_await client_.request(std::move(request), deadline));
    co_return answer.status < 300
        ? Status()
        : Status(Code::kUnavailable, "HTTP status " + std::to_string(answer.status));
}

}  // namespace kvstore::server
