// The front ends of one core other than the main core.
#pragma once

#include <string_view>

#include "access/access.h"
#include "admin/services.h"
#include "async/task.h"
#include "env/client_budget.h"
#include "frontend/grpc/service.h"
#include "frontend/resp/server.h"
#include "frontend/rest/service.h"
#include "http/server.h"
#include "metrics/registry.h"
#include "redis/executor.h"
#include "server/node/front_door.h"
#include "server/node/protocol_router.h"

namespace kvstore::server {

// The main core's front ends, and what the others are made like. All of it outlives them.
struct HomeFrontEnds {
    FrontDoor& door;  // answers every request
    http::Server& http;
    redis::Executor& executor;
    resp::RespServer& resp;
    const admin::Services& admin;
    metrics::Registry& registry;
    rest::PageGuard guard;
    http::ServerOptions http_options;
};

// Answers gRPC, the etcd API and HTTP requests for keys itself, and passes all others to the main core.
//
// Lifetime  Made and destroyed on its core. Both servers and the executor are stopped before destruction.
// Runs on   Its core.
class NodeCore final : private http::Service {
public:
    NodeCore(access::Access& access,
             env::ClientBudget& budget,
             const HomeFrontEnds& home,
             resp::Options resp_options);
    ~NodeCore() override;

    [[nodiscard]] http::Server& http() { return http_; }
    [[nodiscard]] redis::Executor& executor() { return executor_; }
    [[nodiscard]] resp::RespServer& resp() { return resp_; }

private:
    bool try_begin_request(const http::Request& request, http::Responder& responder) override {
        return rest_.try_begin_request(request, responder);
    }
    bool try_handle(const http::Request& request, http::Response& response) override;
    async::Task<http::Response> handle(http::Request request) override;
    http::Response refuse(unsigned status, std::string_view why) override;

    env::Env& env_;
    access::Activity& activity_;
    FrontDoor& home_;
    rest::RestService rest_;
    grpc::GrpcService grpc_;
    etcd::EtcdService etcd_;
    ProtocolRouter router_;
    http::Server http_;
    redis::Executor executor_;
    resp::RespServer resp_;
};

}  // namespace kvstore::server
