// Connections to a server outside the cluster, with an optional proxy and optional TLS.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "env/env.h"
#include "http/proxy_network.h"
#include "http/url.h"
#include "security/tls_network.h"

namespace kvstore::http {

using ClientTls = std::shared_ptr<const crypto::TlsContext>;  // null for plain http

// May block. Empty `authorities` stand for those of the operating system.
inline Result<ClientTls> load_client_tls(const Url& server, const std::string& authorities) {
    if (!server.has_tls) {
        return ClientTls();
    }
    return crypto::TlsContext::make(
        {.counterpart = crypto::Counterpart::kServer, .authorities = authorities});
}

// Lifetime  Ends before the inner env.
class OutboundNetwork {
public:
    OutboundNetwork(env::Env& inner, std::optional<Proxy> proxy, ClientTls tls)
        : proxy_(inner, std::move(proxy)),
          proxy_env_(with_network(inner, proxy_)),
          tls_(proxy_env_),
          env_(with_network(inner, tls_)) {
        tls_.set_context(std::move(tls));
    }

    [[nodiscard]] env::Env& env() { return env_; }

private:
    static env::Env with_network(env::Env& inner, env::Network& network) {
        return {.scheduler = inner.scheduler,
                .clock = inner.clock,
                .disk = inner.disk,
                .network = network,
                .entropy = inner.entropy,
                .cores = inner.cores};
    }

    ProxyNetwork proxy_;
    env::Env proxy_env_;
    security::TlsNetwork tls_;
    env::Env env_;
};

}  // namespace kvstore::http
