#include "security/tls_network.h"

#include <algorithm>
#include <utility>

#include "async/sync.h"
#include "base/reason.h"
#include "security/internal/tls_connection.h"
#include "security/internal/tls_opening.h"

namespace kvstore::security {
namespace {

// Ends the handshakes of its port with it, since they would call the handler of a listener that
// is gone.
class TlsListener final : public env::Listener {
public:
    TlsListener(std::unique_ptr<env::Listener> inner,
                std::shared_ptr<internal::Lobby> lobby,
                std::uint64_t port)
        : inner_(std::move(inner)), lobby_(std::move(lobby)), port_(port) {}
    TlsListener(const TlsListener&) = delete;
    TlsListener& operator=(const TlsListener&) = delete;
    ~TlsListener() override { lobby_->end_all_of(port_); }

    [[nodiscard]] const env::Address& local() const override { return inner_->local(); }
    void prefer() override { inner_->prefer(); }

private:
    const std::unique_ptr<env::Listener> inner_;
    const std::shared_ptr<internal::Lobby> lobby_;
    const std::uint64_t port_;
};

}  // namespace

TlsNetwork::TlsNetwork(env::Env& inner, std::shared_ptr<TlsCounts> counts)
    : inner_(inner),
      lobby_(std::make_shared<internal::Lobby>(inner, std::move(counts))),
      proxies_(inner.clock) {}

TlsNetwork::~TlsNetwork() = default;

void TlsNetwork::set_context(std::shared_ptr<const crypto::TlsContext> context) {
    context_ = std::move(context);
}

std::unique_ptr<env::ConnectionHandler> TlsNetwork::accept(env::Connection& connection,
                                                           Alpn alpn,
                                                           env::AcceptHandler accept) {
    if (context_ == nullptr) {
        return accept(connection);
    }
    auto opening = std::make_shared<internal::Opening>(lobby_, context_);
    opening->await_peer(connection, /*port=*/0, alpn, std::move(accept));
    return internal::Opening::make_handler(std::move(opening));
}

std::unique_ptr<env::ConnectionHandler> TlsNetwork::accept_from_proxy(env::Connection& connection,
                                                                      Alpn alpn,
                                                                      env::AcceptHandler accept) {
    return proxies_.accept(connection,
                           [this, alpn, next = std::move(accept)](env::Connection& client) mutable {
                               return this->accept(client, alpn, std::move(next));
                           });
}

void TlsNetwork::end_handshakes() {
    proxies_.close_waiting();
    lobby_->end_all_of(/*port=*/0);
}

Result<std::unique_ptr<env::Listener>> TlsNetwork::listen(const env::Address& address,
                                                          env::AcceptHandler accept) {
    const std::uint64_t port = ++last_port_;
    auto accept_raw =
        [this, port, shared = std::make_shared<env::AcceptHandler>(std::move(accept))](
            env::Connection& raw) {
            if (context_ == nullptr) {
                return (*shared)(raw);
            }
            auto opening = std::make_shared<internal::Opening>(lobby_, context_);
            opening->await_peer(raw, port, Alpn::kNone, [shared](env::Connection& ready) {
                return (*shared)(ready);
            });
            return internal::Opening::make_handler(std::move(opening));
        };
    KVSTORE_TRY(auto listener, inner_.network.listen(address, std::move(accept_raw)));
    return std::unique_ptr<env::Listener>(
        std::make_unique<TlsListener>(std::move(listener), lobby_, port));
}

Status TlsNetwork::attach(std::unique_ptr<env::DetachedConnection> detached,
                          env::AcceptHandler accept) {
    auto* const moved = dynamic_cast<internal::DetachedTls*>(detached.get());
    if (moved == nullptr) {
        return proxies_.attach(inner_.network, std::move(detached), std::move(accept));
    }
    const auto accept_raw = [&](env::Connection& raw) -> std::unique_ptr<env::ConnectionHandler> {
        auto connection = std::make_unique<internal::TlsConnection>(
            inner_, raw, std::move(moved->stream), std::move(moved->peer), Bytes());
        std::unique_ptr<env::ConnectionHandler> handler = accept(*connection);
        if (handler == nullptr) {
            return nullptr;
        }
        connection->start(std::move(handler));
        return connection;
    };
    return proxies_.attach(inner_.network, std::move(moved->raw), accept_raw);
}

async::Task<Result<env::Connection*>> TlsNetwork::connect(
    env::Address address,
    std::unique_ptr<env::ConnectionHandler> handler,
    async::Deadline deadline) {
    if (context_ == nullptr || context_->counterpart() == crypto::Counterpart::kUser) {
        return inner_.network.connect(std::move(address), std::move(handler), deadline);
    }
    return connect_with_tls(std::move(address), std::move(handler), deadline);
}

async::Task<Result<env::Connection*>> TlsNetwork::connect_with_tls(
    env::Address address,
    std::unique_ptr<env::ConnectionHandler> handler,
    async::Deadline deadline) {
    const auto opening = std::make_shared<internal::Opening>(lobby_, context_);
    std::unique_ptr<env::ConnectionHandler> relay = internal::Opening::make_handler(opening);
    auto connected = co_await inner_.network.connect(address, std::move(relay), deadline);
    KVSTORE_CO_TRY(env::Connection* const raw, std::move(connected));
    async::OneShot<Status> outcome(inner_.scheduler);
    const MonotonicTime end = std::min(deadline.at, inner_.clock.now() + kHandshakeTimeMax);
    opening->call_peer(*raw, address.host.empty() ? "localhost" : address.host, end, &outcome);
    const Status shaken = co_await outcome;
    if (shaken.ok()) {
        if (env::Connection* const connection = opening->hand_over(std::move(handler))) {
            co_return connection;
        }
        co_return Status(Code::kUnavailable,
                         address.to_string() + " closed the connection at once");
    }
    const bool has_hung_up = shaken.code() == Code::kUnavailable && !opening->has_heard_peer();
    if (has_hung_up && may_be_plain_ && may_be_plain_()) {
        co_return co_await inner_.network.connect(std::move(address), std::move(handler), deadline);
    }
    const Reason reason =
        shaken.reason() == Reason::kNone ? Reason::kTlsHandshakeFailed : shaken.reason();
    co_return shaken.with_context("no TLS with " + address.to_string()).with_reason(reason);
}

}  // namespace kvstore::security
