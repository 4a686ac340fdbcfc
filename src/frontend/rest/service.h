// The HTTP API: `/v1`, the older paths, health and metrics. The contract is api/openapi.yaml.
#pragma once

#include <string_view>
#include <vector>

#include "base/time.h"
#include "frontend/rest/backend.h"
#include "frontend/rest/page_guard.h"
#include "http/server.h"
#include "kv/types/request_meter.h"

namespace kvstore::rest {

struct Route;

// Finds the route of a request, logs the caller in, runs the handler and counts the result.
//
// Lifetime  Owned by the node, above kv and below the HTTP server.
// Runs on   One core. On other cores than home, it may only be given requests for data.
class RestService final : public http::Service {
public:
    RestService(access::Access& access,
                metrics::Registry& registry,
                const admin::Services& admin,
                Callback<std::vector<ReadyCheck>()> ready,
                PageGuard guard = PageGuard());

    // Whether the request is about keys or leases. All others need the home core.
    [[nodiscard]] static bool asks_for_data(const http::Request& request);

    bool try_begin_request(const http::Request& request, http::Responder& responder) override;
    bool try_handle(const http::Request& request, http::Response& response) override;
    async::Task<http::Response> handle(http::Request request) override;
    http::Response refuse(unsigned status, std::string_view why) override;

private:
    class GetRequest;

    // These two pass `*request` on to its handler.
    async::Task<http::Response> dispatch(http::Request* request,
                                         trace::Span* span,
                                         kv::RequestKind* kind);
    Reply answer_in_session(const Route* route,
                            http::Request* request,
                            security::CallerHandle caller,
                            trace::Context parent);
    // No coroutine, so it adds no frame to a request.
    Reply start_handler(const Route* route, http::Request&& request, kv::CallContext context);
    // Sets the context's caller where that needs no waiting. Returns: false: use admit().
    bool try_log_in(const http::Request& request, kv::CallContext& context);
    // Sets it, and checks what the route needs. Errors: those of a login and of admin::admit().
    async::Task<Status> admit(const Route* route,
                              const http::Request* request,
                              kv::CallContext* context);
    void note_status(unsigned status, trace::Span& span);
    void record_since(MonotonicTime begin, kv::RequestKind kind);

    const Backend backend_;
    PageGuard guard_;
    kv::RequestMeter meter_;
    metrics::Counter& writes_;
};

}  // namespace kvstore::rest
