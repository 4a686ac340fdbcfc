// A connection to Redis or to kvstore's Redis port, whose owner awaits the replies.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "async/task.h"
#include "cli/redis/protocol.h"
#include "env/env.h"
#include "env/retry.h"

namespace kvstore::cli::redis {

struct Server {
    std::string name{};  // for messages
    env::Network* network = nullptr;
    env::Address address{};
    std::string user{};
    std::optional<Bytes> secret{};  // nullopt: no login
    Duration timeout{};             // for silence while a reply is due, and for retries
};

// The message of every error starts with the server's name.
//
// Lifetime  The env and the network outlive it.
// Runs on   One core; one call at a time.
class Connection {
public:
    Connection(env::Env& env, Server server);
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;
    ~Connection() { close(); }

    [[nodiscard]] const Server& server() const { return server_; }

    // ---- whole exchanges ----

    // Makes one attempt. Error replies are among the replies.
    async::Task<Result<Replies>> exchange(std::uint64_t database, const Requests* requests);
    // Retries until no reply is an error. Requires: `requests` may be repeated.
    async::Task<Result<Replies>> call(std::uint64_t database, Requests requests);
    // Errors: that of the first error reply.
    [[nodiscard]] Status check(const Replies& replies) const;

    // ---- their steps ----

    // Connects, logs in and selects the database, as far as that is needed.
    // Requires: no reply is due.
    async::Task<Status> open(std::uint64_t database);
    // Does nothing on a closed connection.
    void send(ByteView bytes);
    // An error closes the connection.
    async::Task<Result<Replies>> read_replies(std::size_t count);
    void close();

    // ---- bytes that are not replies ----

    // The view lasts until the caller suspends.
    [[nodiscard]] ByteView input() const;
    void consume(std::size_t size);
    // Errors: kUnavailable: no more input will come.
    [[nodiscard]] Status check_open() const;
    // Suspends: until there is more input. Errors: as check_open(); kDeadlineExceeded.
    async::Task<Status> wait_for_input(Duration timeout);

private:
    friend class Backoff;
    struct Link;
    class Handler;

    async::Task<Status> connect();
    async::Task<Status> run_setup(Bytes command);

    env::Env& env_;
    const Server server_;
    std::shared_ptr<Link> link_;  // null while it is closed
    std::uint64_t database_ = 0;
    bool has_connected_ = false;
};

// The pauses between attempts on one connection. They end when the server's timeout has passed
// since the first failure. A server that has never been reached gets no second attempt.
class Backoff {
public:
    explicit Backoff(const Connection& connection) : connection_(connection) {}

    // Returns: `why` if there is to be no further attempt, and otherwise OK.
    async::Task<Status> wait(Status why);
    void note_progress() { retry_.reset(); }

private:
    const Connection& connection_;
    std::optional<env::Retry> retry_;
};

}  // namespace kvstore::cli::redis
