// The HTTP server: connections in, a Service out. The first bytes of a connection choose between
// HTTP/1.1, with keep-alive and pipelining, and HTTP/2, which also carries gRPC. Slow, oversized and
// malformed requests cost bounded memory and time.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/time.h"
#include "env/client_budget.h"
#include "env/connection_moves.h"
#include "env/env.h"
#include "env/network.h"
#include "http/call.h"
#include "http/message.h"

namespace kvstore::http {

namespace internal {
class H2Connection;
class Link;
}  // namespace internal

// Takes the response to a request that Service::try_begin_request() has accepted.
class Responder {
public:
    // May start the connection's next request, and may destroy its account.
    // Requires: it is called once; the response has no feed.
    virtual void respond(Response response) = 0;

protected:
    ~Responder() = default;
};

// What answers requests.
//
// Runs on   The core of the server.
class Service {
public:
    virtual ~Service() = default;

    // Begins a request that needs no coroutine. Calls `responder` before it returns or later, also
    // if the connection has gone. `request` is valid only during this call.
    // Returns: false, with nothing done, to get the request through try_handle() or handle().
    virtual bool try_begin_request(const Request& /*request*/, Responder& /*responder*/) {
        return false;
    }

    // Answers at once where nothing must be waited for; false hands the request to handle().
    // `request` is left as it was when the answer is false.
    virtual bool try_handle(const Request& request, Response& response) = 0;

    // Never fails: errors are answers. Runs to its end also when the connection has gone.
    virtual async::Task<Response> handle(Request request) = 0;

    // The answer to a request that never reached the service: malformed, too large, too slow, too
    // many. Nothing of it was done.
    virtual Response refuse(unsigned status, std::string_view why) = 0;

    // What answers gRPC. Null: calls end as UNAVAILABLE.
    virtual CallService* calls() { return nullptr; }
};

// Says who the client of a request is. It is asked for each request, since a proxy sends those of
// many clients over one connection.
//
// Runs on   Any core.
class ClientResolver {
public:
    virtual ~ClientResolver() = default;
    [[nodiscard]] virtual env::ClientAddress resolve(const env::Connection& connection,
                                                     const Headers& headers) const = 0;
};

struct ServerOptions {
    // Of the request line and headers together; also of trailers, and of a line of chunk
    // extensions.
    std::size_t header_bytes_max = 16U << 10U;
    std::size_t body_bytes_max = 64U << 20U;
    std::size_t connections_max = 10'000;
    // From the first byte of a request to its last byte of headers.
    Duration header_timeout = std::chrono::seconds(10);
    // From there to its last byte, and a second more for every kBodyBytesPerSecond that have come:
    // whoever keeps to that rate may send as much as the limits let.
    Duration body_timeout = std::chrono::seconds(30);
    static constexpr std::size_t kBodyBytesPerSecond = 16U << 10U;
    // Between requests of HTTP/1.1.
    Duration idle_timeout = std::chrono::seconds(75);
    // An HTTP/2 client is pinged after this silence, and disconnected if it does not answer in time.
    Duration silence_max = std::chrono::seconds(60);
    Duration ping_timeout = std::chrono::seconds(20);
    // Of one connection. Streams that wait for events, such as watches, raise this limit.
    std::size_t streams_max = 1'000;
    std::size_t message_bytes_max = 32U << 20U;  // of a call, uncompressed
    // How long stop() waits for the last answers to be taken.
    Duration stop_timeout = std::chrono::seconds(5);
    std::shared_ptr<const ClientResolver> client_resolver{};  // null: the connection's peer
};

// Counts for the servers of all cores together. Any core may use it.
struct ServerTotals {
    env::ConnectionCount connections;
    std::atomic<std::uint64_t> refused_count = 0;  // malformed, too large, too slow, too many
};

// Lifetime  Owned by the node, and outlives its connections: stop() ends them.
// Runs on   One core.
class Server {
public:
    // `home` is the home core's server, which outlives this one; null on the home core.
    Server(env::Env& env,
           Service& service,
           env::ClientBudget& budget,
           ServerOptions options,
           Server* home = nullptr);
    Server(const Server&) = delete;
    Server& operator=(const Server&) = delete;
    ~Server();

    // The handler of a new connection. One above connections_max is told so with 503, and closed.
    // Null once stop() was called.
    std::unique_ptr<env::ConnectionHandler> accept(env::Connection& connection);

    [[nodiscard]] const ServerTotals& totals() const { return totals_; }

    // Gives up connections that are between two requests, for adopt() on another core.
    using Streams = std::vector<std::unique_ptr<env::DetachedConnection>>;
    [[nodiscard]] Streams release(env::MoveOrder order);
    void adopt(Streams streams);

    // Closes idle connections, lets requests under way finish and sends their answers. Feeds end.
    // Requests that have not come whole by then get 503.
    // Suspends: until the last handler has ended, and at most stop_timeout longer.
    async::Task<void> stop();

private:
    class ConnectionState;
    class Handler;
    friend class internal::H2Connection;

    // `action` may end any of them.
    template <typename Action>
    void for_each_connection(Action action);
    void count_refusal() { ++totals_.refused_count; }

    env::Env& env_;
    Service& service_;
    env::ClientBudget& budget_;
    ServerOptions options_;
    ServerTotals own_totals_;  // used on the home core
    ServerTotals& totals_;
    // By the order in which they came, not by address: so that a run is its replay.
    std::map<std::uint64_t, internal::Link*> connections_;
    std::uint64_t connections_ever_ = 0;
    async::Gate gate_;
    bool is_stopping_ = false;
};

}  // namespace kvstore::http
