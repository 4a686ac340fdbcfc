// Connections that may begin with a PROXY header.
#pragma once

#include <chrono>
#include <memory>

#include "base/time.h"
#include "env/client_address.h"
#include "env/clock.h"
#include "env/network.h"

namespace kvstore::security {

// Reads the header before TLS or a protocol gets the connection, whose peer() is then the client.
// A connection that begins with other bytes is passed on as it is.
//
// Lifetime  Its connections may outlive it.
// Runs on   One core.
class ProxyAcceptor {
public:
    // After this time a silent connection is taken as direct, and a partial header is refused.
    static constexpr Duration kHeaderTimeMax = std::chrono::seconds(5);

    explicit ProxyAcceptor(env::Clock& clock);

    // Returns: the handler of `raw`, which calls `accept` once or never.
    std::unique_ptr<env::ConnectionHandler> accept(env::Connection& raw, env::AcceptHandler accept);
    // Closes the connections that still wait for their header.
    void close_waiting();

    // Network::attach() of `inner`, which also takes streams that came with a header.
    Status attach(env::Network& inner,
                  std::unique_ptr<env::DetachedConnection> detached,
                  env::AcceptHandler accept);

    struct Shared;

private:
    const std::shared_ptr<Shared> shared_;
};

// The peer of a client's connection, with the proxy that sent a PROXY header and the SPIFFE id of
// the client certificate. After a header without an address, the peer is the proxy itself.
[[nodiscard]] env::ClientAddress client_of(const env::Connection& connection);

}  // namespace kvstore::security
