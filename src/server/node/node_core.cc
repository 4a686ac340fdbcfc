#include "server/node/node_core.h"

#include <utility>

#include "env/on_core.h"
#include "http/remote_feed.h"

namespace kvstore::server {
namespace {

// A response that is streamed goes on using objects of the main core.
async::Task<http::Response> respond_on_main_core(env::Env* env,
                                                 async::Task<http::Response> responding) {
    http::Response response = co_await env::on_core(env, env::kHomeCore, std::move(responding));
    if (response.feed != nullptr) {
        response.feed = http::make_remote_feed(*env, env::kHomeCore, std::move(response.feed));
    }
    co_return response;
}

}  // namespace

NodeCore::NodeCore(access::Access& access,
                   env::ClientBudget& budget,
                   const HomeFrontEnds& home,
                   resp::Options resp_options)
    : env_(access.env()),
      activity_(access.activity()),
      home_(home.door),
      rest_(access, home.registry, home.admin, /*ready=*/{}, home.guard),
      grpc_(access,
            home.admin,
            home.registry,
            [this] { return env::on_core(&env_, env::kHomeCore, home_.is_ready()); }),
      etcd_(access,
            home.admin,
            home.registry,
            [this] { return env::on_core(&env_, env::kHomeCore, home_.readiness()); }),
      router_(*this, grpc_, etcd_, home.guard),
      http_(env_, router_, budget, home.http_options, &home.http),
      executor_({.access = access,
                 .all_nodes = *resp_options.all_nodes,
                 .commands = home.executor.commands(),
                 .settings = home.executor.settings()},
                &home.executor),
      resp_(executor_, budget, std::move(resp_options), home.registry, &home.resp) {}

NodeCore::~NodeCore() {
    activity_.remove_meters();
}

// Only the main core answers probes.
bool NodeCore::try_handle(const http::Request& /*request*/, http::Response& /*response*/) {
    return false;
}

async::Task<http::Response> NodeCore::handle(http::Request request) {
    if (rest::RestService::asks_for_data(request)) {
        return rest_.handle(std::move(request));
    }
    request.account = nullptr;  // it belongs to this core, where the body is counted already
    request.requester = nullptr;
    return respond_on_main_core(&env_, home_.respond(std::move(request)));
}

http::Response NodeCore::refuse(unsigned status, std::string_view why) {
    return rest_.refuse(status, why);
}

}  // namespace kvstore::server
