// TLS around the connections of another network.
//
// A port takes TLS and plain connections, and tells them apart by their first bytes. A plain one is
// given to its protocol as it is. Without a context, every call goes straight to the inner network.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "base/callback.h"
#include "crypto/tls.h"
#include "env/env.h"
#include "security/proxied_connection.h"

namespace kvstore::security {

namespace internal {
class Lobby;
}  // namespace internal

// Runs on   Any core.
struct TlsCounts {
    std::atomic<std::uint64_t> established = 0;
    std::atomic<std::uint64_t> failed = 0;
};

// A protocol gets a connection when its first bytes have come and, with TLS, its handshake is over.
// A plain connection that was accepted beside TLS is read as that of an env::DuplexHandler.
//
// Lifetime  Outlives its listeners. Its connections may outlive it.
// Runs on   One core.
class TlsNetwork final : public env::Network {
public:
    // A connection that is silent for so long is taken as plain; a longer handshake is ended.
    static constexpr Duration kHandshakeTimeMax = std::chrono::seconds(5);
    // Under way at once. A further one takes the place of the oldest, if that has had a second.
    static constexpr std::size_t kHandshakesMax = 1000;
    // A step takes up to a millisecond with P-256.
    static constexpr std::size_t kHandshakeStepsOfATurn = 2;

    // Wraps the network of `inner`. `counts` may be null.
    explicit TlsNetwork(env::Env& inner, std::shared_ptr<TlsCounts> counts = nullptr);
    TlsNetwork(const TlsNetwork&) = delete;
    TlsNetwork& operator=(const TlsNetwork&) = delete;
    ~TlsNetwork() override;

    // For connections from now on; null: they are plain. Those that exist stay as they are.
    // connect() stays plain with a context for users.
    void set_context(std::shared_ptr<const crypto::TlsContext> context);
    // Asked when the other end of connect() hangs up without a word, as one without TLS does. On
    // true, connect() makes a plain connection instead.
    void set_fallback(Callback<bool()> may_be_plain) { may_be_plain_ = std::move(may_be_plain); }

    enum class Alpn : std::uint8_t { kNone, kHttp };
    // An env::AcceptHandler for the inner network, which calls `accept` as listen() would.
    std::unique_ptr<env::ConnectionHandler> accept(env::Connection& connection,
                                                   Alpn alpn,
                                                   env::AcceptHandler accept);
    // Like accept(), for a connection that may begin with a PROXY header.
    std::unique_ptr<env::ConnectionHandler> accept_from_proxy(env::Connection& connection,
                                                              Alpn alpn,
                                                              env::AcceptHandler accept);
    // Closes the connections of these two that their protocol has not got yet.
    void end_handshakes();

    Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                  env::AcceptHandler accept) override;
    Status attach(std::unique_ptr<env::DetachedConnection> detached,
                  env::AcceptHandler accept) override;
    // Errors: also kUnauthenticated: the certificate of the other end is refused.
    async::Task<Result<env::Connection*>> connect(env::Address address,
                                                  std::unique_ptr<env::ConnectionHandler> handler,
                                                  async::Deadline deadline) override;

private:
    async::Task<Result<env::Connection*>> connect_with_tls(
        env::Address address,
        std::unique_ptr<env::ConnectionHandler> handler,
        async::Deadline deadline);

    env::Env& inner_;
    const std::shared_ptr<internal::Lobby> lobby_;
    ProxyAcceptor proxies_;
    std::shared_ptr<const crypto::TlsContext> context_;
    Callback<bool()> may_be_plain_;
    std::uint64_t last_port_ = 0;  // listeners count from 1; accept() has 0
};

}  // namespace kvstore::security
