#include "frontend/grpc/service.h"

#include <algorithm>
#include <array>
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

constexpr kv::RequestKind kReads = kv::RequestKind::kRead;
constexpr kv::RequestKind kWrites = kv::RequestKind::kWrite;

constexpr auto kMethods = std::to_array<Method>({
    {kGetPath, Need::kKeys, with_end<get>, Method::Timed::kYes, kReads},
    {kPutPath, Need::kKeys, put, Method::Timed::kYes, kWrites},
    {"/kvstore.v1.KvService/Delete", Need::kKeys, erase, Method::Timed::kYes, kWrites},
    {"/kvstore.v1.KvService/DeleteRange",
     Need::kKeys,
     with_end<erase_range>,
     Method::Timed::kYes,
     kWrites},
    {"/kvstore.v1.KvService/Scan", Need::kKeys, with_end<scan>, Method::Timed::kNo, kReads},
    {"/kvstore.v1.KvService/Batch", Need::kKeys, batch, Method::Timed::kNo},
    {"/kvstore.v1.TransactionService/Execute", Need::kKeys, execute, Method::Timed::kYes, kWrites},
    {"/kvstore.v1.TransactionService/ExecuteAtomic",
     Need::kKeys,
     execute_atomic,
     Method::Timed::kYes,
     kWrites},
    {"/kvstore.v1.TransactionService/Interact", Need::kKeys, interact, Method::Timed::kNo},
    {"/kvstore.v1.TransactionService/Snapshot",
     Need::kKeys,
     with_end<snapshot>,
     Method::Timed::kYes,
     kReads},
    {"/kvstore.v1.WatchService/Watch", Need::kKeys, watch, Method::Timed::kNo},
    {"/kvstore.v1.QueryService/Query",
     Need::kKeys,
     with_end<run_query>,
     Method::Timed::kYes,
     kReads},
    {"/kvstore.v1.FeedService/Read", Need::kLogin, with_end<read_feed>, Method::Timed::kNo},
    {"/kvstore.v1.FeedService/Acknowledge",
     Need::kLogin,
     with_end<acknowledge_feed>,
     Method::Timed::kNo},
    {"/kvstore.v1.LeaseService/GrantLease",
     Need::kKeys,
     with_end<grant_lease>,
     Method::Timed::kYes,
     kWrites},
    {"/kvstore.v1.LeaseService/KeepLease", Need::kKeys, with_end<keep_lease>, Method::Timed::kNo},
    {"/kvstore.v1.LeaseService/RevokeLease",
     Need::kKeys,
     with_end<revoke_lease>,
     Method::Timed::kYes,
     kWrites},
    {"/kvstore.v1.LeaseService/GetLease",
     Need::kKeys,
     with_end<get_lease>,
     Method::Timed::kYes,
     kReads},
    {"/kvstore.v1.LeaseService/ListLeases",
     Need::kKeys,
     with_end<list_leases>,
     Method::Timed::kNo,
     kReads},
    {"/grpc.health.v1.Health/Check", Need::kNothing, with_end<check_health>},
    {"/grpc.health.v1.Health/Watch", Need::kNothing, watch_health, Method::Timed::kNo},
    {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
     Need::kLogin,
     with_end<reflect>,
     Method::Timed::kNo},
    {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
     Need::kLogin,
     with_end<reflect>,
     Method::Timed::kNo},
});

}  // namespace

const Method* find_method(std::string_view path) {
    static const std::vector<Method> kAll = [] {
        std::vector<Method> all(kMethods.begin(), kMethods.end());
        for (const auto& more : {keyspace_methods(), cluster_methods(), admin_methods()}) {
            all.insert(all.end(), more.begin(), more.end());
        }
        return all;
    }();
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
    return head.path == kPutPath && try_put(*shared_, head, message, deadline, answer);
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
