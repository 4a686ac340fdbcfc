// The HTTP API: `/v1`, the older paths, health and metrics. The contract is api/openapi.yaml.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "access/access.h"
#include "admin/services.h"
#include "base/callback.h"
#include "base/status.h"
#include "base/time.h"
#include "frontend/rest/page_guard.h"
#include "http/message.h"
#include "http/server.h"
#include "kv/types/request_meter.h"
#include "metrics/registry.h"

namespace kvstore::rest {

struct Etag;

// One named check of readiness; ok, or why not.
struct ReadyCheck {
    std::string_view name;
    Status status;
    // What is not ok is told, and the node is ready all the same.
    bool is_warning = false;
};

// The body of /readyz?verbose without its last line. With `hides_keys` no line names a key.
[[nodiscard]] std::string readiness_text(const std::vector<ReadyCheck>& checks, bool hides_keys);

// Lifetime  Owned by the node, above kv and below the HTTP server.
// Runs on   One core. On other cores than home, it may only be given requests for data.
class RestService final : public http::Service {
public:
    // An error is answered as a problem.
    using Reply = async::Task<Result<http::Response>>;
    // Routes for data get the request's level and session; others only its caller.
    using Handler = Reply (RestService::*)(http::Request, kv::CallContext);
    struct Route;
    static const std::vector<Route>& routes();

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
    async::Task<http::Response> dispatch(http::Request request,
                                         trace::Span* span,
                                         kv::RequestKind* kind);
    [[nodiscard]] static bool is_write(const Route& route);
    [[nodiscard]] static kv::RequestKind kind_of(const Route& route);
    Reply answer_in_session(const Route* route,
                            http::Request request,
                            security::CallerHandle caller,
                            trace::Context parent);
    // No coroutine, so it adds no frame to a request.
    Reply start_handler(const Route* route, http::Request&& request, kv::CallContext context);
    Reply run_operation(const Route* route, http::Request request, kv::CallContext context);
    // Sets the context's caller where that needs no waiting. Returns: false: use admit().
    bool try_log_in(const http::Request& request, kv::CallContext& context);
    // Sets it, and checks what the route needs. Errors: those of a login and of admin::admit().
    async::Task<Status> admit(const Route* route,
                              const http::Request* request,
                              kv::CallContext* context);
    void note_status(unsigned status, trace::Span& span);
    void record_since(MonotonicTime begin, kv::RequestKind kind);

    // ---- keys ----
    class GetRequest;
    Reply get_key(http::Request request, kv::CallContext context);
    Reply put_key(http::Request request, kv::CallContext context);
    Reply delete_key(http::Request request, kv::CallContext context);
    Reply delete_prefix(http::Request request, kv::CallContext context);
    Reply increment_key(http::Request request, kv::CallContext context);
    Reply list_keys(http::Request request, kv::CallContext context);
    Reply undo(http::Request request, kv::CallContext context);

    // ---- browsing ----
    Reply describe_key(http::Request request, kv::CallContext context);
    Reply browse(http::Request request, kv::CallContext context);
    Reply summarize(http::Request request, kv::CallContext context);

    // ---- queries ----
    Reply run_query(http::Request request, kv::CallContext context);

    // ---- Redis commands ----
    Reply run_command(http::Request request, kv::CallContext context);

    // ---- the elements of collections ----
    Reply get_elements(http::Request request, kv::CallContext context);
    Reply put_elements(http::Request request, kv::CallContext context);
    Reply add_elements(http::Request request, kv::CallContext context);

    // ---- batches ----
    Reply batch_put(http::Request request, kv::CallContext context);
    Reply batch_get(http::Request request, kv::CallContext context);
    Reply batch_delete(http::Request request, kv::CallContext context);

    // ---- transactions, snapshots and watches ----
    Reply transact(http::Request request, kv::CallContext context);
    Reply take_snapshot(http::Request request, kv::CallContext context);
    Reply watch_keys(http::Request request, kv::CallContext context);

    // ---- feeds and links ----
    Reply read_feed(http::Request request, kv::CallContext context);
    Reply merge(http::Request request, kv::CallContext context);

    // ---- leases ----
    Reply grant_lease(http::Request request, kv::CallContext context);
    Reply list_leases(http::Request request, kv::CallContext context);
    Reply get_lease(http::Request request, kv::CallContext context);
    Reply keep_lease(http::Request request, kv::CallContext context);
    Reply revoke_lease(http::Request request, kv::CallContext context);

    // ---- the node ----
    Reply show_metrics(http::Request request, kv::CallContext context);
    Reply show_readiness(http::Request request, kv::CallContext context);
    Reply show_life(http::Request request, kv::CallContext context);
    // The response of the liveness probe.
    static http::Response life();
    Reply show_openapi(http::Request request, kv::CallContext context);

    // ---- the caller ----
    Reply show_caller(http::Request request, kv::CallContext context);
    Reply log_in(http::Request request, kv::CallContext context);

    // ---- the older paths ----
    Reply legacy_set(http::Request request, kv::CallContext context);
    Reply legacy_get(http::Request request, kv::CallContext context);
    Reply legacy_delete(http::Request request, kv::CallContext context);

    // The keyspace that `?keyspace=` names, `default` without it. Errors: kNotFound.
    [[nodiscard]] Result<kv::KeyspaceHandle> keyspace_of(const http::Request& request) const;
    // The tag of a record that `shard` of the keyspace holds.
    [[nodiscard]] Etag etag_of(const kv::Keyspace& keyspace, ShardId shard, Revision mod_revision);
    // Level, session and deadline. Errors: kInvalidArgument.
    [[nodiscard]] Result<kv::CallContext> context_of(const http::Request& request,
                                                     security::CallerHandle caller) const;

    access::Access& access_;
    metrics::Registry& registry_;
    const admin::Services& admin_;
    Callback<std::vector<ReadyCheck>()> ready_;
    PageGuard guard_;
    kv::RequestMeter meter_;
    metrics::Counter& writes_;
};

}  // namespace kvstore::rest
