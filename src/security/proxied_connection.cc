#include "security/proxied_connection.h"

#include <cstdint>
#include <map>
#include <utility>

#include "base/log.h"
#include "env/duplex_handler.h"
#include "env/timer.h"
#include "security/internal/tls_connection.h"
#include "security/proxy/forwarded.h"
#include "security/proxy/proxy_header.h"

namespace kvstore::security {

struct ProxyAcceptor::Shared {
    explicit Shared(env::Clock& core_clock) : clock(core_clock) {}

    env::Clock& clock;
    std::map<std::uint64_t, Callback<void()>> closers;  // of the connections that wait
    std::uint64_t last_number = 0;
    MonotonicTime next_warning;
};

namespace {

struct DetachedProxied final : env::DetachedConnection {
    std::unique_ptr<env::DetachedConnection> raw;
    env::Address client;
};

// The handler of the raw connection and, after a header, the connection of the next handler.
class ProxiedConnection final : public env::Connection, public env::DuplexHandler {
public:
    ProxiedConnection(std::shared_ptr<ProxyAcceptor::Shared> shared,
                      env::Connection& raw,
                      env::AcceptHandler accept)
        : shared_(std::move(shared)),
          raw_(raw),
          accept_(std::move(accept)),
          timer_(shared_->clock) {}
    ProxiedConnection(const ProxiedConnection&) = delete;
    ProxiedConnection& operator=(const ProxiedConnection&) = delete;
    ~ProxiedConnection() override { stop_waiting(); }

    void wait_for_header() {
        number_ = ++shared_->last_number;
        shared_->closers.emplace(number_, [this] { give_up(); });
        timer_.start(shared_->clock.now() + ProxyAcceptor::kHeaderTimeMax, [this] {
            if (raw_.input().empty()) {
                admit(std::nullopt);
            } else {
                refuse("the PROXY header was not complete after 5 s");
            }
        });
    }

    // Nullopt: there was no header.
    void admit(std::optional<env::Address> client) {
        stop_waiting();
        if (client) {
            client_ = *std::move(client);
            shown_ = this;
        }
        next_ = accept_(*shown_);
        accept_ = {};
        if (next_ == nullptr) {
            give_up();
        } else if (!raw_.input().empty()) {
            next_->on_input(*shown_);
        }
    }

    [[nodiscard]] const env::Address& proxy() const { return raw_.peer(); }

    [[nodiscard]] ByteView input() const override { return raw_.input(); }
    void consume(std::size_t size) override { raw_.consume(size); }
    void expect_input(std::size_t size) override { raw_.expect_input(size); }
    [[nodiscard]] Bytes& output() override { return raw_.output(); }
    [[nodiscard]] std::size_t output_size() const override { return raw_.output_size(); }
    void flush_later() override { raw_.flush_later(); }
    void pause_input() override { raw_.pause_input(); }
    void resume_input() override { raw_.resume_input(); }
    void close(CloseMode mode) override { raw_.close(mode); }
    [[nodiscard]] const env::Address& peer() const override { return client_; }
    [[nodiscard]] const env::Address& local() const override { return raw_.local(); }
    [[nodiscard]] std::unique_ptr<env::DetachedConnection> detach() override {
        auto detached = std::make_unique<DetachedProxied>();
        detached->raw = raw_.detach();
        detached->client = client_;
        return detached->raw != nullptr ? std::move(detached) : nullptr;
    }

    void on_input(env::Connection& /*raw*/) override {
        if (next_ != nullptr) {
            next_->on_input(*shown_);
        } else if (number_ != 0) {
            read_header();
        }
    }
    void on_output_drained(env::Connection& /*raw*/) override {
        if (next_ != nullptr) {
            next_->on_output_drained(*shown_);
        }
    }
    void on_input_end(env::Connection& /*raw*/) override {
        if (next_ != nullptr) {
            next_->on_input_end(*shown_);
        } else {
            give_up();
        }
    }
    void on_closed(env::Connection& /*raw*/, const Status& reason) override {
        stop_waiting();
        if (next_ != nullptr) {
            next_->on_closed(*shown_, reason);
        }
    }

private:
    void read_header() {
        const Result<std::optional<ProxyHeader>> parsed = parse_proxy_header(raw_.input());
        if (!parsed.ok()) {
            refuse(parsed.status().message());
        } else if (const std::optional<ProxyHeader>& header = *parsed) {
            raw_.consume(header->size);
            admit(header->size == 0 ? std::nullopt
                                    : std::optional(header->client.value_or(raw_.peer())));
        }
    }

    void refuse(std::string_view why) {
        constexpr Duration kWarningPause = std::chrono::seconds(10);
        if (shared_->clock.now() >= shared_->next_warning) {
            shared_->next_warning = shared_->clock.now() + kWarningPause;
            log_warning("a connection from a proxy was refused",
                        {{"proxy", raw_.peer().to_string()}, {"reason", why}});
        }
        give_up();
    }

    void give_up() {
        stop_waiting();
        raw_.close(CloseMode::kNow);
    }

    void stop_waiting() {
        timer_.cancel();
        shared_->closers.erase(std::exchange(number_, 0));
    }

    const std::shared_ptr<ProxyAcceptor::Shared> shared_;
    env::Connection& raw_;
    env::Connection* shown_ = &raw_;  // to `next_`
    env::AcceptHandler accept_;
    env::Address client_;
    std::uint64_t number_ = 0;  // in `closers`; 0: it does not wait
    env::Timer timer_;
    std::unique_ptr<env::ConnectionHandler> next_;  // last, since it may use all the others
};

}  // namespace

ProxyAcceptor::ProxyAcceptor(env::Clock& clock) : shared_(std::make_shared<Shared>(clock)) {}

std::unique_ptr<env::ConnectionHandler> ProxyAcceptor::accept(env::Connection& raw,
                                                              env::AcceptHandler accept) {
    auto connection = std::make_unique<ProxiedConnection>(shared_, raw, std::move(accept));
    connection->wait_for_header();
    return connection;
}

void ProxyAcceptor::close_waiting() {
    for (auto& [number, close] : std::exchange(shared_->closers, {})) {
        close();
    }
}

Status ProxyAcceptor::attach(env::Network& inner,
                             std::unique_ptr<env::DetachedConnection> detached,
                             env::AcceptHandler accept) {
    auto* const moved = dynamic_cast<DetachedProxied*>(detached.get());
    if (moved == nullptr) {
        return inner.attach(std::move(detached), std::move(accept));
    }
    const auto accept_raw = [&](env::Connection& raw) -> std::unique_ptr<env::ConnectionHandler> {
        auto connection = std::make_unique<ProxiedConnection>(shared_, raw, std::move(accept));
        connection->admit(std::move(moved->client));
        return connection;
    };
    return inner.attach(std::move(moved->raw), accept_raw);
}

env::ClientAddress client_of(const env::Connection& connection) {
    env::ClientAddress client;
    client.address() = connection.peer();
    env::ClientFacts facts;
    const auto* const secure = dynamic_cast<const internal::TlsConnection*>(&connection);
    if (secure != nullptr && is_spiffe_id(secure->spiffe_id())) {
        facts.spiffe_id = secure->spiffe_id();
    }
    const env::Connection& below = secure != nullptr ? secure->raw() : connection;
    if (const auto* const proxied = dynamic_cast<const ProxiedConnection*>(&below)) {
        facts.proxy_host = proxied->proxy().host;
    }
    if (!facts.spiffe_id.empty() || !facts.proxy_host.empty()) {
        client.facts = std::make_shared<const env::ClientFacts>(std::move(facts));
    }
    return client;
}

}  // namespace kvstore::security
