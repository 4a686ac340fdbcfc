// Sends the spans of all cores to a collector by OTLP/HTTP.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "env/env.h"
#include "env/worker.h"
#include "http/client.h"
#include "http/url.h"
#include "metrics/registry.h"
#include "security/tls_network.h"
#include "server/options.h"
#include "trace/tracer.h"

namespace kvstore::server {

// Lifetime  Owned by the node, and outlives everything that holds a span. stop() before destruction.
// Runs on   The main core.
// Never     Holds up a request, or sends a span twice: a collector in trouble costs spans.
class TraceExporter {
public:
    // `env` has the plain network. Returns: null where tracing is off.
    // Errors: kInvalidArgument.
    static Result<std::unique_ptr<TraceExporter>> start(env::Env& env,
                                                        const NodeOptions& config,
                                                        metrics::Registry& registry);
    TraceExporter(env::Env& env,
                  const NodeOptions& config,
                  metrics::Registry& registry,
                  const http::Url& url);

    [[nodiscard]] trace::Tracer& tracer() { return tracer_; }

    // Sends what has ended. Suspends: for about a second if the collector does not answer.
    async::Task<void> stop();

private:
    async::Task<void> export_loop();
    async::Task<void> export_core(env::CoreId core);
    async::Task<Status> send(std::span<const trace::SpanRecord> spans);

    security::TlsNetwork network_;
    env::Env env_;  // over network_
    trace::Tracer tracer_;
    http::Client client_;
    http::ClientRequest head_;
    http::Headers given_resource_;  // owns names in resource_
    std::vector<trace::Attribute> resource_;
    metrics::Counter& sent_;
    MonotonicTime quiet_until_;  // of the log
    env::Worker worker_;
};

}  // namespace kvstore::server
