#include "frontend/grpc/service.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "frontend/grpc/internal/translate.h"
#include "kv/types/request_meter.h"

namespace kvstore::grpc {
namespace {

constexpr std::string_view kGetPath = "/kvstore.v1.KvService/Get";
constexpr std::string_view kPutPath = "/kvstore.v1.KvService/Put";
constexpr std::string_view kDeletePath = "/kvstore.v1.KvService/Delete";

std::vector<Method> list_methods() {
    using enum Need;
    using enum Method::Timed;
    using enum kv::RequestKind;
    std::vector<Method> all{
        {kGetPath, kKeys, with_end<get>, kYes, kRead},
        {kPutPath, kKeys, put, kYes, kWrite},
        {kDeletePath, kKeys, erase, kYes, kWrite},
        {"/kvstore.v1.KvService/DeleteRange", kKeys, with_end<erase_range>, kYes, kWrite},
        {"/kvstore.v1.KvService/Scan", kKeys, with_end<scan>, kNo, kRead},
        {"/kvstore.v1.KvService/Batch", kKeys, batch, kNo},
        {"/kvstore.v1.TransactionService/Execute", kKeys, execute, kYes, kWrite},
        {"/kvstore.v1.TransactionService/ExecuteAtomic", kKeys, execute_atomic, kYes, kWrite},
        {"/kvstore.v1.TransactionService/Interact", kKeys, interact, kNo},
        {"/kvstore.v1.TransactionService/Snapshot", kKeys, with_end<snapshot>, kYes, kRead},
        {"/kvstore.v1.WatchService/Watch", kKeys, watch, kNo},
        {"/kvstore.v1.QueryService/Query", kKeys, with_end<run_query>, kYes, kRead},
        {"/kvstore.v1.FeedService/Read", kLogin, with_end<read_feed>, kNo},
        {"/kvstore.v1.FeedService/Acknowledge", kLogin, with_end<acknowledge_feed>, kNo},
        {"/kvstore.v1.LeaseService/GrantLease", kKeys, with_end<grant_lease>, kYes, kWrite},
        {"/kvstore.v1.LeaseService/KeepLease", kKeys, with_end<keep_lease>, kNo},
        {"/kvstore.v1.LeaseService/RevokeLease", kKeys, with_end<revoke_lease>, kYes, kWrite},
        {"/kvstore.v1.LeaseService/GetLease", kKeys, with_end<get_lease>, kYes, kRead},
        {"/kvstore.v1.LeaseService/ListLeases", kKeys, with_end<list_leases>, kNo, kRead},
        {"/grpc.health.v1.Health/Check", kNothing, with_end<check_health>},
        {"/grpc.health.v1.Health/Watch", kNothing, watch_health, kNo},
        {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
         kLogin,
         with_end<reflect>,
         kNo},
        {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
         kLogin,
         with_end<reflect>,
         kNo},
    };
    for (const auto& more : {keyspace_methods(), cluster_methods(), admin_methods()}) {
        all.insert(all.end(), more.begin(), more.end());
    }
    return all;
}

}  // namespace

const Method* find_method(std::string_view path) {
    static const std::vector<Method> kAll = list_methods();
    const auto found = std::ranges::find(kAll, path, &Method::path);
    return found != kAll.end() ? &*found : nullptr;
}

GrpcService::GrpcService(access::Access& access,
                         const admin::Services& admin,
                         metrics::Registry& registry,
                         IsReady is_ready)
    : shared_(std::make_unique<Shared>(
          Shared{.access = access,
                 .admin = admin,
                 .meter = kv::RequestMeter(access.env(), registry, access.options().tracer, "grpc"),
                 .writes = kv::add_writes_counter(registry),
                 .is_ready = std::move(is_ready)})) {
    access.activity().add_meter(shared_->meter);
}

GrpcService::~GrpcService() = default;

bool GrpcService::try_begin(const http::Request& head,
                            ByteView message,
                            async::Deadline deadline,
                            http::UnaryAnswer& answer) {
    if (head.path == kGetPath) {
        return try_begin_get(*shared_, head, message, deadline, answer);
    }
    if (head.path == kPutPath) {
        return try_begin_put(*shared_, head, message, deadline, answer);
    }
    return head.path == kDeletePath && try_begin_erase(*shared_, head, message, deadline, answer);
}

http::CallEnd GrpcService::refuse(const Status& why) {
    shared_->meter.count();
    shared_->meter.count_fault(kv::fault_of(why.code()));
    return end_of(why);
}

async::Task<http::CallEnd> GrpcService::call(http::Exchange* exchange) {
    const std::string& path = exchange->head().path;
    const Method* const method = find_method(path);
    shared_->meter.count();
    if (method == nullptr) {
        shared_->meter.count_fault(kv::Fault::kClient);
        co_return end_of(
            {Code::kUnimplemented,
             "this server has no method " + path + "; use server reflection to list the methods"});
    }
    shared_->meter.count_kind(method->kind);
    const MonotonicTime begin = shared_->access.env().clock.now();
    trace::Span span =
        method->need != Need::kNothing ? shared_->begin_span(exchange->head()) : trace::Span();
    exchange->trace = span.context();
    if (method->need == Need::kLogin) {
        kv::CallContext context;
        const Status admitted = co_await log_in(&shared_->access, &exchange->head(), &context);
        if (!admitted.ok()) {
            shared_->note_error(admitted.code(), span);
            co_return end_of(admitted);
        }
    }
    http::CallEnd end = co_await method->answer(shared_.get(), exchange);
    if (method->timed == Method::Timed::kYes) {
        shared_->meter.record_since(begin, method->kind);
    }
    const Code code = status_of(end).code();
    // A client ends a stream by going away, or by its deadline.
    if (method->timed == Method::Timed::kYes ||
        (code != Code::kUnavailable && code != Code::kDeadlineExceeded)) {
        shared_->note_error(code, span);
    }
    co_return end;
}

}  // namespace kvstore::grpc
