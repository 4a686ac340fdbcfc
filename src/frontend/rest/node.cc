// The routes that exist only over HTTP: metrics, health probes and the contract.
#include <algorithm>
#include <string>
#include <utility>

#include "admin/dispatch.h"
#include "base/clean_text.h"
#include "base/json_escape.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/openapi.h"
#include "frontend/rest/internal/route.h"

namespace kvstore::rest {
namespace {

http::Response text_response(unsigned status, std::string_view type, std::string body) {
    return {.status = status,
            .content_type = std::string(type),
            .body = is_utf8(body) ? std::move(body) : clean_text(body)};
}

Reply show_metrics(const Backend* backend, http::Request /*request*/, kv::CallContext /*context*/) {
    std::string text;
    if (backend->admin.inspector != nullptr) {
        backend->admin.inspector->refresh_metrics();
        text = backend->admin.inspector->expose_etcd_metrics();
    }
    text += backend->registry.expose(backend->access.env().clock.now());
    co_return text_response(200, metrics::Registry::kContentType, std::move(text));
}

Reply show_readiness(const Backend* backend, http::Request request, kv::CallContext /*context*/) {
    std::vector<ReadyCheck> checks = backend->ready();
    const bool ready = std::ranges::all_of(
        checks, [](const ReadyCheck& check) { return check.status.ok() || check.is_warning; });
    if (!request.parameter("verbose")) {
        std::erase_if(checks, [](const ReadyCheck& check) { return check.status.ok(); });
    }
    std::string body = readiness_text(checks, backend->access.is_guarded());
    body += ready ? "ready\n" : "not ready\n";
    co_return text_response(ready ? 200 : 503, "text/plain; charset=utf-8", std::move(body));
}

Reply show_life(const Backend* /*backend*/,
                http::Request /*request*/,
                kv::CallContext /*context*/) {
    co_return life();
}

Reply show_openapi(const Backend* /*backend*/,
                   http::Request /*request*/,
                   kv::CallContext /*context*/) {
    co_return text_response(200, "application/yaml", std::string(openapi_text()));
}

}  // namespace

std::string readiness_text(const std::vector<ReadyCheck>& checks, bool hides_keys) {
    std::string text;
    for (const ReadyCheck& check : checks) {
        text += check.status.ok() ? "[+]" : check.is_warning ? "[!]" : "[-]";
        text += check.name;
        text += " " + (check.status.ok() || hides_keys ? admin::without_keys(check.status)
                                                       : check.status.to_string());
        text += '\n';
    }
    return text;
}

http::Response life() {
    return text_response(200, "text/plain; charset=utf-8", "ok\n");
}

std::vector<Route> node_routes() {
    return {
        row("GET /metrics", kObserve, show_metrics, kWarned),
        row("GET /readyz", kNothing, show_readiness, kUnchecked, {"?verbose"}),
        row("GET /", kNothing, show_readiness, kUnchecked, {"?verbose"}),
        row("GET /livez", kNothing, show_life, kUnchecked),
        row("GET /healthz", kNothing, show_life, kUnchecked),
        row("GET /startupz", kNothing, show_life, kUnchecked),
        row("GET /openapi.yaml", kObserve, show_openapi, kWarned),
    };
}

}  // namespace kvstore::rest
