#include "server/service_call.h"

#include <chrono>
#include <utility>

#include "http/outbound_network.h"

namespace kvstore::server {

async::Task<Result<http::Response>> call_service(env::Env* env, ServiceCall call) {
    constexpr Duration kTimeout = std::chrono::seconds(5);
    const http::Url url{.address = call.server, .has_tls = call.has_tls};
    std::optional<http::Proxy> proxy;
    if (call.has_tls && !call.server.is_loopback()) {
        KVSTORE_CO_TRY(proxy, http::find_https_proxy(call.server, call.find_variable));
    }
    Result<http::ClientTls> tls = http::ClientTls();
    const auto load = [&] {
        tls = http::load_client_tls(url, /*authorities=*/{});
    };
    co_await env->disk.run_blocking(load);
    KVSTORE_CO_TRY_OK(tls.status());
    http::OutboundNetwork network(*env, std::move(proxy), *tls);
    http::Client client(network.env(), call.server, {.body_bytes_max = call.response_bytes_max});
    call.request.headers.emplace_back("Host", url.authority());
    const auto deadline = async::Deadline::after(env->clock.now(), kTimeout);
    co_return co_await client.request(std::move(call.request), deadline);
}

}  // namespace kvstore::server
