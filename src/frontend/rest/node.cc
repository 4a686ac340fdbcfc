// The routes that exist only over HTTP: metrics, health probes and the contract.
#include <algorithm>
#include <string>
#include <utility>

#include "admin/dispatch.h"
#include "base/clean_text.h"
#include "base/json_escape.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/openapi.h"
#include "frontend/rest/service.h"

namespace kvstore::rest {
namespace {

http::Response text_response(unsigned status, std::string_view type, std::string body) {
    return {.status = status,
            .content_type = std::string(type),
            .body = is_utf8(body) ? std::move(body) : clean_text(body)};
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

RestService::Reply RestService::show_metrics(http::Request /*request*/,
                                             kv::CallContext /*context*/) {
    std::string text;
    if (admin_.inspector != nullptr) {
        admin_.inspector->refresh_metrics();
        text = admin_.inspector->expose_etcd_metrics();
    }
    text += registry_.expose(access_.env().clock.now());
    co_return text_response(200, metrics::Registry::kContentType, std::move(text));
}

RestService::Reply RestService::show_readiness(http::Request request, kv::CallContext /*context*/) {
    std::vector<ReadyCheck> checks = ready_();
    const bool ready = std::ranges::all_of(
        checks, [](const ReadyCheck& check) { return check.status.ok() || check.is_warning; });
    if (!request.parameter("verbose")) {
        std::erase_if(checks, [](const ReadyCheck& check) { return check.status.ok(); });
    }
    std::string body = readiness_text(checks, access_.is_guarded());
    body += ready ? "ready\n" : "not ready\n";
    co_return text_response(ready ? 200 : 503, "text/plain; charset=utf-8", std::move(body));
}

http::Response RestService::life() {
    return text_response(200, "text/plain; charset=utf-8", "ok\n");
}

// NOLINTNEXTLINE(readability-convert-member-functions-to-static): a row of the table of routes
RestService::Reply RestService::show_life(http::Request /*request*/, kv::CallContext /*context*/) {
    co_return life();
}

// NOLINTNEXTLINE(readability-convert-member-functions-to-static): a row of the table of routes
RestService::Reply RestService::show_openapi(http::Request /*request*/,
                                             kv::CallContext /*context*/) {
    co_return text_response(200, "application/yaml", std::string(openapi_text()));
}

}  // namespace kvstore::rest
