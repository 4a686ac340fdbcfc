// A small HTTP/1.1 client: one connection, kept alive, one request at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "async/deadline.h"
#include "async/task.h"
#include "base/status.h"
#include "base/time.h"
#include "env/env.h"
#include "env/network.h"
#include "http/message.h"

namespace kvstore::http {

struct ClientRequest {
    Method method = Method::kGet;
    std::string target{};  // "/v1/keys?prefix=a", percent-encoded already
    Headers headers{};     // others than Content-Length; Host is added where it is missing
    Bytes body{};
};

struct ClientOptions {
    std::size_t header_bytes_max = 64U << 10U;
    std::size_t body_bytes_max = 1U << 30U;  // not of a stream
    // How long connecting may take, if that is less than the deadline allows.
    std::optional<Duration> connect_timeout{};
    std::string authorization{};  // the header of every request; empty: none
    // Each byte of the request's body and of the answer's moves the deadline of request() so far.
    Duration time_of_a_byte{};
    // Once the status and headers have come, request() succeeds. It drops a body that is too large,
    // broken or late, and closes the connection.
    bool needs_only_head = false;
};

// Lifetime  Owned by its user; no request is under way when it is destroyed. The env outlives it.
// Runs on   One core.
// Never     Sends a request twice: whoever wants to try again looks at the effect first.
class Client {
public:
    Client(env::Env& env, env::Address server, ClientOptions options = {});
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;
    ~Client();

    // Connects where no connection is open, sends, and waits for the whole answer.
    //
    // Requires: no other request of this client is under way.
    // Returns:  the answer, whatever its status.
    // Errors:   kUnavailable with effect none: no connection could be made. With effect unknown:
    //             the connection ended before the answer was complete, or the answer was no HTTP.
    //           kDeadlineExceeded: as above, none before the request was sent, unknown after it.
    //           kTooLarge with effect unknown: the answer is above `body_bytes_max`.
    async::Task<Result<Response>> request(ClientRequest request, async::Deadline deadline);

    // As request(), but an answer of status 200 comes without its body, which read() gives. The
    // next request drops a body that was not read to its end.
    async::Task<Result<Response>> open_stream(ClientRequest request, async::Deadline deadline);

    // Gives what has come of the stream's body. The server is slowed while a MiB waits here.
    //
    // Requires: open_stream() gave status 200, and no other call is under way.
    // Returns:  at least one byte; none at the end of the body.
    // Errors:   those of request(), after all that came before them. They end the stream.
    async::Task<Result<Bytes>> read(async::Deadline deadline);

    // Closes the connection for good. The call under way and all later requests fail with
    // kUnavailable; a call that is still connecting fails when that is over.
    void cancel();

    [[nodiscard]] const env::Address& server() const { return server_; }
    [[nodiscard]] bool is_connected() const;

private:
    class Link;
    class Handler;

    enum class Body : std::uint8_t { kWhole, kStream };

    async::Task<Status> connect(async::Deadline deadline);
    async::Task<Result<Response>> send(ClientRequest request, async::Deadline deadline, Body body);

    env::Env& env_;
    env::Address server_;
    ClientOptions options_;
    std::shared_ptr<Link> link_;  // null before the first request
    bool is_cancelled_ = false;
};

}  // namespace kvstore::http
