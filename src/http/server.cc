#include "http/server.h"

#include <utility>

#include "base/assert.h"
#include "env/duplex_handler.h"
#include "http/internal/connection_state.h"
#include "http/internal/response_writer.h"

namespace kvstore::http {
namespace {

// A connection that was told that there are too many.
class TurnedAway final : public env::ConnectionHandler {
public:
    void on_input(env::Connection& connection) override {
        connection.consume(connection.input().size());
    }
    void on_closed(env::Connection& /*connection*/, const Status& /*reason*/) override {}
};

}  // namespace

// What the connection owns; the state is shared with requests under way.
class Server::Handler final : public env::DuplexHandler {
public:
    explicit Handler(std::shared_ptr<ConnectionState> state) : state_(std::move(state)) {}
    void on_input(env::Connection& /*connection*/) override { state_->on_input(); }
    void on_output_drained(env::Connection& /*connection*/) override {
        state_->on_output_drained();
    }
    void on_input_end(env::Connection& /*connection*/) override { state_->on_input_end(); }
    void on_closed(env::Connection& /*connection*/, const Status& reason) override {
        state_->on_closed(reason);
    }

private:
    std::shared_ptr<ConnectionState> state_;
};

Server::Server(
    env::Env& env, Service& service, env::ClientBudget& budget, ServerOptions options, Server* home)
    : env_(env),
      service_(service),
      budget_(budget),
      options_(options),
      totals_(home != nullptr ? home->totals_ : own_totals_),
      gate_(env.scheduler) {}

Server::~Server() {
    KVSTORE_ASSERT(connections_.empty());
}

std::unique_ptr<env::ConnectionHandler> Server::accept(env::Connection& connection) {
    if (is_stopping_) {
        return nullptr;
    }
    if (!totals_.connections.try_add(options_.connections_max)) {
        count_refusal();
        append_response(connection.output(),
                        service_.refuse(503, "too many connections; try again, or elsewhere"),
                        internal::BodyMode::kSend,
                        internal::Afterwards::kClose);
        connection.flush_later();
        connection.close(env::Connection::CloseMode::kAfterFlush);
        return std::make_unique<TurnedAway>();
    }
    return make_handler(connection);
}

std::unique_ptr<env::ConnectionHandler> Server::make_handler(env::Connection& connection) {
    return std::make_unique<Handler>(std::make_shared<ConnectionState>(*this, connection));
}

void Server::count_refusal() {
    ++statistics_.refused_count;
    ++totals_.refused_count;
}

template <typename Action>
void Server::for_each_connection(Action action) {
    for (auto at = connections_.begin(); at != connections_.end();) {
        const std::uint64_t number = at->first;
        action(*at->second);
        at = connections_.upper_bound(number);
    }
}

Server::Streams Server::release(env::MoveOrder order) {
    std::size_t used_count = 0;
    for_each_connection([&](const ConnectionState& connection) {
        used_count += connection.used_at() >= order.used_since ? 1U : 0U;
    });
    Streams streams;
    for_each_connection([&](ConnectionState& connection) {
        if (connection.used_at() < order.used_since ||
            streams.size() == order.count_of(used_count)) {
            return;
        }
        if (auto stream = connection.try_release()) {
            streams.push_back(std::move(stream));
        }
    });
    return streams;
}

void Server::adopt(Streams streams) {
    const auto accept = [this](env::Connection& connection) {
        return make_handler(connection);
    };
    for (auto& stream : streams) {
        if (!env_.network.attach(std::move(stream), accept).ok()) {
            totals_.connections.remove();
        }
    }
}

async::Task<void> Server::stop() {
    is_stopping_ = true;
    for_each_connection([](ConnectionState& connection) { connection.close_when_idle(); });
    co_await gate_.close();
    for_each_connection([](ConnectionState& connection) { connection.give_up(); });
    constexpr Duration kNap = std::chrono::milliseconds(1);
    const MonotonicTime patience = env_.clock.now() + options_.stop_timeout;
    while (!connections_.empty()) {
        if (env_.clock.now() >= patience) {
            for_each_connection([](ConnectionState& connection) { connection.abort(); });
        }
        co_await env_.clock.sleep(kNap);
    }
}

}  // namespace kvstore::http
