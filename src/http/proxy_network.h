// Connections through an HTTP proxy, by CONNECT (RFC 9110, 9.3.6).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "env/env.h"

namespace kvstore::http {

struct Proxy {
    env::Address address{};
    std::string authorization{};  // the header Proxy-Authorization; empty: none
};

// Reads "HOST[:PORT][/]".
[[nodiscard]] std::optional<env::Address> parse_authority(std::string_view text,
                                                          std::uint16_t usual_port);
// Reads "[http://][USER:PASSWORD@]HOST[:PORT]". Errors: kInvalidArgument, without the text.
Result<Proxy> parse_proxy(std::string_view url);
// `no_proxy` lists "*", hosts and domains, each perhaps with a port, and IPv4 ranges (10.0.0.0/8).
[[nodiscard]] bool is_reached_directly(const env::Address& address, std::string_view no_proxy);

// As std::getenv(). Null: there are no variables.
using FindVariable = const char* (*)(const char* name);
// Reads HTTPS_PROXY and NO_PROXY. Returns: nullopt for a direct connection. Errors: kInvalidArgument.
Result<std::optional<Proxy>> find_https_proxy(const env::Address& server,
                                              FindVariable find_variable);

// For protocols in which the client speaks first. Handlers are read as an env::DuplexHandler is.
//
// Lifetime  Ends before the inner env. Its connections may outlive it.
// Runs on   One core.
class ProxyNetwork final : public env::Network {
public:
    // Without a proxy, every call goes straight to the network of `inner`.
    ProxyNetwork(env::Env& inner, std::optional<Proxy> proxy)
        : inner_(inner), proxy_(std::move(proxy)) {}

    Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                  env::AcceptHandler accept) override {
        return inner_.network.listen(address, std::move(accept));
    }
    Status attach(std::unique_ptr<env::DetachedConnection> detached,
                  env::AcceptHandler accept) override {
        return inner_.network.attach(std::move(detached), std::move(accept));
    }
    // Errors: also kPermissionDenied: the proxy refuses.
    async::Task<Result<env::Connection*>> connect(env::Address address,
                                                  std::unique_ptr<env::ConnectionHandler> handler,
                                                  async::Deadline deadline) override;

private:
    env::Env& inner_;
    const std::optional<Proxy> proxy_;
};

}  // namespace kvstore::http
