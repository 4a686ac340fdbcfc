// The services that every gRPC server has: health and reflection.
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include <google/protobuf/descriptor.pb.h>
#include <grpc/health/v1/health.pb.h>
#include <grpc/reflection/v1/reflection.pb.h>
#include <grpc/reflection/v1alpha/reflection.pb.h>
#include <kvstore/v1/admin.pb.h>
#include <kvstore/v1/cluster.pb.h>
#include <kvstore/v1/feed.pb.h>
#include <kvstore/v1/keyspace.pb.h>
#include <kvstore/v1/kv.pb.h>
#include <kvstore/v1/lease.pb.h>
#include <kvstore/v1/transaction.pb.h>
#include <kvstore/v1/watch.pb.h>

#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "kvstore/v1/query.pb.h"

namespace kvstore::grpc {
namespace {

using ::grpc::health::v1::HealthCheckRequest;
using ::grpc::health::v1::HealthCheckResponse;
// Those of v1alpha have the same bytes.
using google::protobuf::DescriptorPool;
using google::protobuf::FileDescriptor;
using ::grpc::reflection::v1::ServerReflectionRequest;
using ::grpc::reflection::v1::ServerReflectionResponse;

constexpr Duration kWatchPause = std::chrono::milliseconds(250);

std::vector<std::string> service_names() {
    std::vector<std::string> names;
    for (const auto* const type : {::grpc::reflection::v1alpha::ErrorResponse::descriptor(),
                                   ServerReflectionRequest::descriptor(),
                                   HealthCheckRequest::descriptor(),
                                   v1::GetRequest::descriptor(),
                                   v1::ExecuteRequest::descriptor(),
                                   v1::WatchRequest::descriptor(),
                                   v1::ReadFeedRequest::descriptor(),
                                   v1::QueryRequest::descriptor(),
                                   v1::Lease::descriptor(),
                                   v1::Keyspace::descriptor(),
                                   v1::Node::descriptor(),
                                   v1::InvokeRequest::descriptor()}) {
        names.push_back(type->file()->service(0)->full_name());
    }
    return names;
}

// The empty name stands for the node.
bool is_served(const std::string& service) {
    return service.empty() || std::ranges::count(service_names(), service) > 0;
}

void tell_health(http::Exchange& exchange, HealthCheckResponse::ServingStatus status) {
    HealthCheckResponse reply;
    reply.set_status(status);
    exchange.write(reply.SerializeAsString());
}

HealthCheckResponse::ServingStatus health_of(bool is_ready) {
    return is_ready ? HealthCheckResponse::SERVING : HealthCheckResponse::NOT_SERVING;
}

async::Task<bool> was_ready_lately(Shared* shared) {
    env::Clock& clock = shared->access.env().clock;
    if (!shared->was_ready_at || clock.now() - *shared->was_ready_at >= kWatchPause) {
        shared->was_ready = co_await shared->is_ready();
        shared->was_ready_at = clock.now();
    }
    co_return shared->was_ready;
}

// The file first, then all that it imports.
void put_files(const FileDescriptor* first, ServerReflectionResponse& reply) {
    std::vector<const FileDescriptor*> files{first};
    for (std::size_t next = 0; next < files.size(); ++next) {
        const FileDescriptor& file = *files[next];
        google::protobuf::FileDescriptorProto proto;
        file.CopyTo(&proto);
        file.CopyJsonNameTo(&proto);
        reply.mutable_file_descriptor_response()->add_file_descriptor_proto(
            proto.SerializeAsString());
        for (int i = 0; i < file.dependency_count(); ++i) {
            if (std::ranges::count(files, file.dependency(i)) == 0) {
                files.push_back(file.dependency(i));
            }
        }
    }
}

// Holds all files from the start. The generated pool would remember each name that it lacks.
class OwnFiles {
public:
    OwnFiles() {
        for (const std::string& name : service_names()) {
            add(*DescriptorPool::generated_pool()->FindServiceByName(name)->file());
        }
    }
    [[nodiscard]] const DescriptorPool& pool() const { return pool_; }

private:
    // NOLINTNEXTLINE(misc-no-recursion): as deep as our imports
    void add(const FileDescriptor& file) {
        for (int i = 0; i < file.dependency_count(); ++i) {
            add(*file.dependency(i));
        }
        google::protobuf::FileDescriptorProto proto;
        file.CopyTo(&proto);
        pool_.BuildFile(proto);
    }

    DescriptorPool pool_;
};

ServerReflectionResponse reflection_of(const ServerReflectionRequest& request) {
    static const OwnFiles kFiles;
    const DescriptorPool& pool = kFiles.pool();
    ServerReflectionResponse reply;
    reply.set_valid_host(request.host());
    *reply.mutable_original_request() = request;
    const FileDescriptor* file = nullptr;
    if (request.has_list_services()) {
        for (const std::string& name : service_names()) {
            reply.mutable_list_services_response()->add_service()->set_name(name);
        }
        return reply;
    }
    if (pool.FindMessageTypeByName(request.all_extension_numbers_of_type()) != nullptr) {
        reply.mutable_all_extension_numbers_response()->set_base_type_name(
            request.all_extension_numbers_of_type());
        return reply;
    }
    if (request.has_file_by_filename()) {
        file = pool.FindFileByName(request.file_by_filename());
    } else if (request.has_file_containing_symbol()) {
        file = pool.FindFileContainingSymbol(request.file_containing_symbol());
    }
    if (file != nullptr) {
        put_files(file, reply);
    } else {
        reply.mutable_error_response()->set_error_code(static_cast<int>(http::CallCode::kNotFound));
        reply.mutable_error_response()->set_error_message("this server has no such file or symbol");
    }
    return reply;
}

}  // namespace

async::Task<Status> check_health(Shared* shared, http::Exchange* exchange) {
    HealthCheckRequest request;
    KVSTORE_CO_TRY_OK(co_await read_only_request(exchange, &request));
    if (!is_served(request.service())) {
        co_return Status(Code::kNotFound, "no such service; use the empty name to check the node");
    }
    const bool is_ready = co_await shared->is_ready();
    tell_health(*exchange, health_of(is_ready));
    co_return Status();
}

Ending watch_health(Shared* shared, http::Exchange* exchange) {
    HealthCheckRequest request;
    Status going = co_await read_only_request(exchange, &request);
    const bool is_known = is_served(request.service());
    auto told = HealthCheckResponse::UNKNOWN;
    while (going.ok()) {
        const bool is_ready = co_await was_ready_lately(shared);
        const auto now = is_known ? health_of(is_ready) : HealthCheckResponse::SERVICE_UNKNOWN;
        if (std::exchange(told, now) != now) {
            tell_health(*exchange, now);
        }
        going = co_await exchange->pause(kWatchPause);
    }
    if (told == HealthCheckResponse::SERVING && going.code() == Code::kUnavailable) {
        tell_health(*exchange, HealthCheckResponse::NOT_SERVING);
    }
    co_return end_of(going);
}

async::Task<Status> reflect(Shared* /*shared*/, http::Exchange* exchange) {
    for (const std::size_t none = 0;;) {
        KVSTORE_CO_TRY_OK(co_await exchange->wait_for_room());
        ServerReflectionRequest request;
        KVSTORE_CO_TRY(const std::size_t bytes, co_await read_request(exchange, &request, &none));
        if (bytes == 0) {
            co_return Status();
        }
        KVSTORE_CO_TRY_OK(write_if_room(*exchange, reflection_of(request)));
        exchange->hold(0);
    }
}

}  // namespace kvstore::grpc
