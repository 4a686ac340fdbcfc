#include "frontend/etcd/service.h"

#include <algorithm>
#include <array>
#include <utility>

#include "frontend/etcd/internal/gateway.h"
#include "frontend/etcd/internal/methods.h"
#include "frontend/etcd/internal/probes.h"

namespace kvstore::etcd {
namespace {

constexpr std::string_view kVersionPath = "/version";

// The handler of a call with one request and one response.
template <typename Request, typename Response>
async::Task<Status> answer_once(Call* call,
                                async::Task<Status> (*handler)(Call*, Request*, Response*)) {
    std::remove_const_t<Request> request;
    Response response;
    KVSTORE_CO_TRY_OK(co_await call->read_only(&request));
    KVSTORE_CO_TRY_OK(co_await handler(call, &request, &response));
    co_return co_await call->send(&response);
}

template <auto Handler>
async::Task<Status> unary(Call* call) {
    return answer_once(call, Handler);
}

constexpr Method refused(std::string_view path, std::string_view route, std::string_view instead) {
    return {.path = path,
            .route = route,
            .need = Need::kNothing,
            .answer = nullptr,
            .instead = instead};
}

constexpr std::string_view kUseNode = "change members with `kvstore node`";

constexpr auto kMethods = [] {
    using enum Need;
    using enum Shape;
    // clang-format off
    return std::to_array<Method>({
        {"/etcdserverpb.KV/Range", "kv/range", kKeyspace, unary<range>},
        {"/etcdserverpb.KV/Put", "kv/put", kWrite, unary<put>},
        {"/etcdserverpb.KV/Txn", "kv/txn", kKeyspace, unary<transact>},
        {"/etcdserverpb.KV/DeleteRange", "kv/deleterange", kWrite, unary<delete_range>},
        {"/etcdserverpb.KV/RangeStream", "", kKeyspace, stream_range, kEndless},
        {"/etcdserverpb.KV/Compact", "kv/compaction", kWrite, unary<compact>},
        {"/etcdserverpb.Watch/Watch", "watch", kNothing, watch, kEndless},
        {"/etcdserverpb.Lease/LeaseGrant", "lease/grant", kWrite, unary<grant_lease>},
        {"/etcdserverpb.Lease/LeaseKeepAlive", "lease/keepalive", kWrite, keep_leases, kEachRequest},
        {"/etcdserverpb.Lease/LeaseRevoke", "lease/revoke", kWrite, unary<revoke_lease>},
        {"/etcdserverpb.Lease/LeaseTimeToLive", "lease/timetolive", kKeyspace, unary<describe_lease>},
        {"/etcdserverpb.Lease/LeaseLeases", "lease/leases", kKeyspace, unary<list_leases>},
        {"/v3lockpb.Lock/Lock", "lock/lock", kWrite, unary<lock>, kBlocking},
        {"/v3lockpb.Lock/Unlock", "lock/unlock", kWrite, unary<unlock>},
        {"/v3electionpb.Election/Campaign", "election/campaign", kWrite, unary<campaign>, kBlocking},
        {"/v3electionpb.Election/Proclaim", "election/proclaim", kWrite, unary<proclaim>},
        {"/v3electionpb.Election/Leader", "election/leader", kKeyspace, unary<find_leader>},
        {"/v3electionpb.Election/Observe", "election/observe", kKeyspace, observe, kEndless},
        {"/v3electionpb.Election/Resign", "election/resign", kWrite, unary<resign>},
        {"/etcdserverpb.Cluster/MemberList", "cluster/member/list", kKeyspace, unary<list_members>},
        {"/etcdserverpb.Maintenance/Status", "maintenance/status", kKeyspace, unary<report_status>},
        {"/etcdserverpb.Maintenance/Alarm", "maintenance/alarm", kKeyspace, unary<alarm>},
        {"/etcdserverpb.Maintenance/Defragment", "maintenance/defragment", kKeyspace, unary<defragment>},
        {"/etcdserverpb.Maintenance/HashKV", "maintenance/hashkv", kKeyspace, unary<hash_keys>},
        {"/etcdserverpb.Maintenance/Snapshot", "maintenance/snapshot", kKeyspace, stream_snapshot, kEndless},
        {"/etcdserverpb.Maintenance/MoveLeader", "maintenance/transfer-leadership", kKeyspace, unary<move_leader>},
        {"/etcdserverpb.Auth/AuthStatus", "auth/status", kNothing, unary<report_auth>},
        {"/etcdserverpb.Auth/AuthEnable", "auth/enable", kLogin, unary<enable_auth>},
        {"/etcdserverpb.Auth/AuthDisable", "auth/disable", kLogin, unary<disable_auth>},
        {"/etcdserverpb.Auth/Authenticate", "auth/authenticate", kNothing, unary<authenticate>},
        {"/etcdserverpb.Auth/UserAdd", "auth/user/add", kLogin, unary<add_user>},
        {"/etcdserverpb.Auth/UserGet", "auth/user/get", kLogin, unary<describe_user>},
        {"/etcdserverpb.Auth/UserList", "auth/user/list", kLogin, unary<list_users>},
        {"/etcdserverpb.Auth/UserDelete", "auth/user/delete", kLogin, unary<delete_user>},
        {"/etcdserverpb.Auth/UserChangePassword", "auth/user/changepw", kLogin, unary<change_password>},
        {"/etcdserverpb.Auth/UserGrantRole", "auth/user/grant", kLogin, unary<grant_role>},
        {"/etcdserverpb.Auth/UserRevokeRole", "auth/user/revoke", kLogin, unary<revoke_role>},
        {"/etcdserverpb.Auth/RoleAdd", "auth/role/add", kLogin, unary<add_role>},
        {"/etcdserverpb.Auth/RoleGet", "auth/role/get", kKeyspace, unary<describe_role>},
        {"/etcdserverpb.Auth/RoleList", "auth/role/list", kLogin, unary<list_roles>},
        {"/etcdserverpb.Auth/RoleDelete", "auth/role/delete", kLogin, unary<delete_role>},
        {"/etcdserverpb.Auth/RoleGrantPermission", "auth/role/grant", kKeyspace, unary<grant_permission>},
        {"/etcdserverpb.Auth/RoleRevokePermission", "auth/role/revoke", kKeyspace, unary<revoke_permission>},
        {"/kvstore.etcd.v1.Import/Begin", "", kWrite, unary<begin_import>},
        {"/kvstore.etcd.v1.Import/Load", "", kWrite, unary<load_import>},
        {"/kvstore.etcd.v1.Import/Finish", "", kWrite, unary<finish_import>},
        {"/kvstore.etcd.v1.Import/Cancel", "", kWrite, unary<cancel_import>},
        refused("/etcdserverpb.Cluster/MemberAdd", "cluster/member/add", kUseNode),
        refused("/etcdserverpb.Cluster/MemberRemove", "cluster/member/remove", kUseNode),
        refused("/etcdserverpb.Cluster/MemberUpdate", "cluster/member/update", kUseNode),
        refused("/etcdserverpb.Cluster/MemberPromote", "cluster/member/promote", kUseNode),
        refused("/etcdserverpb.Maintenance/Hash", "maintenance/hash", "use HashKV or `kvstore doctor`"),
        refused("/etcdserverpb.Maintenance/Downgrade", "maintenance/downgrade", "see `kvstore cluster upgrade`"),
    });
    // clang-format on
}();

// The part behind the version. Nullopt: it is no path of the gateway.
std::optional<std::string_view> route_of(std::string_view path) {
    for (const std::string_view prefix : {"/v3/", "/v3beta/"}) {
        if (path.starts_with(prefix)) {
            return path.substr(prefix.size());
        }
    }
    return std::nullopt;
}

const Method* find_by_route(std::string_view route) {
    if (route.starts_with("kv/lease/")) {
        route.remove_prefix(std::string_view("kv/").size());
    }
    const auto* const found = std::ranges::find(kMethods, route, &Method::route);
    return found != kMethods.end() && !route.empty() ? found : nullptr;
}

async::Task<Status> run_method(Call* call, const Method* method) {
    if (method->answer == nullptr) {
        co_return Status(Code::kUnimplemented,
                         "kvstore does not have etcd's " +
                             std::string(method->path.substr(method->path.rfind('/') + 1)) + "; " +
                             std::string(method->instead));
    }
    if (method->need != Need::kNothing && !call->try_begin(method->need)) {
        KVSTORE_CO_TRY_OK(co_await call->begin(method->need));
    }
    co_return co_await method->answer(call);
}

// The value of the label grpc_type.
std::string_view type_of(const Method& method) {
    if (method.shape == Shape::kUnary || method.shape == Shape::kBlocking) {
        return "unary";
    }
    return method.shape == Shape::kEachRequest || method.answer == watch ? "bidi_stream"
                                                                         : "server_stream";
}

// Calls on keys and leases are reads or writes.
kv::RequestKind kind_of(const Method& method, const Call& call) {
    const bool is_on_data = method.path.starts_with("/etcdserverpb.KV/") ||
                            method.path.starts_with("/etcdserverpb.Lease/");
    if (!is_on_data || method.shape == Shape::kEachRequest) {
        return kv::RequestKind::kOther;
    }
    return method.need == Need::kWrite || call.has_write() ? kv::RequestKind::kWrite
                                                           : kv::RequestKind::kRead;
}

}  // namespace

async::Task<http::CallEnd> serve(Shared* shared, const Method* method, http::Exchange* exchange) {
    const MonotonicTime begin = shared->access.env().clock.now();
    trace::Span span = shared->meter.begin_span_of(exchange->head(), method->path.substr(1));
    exchange->trace = span.context();
    shared->meter.count();
    MethodMetrics& metrics = shared->calls.of(method->path, type_of(*method));
    metrics.count_start();
    Call call(*shared, *exchange);
    if (method->shape != Shape::kUnary) {
        call.note_is_stream();
    }
    const Status done = co_await run_method(&call, method);
    const kv::RequestKind kind = kind_of(*method, call);
    shared->meter.count_kind(kind);
    if (method->shape == Shape::kUnary) {
        shared->meter.record_since(begin, kind);
    }
    if (kind == kv::RequestKind::kWrite && kv::is_outage(done) && call.has_outage()) {
        shared->calls.failed_writes.add();
    }
    // A client ends a call that waits by going away, or by its deadline.
    if (method->shape == Shape::kUnary || !kv::is_outage(done)) {
        shared->meter.count_fault(kv::fault_of(done.code()));
        kv::note_error(span, done.code());
    }
    http::CallEnd end = call.end_of(done);
    const bool is_cancelled = method->shape != Shape::kUnary && done.code() == Code::kUnavailable &&
                              !(call.has_outage() && call.requires_leader());
    metrics.count_end(is_cancelled ? http::CallCode::kCancelled : end.code,
                      shared->calls.time_since(shared->access.env().clock, begin));
    co_return end;
}

EtcdService::EtcdService(access::Access& access,
                         const admin::Services& admin,
                         metrics::Registry& registry,
                         Readiness readiness)
    : shared_(std::make_unique<Shared>(access, admin, registry)),
      readiness_(std::move(readiness)) {}

EtcdService::~EtcdService() = default;

bool EtcdService::takes_call(const http::Request& head) {
    const std::string_view path = head.path;
    return path.starts_with("/etcdserverpb.") || path.starts_with("/v3") ||
           path.starts_with("/kvstore.etcd.");
}

bool EtcdService::takes_request(const http::Request& request) {
    return route_of(request.path) || request.path == kVersionPath || is_probe(request);
}

bool EtcdService::takes_probe(const http::Request& request) {
    return is_probe(request);
}

async::Task<http::CallEnd> EtcdService::call(http::Exchange* exchange) {
    static constexpr Method kUnknown =
        refused("/unknown/method", "", "it serves the API of etcd 3.7");
    const auto* const found = std::ranges::find(kMethods, exchange->head().path, &Method::path);
    return serve(shared_.get(), found != kMethods.end() ? found : &kUnknown, exchange);
}

async::Task<http::Response> EtcdService::handle(http::Request request) {
    if (request.path == kVersionPath) {
        co_return version_response();
    }
    if (is_probe(request)) {
        co_return co_await answer_probe(shared_.get(), &readiness_, &request);
    }
    const Method* const method = find_by_route(route_of(request.path).value_or(""));
    co_return co_await serve_json(shared_.get(), method, std::move(request));
}

}  // namespace kvstore::etcd
