#include "frontend/grpc/service.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "kv/metrics.h"

namespace kvstore::grpc {
namespace {

struct Method {
    enum class Timed : std::uint8_t {
        kYes,
        kNo
    };  // not where the client decides how long it takes

    std::string_view path;
    Ending (*answer)(Shared* shared, http::Exchange* exchange);
    Timed timed = Timed::kYes;
};

constexpr std::string_view kGetPath = "/kvstore.v1.KvService/Get";
constexpr std::string_view kPutPath = "/kvstore.v1.KvService/Put";

constexpr std::array<Method, 32> kMethods{{
    {kGetPath, get},
    {kPutPath, put},
    {"/kvstore.v1.KvService/Delete", erase},
    {"/kvstore.v1.KvService/DeleteRange", erase_range},
    {"/kvstore.v1.KvService/Scan", scan, Method::Timed::kNo},
    {"/kvstore.v1.KvService/Batch", batch, Method::Timed::kNo},
    {"/kvstore.v1.TransactionService/Execute", execute},
    {"/kvstore.v1.TransactionService/Interact", interact, Method::Timed::kNo},
    {"/kvstore.v1.TransactionService/Snapshot", snapshot},
    {"/kvstore.v1.WatchService/Watch", watch, Method::Timed::kNo},
    {"/kvstore.v1.LeaseService/GrantLease", grant_lease},
    {"/kvstore.v1.LeaseService/KeepLease", keep_lease, Method::Timed::kNo},
    {"/kvstore.v1.LeaseService/RevokeLease", revoke_lease},
    {"/kvstore.v1.LeaseService/GetLease", get_lease},
    {"/kvstore.v1.LeaseService/ListLeases", list_leases, Method::Timed::kNo},
    {"/kvstore.v1.KeyspaceService/CreateKeyspace", create_keyspace},
    {"/kvstore.v1.KeyspaceService/GetKeyspace", get_keyspace},
    {"/kvstore.v1.KeyspaceService/ListKeyspaces", list_keyspaces},
    {"/kvstore.v1.KeyspaceService/ChangeKeyspace", change_keyspace},
    {"/kvstore.v1.KeyspaceService/DropKeyspace", drop_keyspace},
    {"/kvstore.v1.ClusterService/ListNodes", list_nodes, Method::Timed::kNo},
    {"/kvstore.v1.ClusterService/AddNode", add_node, Method::Timed::kNo},
    {"/kvstore.v1.ClusterService/ChangeNode", change_node, Method::Timed::kNo},
    {"/kvstore.v1.ClusterService/ListShards", list_shards, Method::Timed::kNo},
    {"/kvstore.v1.ClusterService/MoveShard", move_shard, Method::Timed::kNo},
    {"/kvstore.v1.ClusterService/MoveLeader", move_leader, Method::Timed::kNo},
    {"/kvstore.v1.ClusterService/GetUpgrade", get_upgrade, Method::Timed::kNo},
    {"/kvstore.v1.ClusterService/EndUpgrade", end_upgrade, Method::Timed::kNo},
    {"/grpc.health.v1.Health/Check", check_health},
    {"/grpc.health.v1.Health/Watch", watch_health, Method::Timed::kNo},
    {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", reflect, Method::Timed::kNo},
    {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", reflect, Method::Timed::kNo},
}};

}  // namespace

GrpcService::GrpcService(kv::Kv& kv,
                         kv::Administration& administration,
                         metrics::Registry& registry,
                         IsReady is_ready)
    : shared_(std::make_unique<Shared>(Shared{
          .kv = kv,
          .administration = administration,
          .requests = registry.add_counter(
              "kvstore_requests_total", "Requests answered, by protocol.", {{"protocol", "grpc"}}),
          .writes = kv::add_writes_counter(registry),
          .duration = registry.add_histogram("kvstore_request_duration_seconds",
                                             "Time from a whole request to its answer.",
                                             {{"protocol", "grpc"}},
                                             metrics::Unit::kNanoseconds,
                                             metrics::HistogramForm::kSummary),
          .is_ready = std::move(is_ready)})) {}

GrpcService::~GrpcService() = default;

bool GrpcService::try_call(const http::Request& head, ByteView message, Bytes& reply) {
    if (head.path != kGetPath) {
        return false;
    }
    const MonotonicTime begin = shared_->kv.env().clock.now();
    if (!try_get(*shared_, head, message, reply)) {
        return false;
    }
    shared_->requests.add();
    shared_->record_since(begin);
    return true;
}

bool GrpcService::try_begin(const http::Request& head,
                            ByteView message,
                            async::Deadline deadline,
                            http::UnaryAnswer& answer) {
    return head.path == kPutPath && try_put(*shared_, message, deadline, answer);
}

http::CallEnd GrpcService::refuse(const Status& why) {
    return end_of(why);
}

async::Task<http::CallEnd> GrpcService::call(http::Exchange* exchange) {
    const std::string& path = exchange->head().path;
    const auto* const method = std::ranges::find(kMethods, path, &Method::path);
    shared_->requests.add();
    if (method == kMethods.end()) {
        co_return end_of(
            {Code::kUnimplemented,
             "this server has no method " + path + "; reflection lists what there is"});
    }
    const MonotonicTime begin = shared_->kv.env().clock.now();
    http::CallEnd end = co_await method->answer(shared_.get(), exchange);
    if (method->timed == Method::Timed::kYes) {
        shared_->record_since(begin);
    }
    co_return end;
}

}  // namespace kvstore::grpc
