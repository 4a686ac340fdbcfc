// Answers that go on: a response whose body is written for as long as the client listens.
#pragma once

#include <optional>

#include "async/task.h"
#include "base/bytes.h"
#include "http/outlet.h"

namespace kvstore::http {

// Sends messages as the bytes of a body, or as text messages of a WebSocket. The memory that hold()
// tells counts as freed when the connection ends.
class FeedOutlet : public Outlet {
public:
    // Queues a piece of a message. More pieces may follow, and write() gives the last.
    virtual void write_piece(ByteView piece) = 0;

    // Reads from a WebSocket whose feed asks for its messages. One coroutine may read while another
    // waits for room or pauses. The client may send only a little beyond what was read.
    // Returns: the next message; nullopt after stop_reading(), and for all other feeds.
    // Errors:  those of a wait.
    virtual async::Task<Result<std::optional<Bytes>>> read() { co_return std::optional<Bytes>(); }
    // Ends a read() that waits, and drops all later messages.
    virtual void stop_reading() {}

protected:
    ~FeedOutlet() = default;
};

// Lifetime  Owned by its Response. It is never run for HEAD, or when the client has gone before.
// Runs on   The core of the server.
class Feed {
public:
    virtual ~Feed() = default;

    // Whether run() reads the messages of a WebSocket's client. Otherwise they are dropped.
    [[nodiscard]] virtual bool reads_messages() const { return false; }
    // Whether the client may send its next request after a chunked body. Otherwise the response
    // says `Connection: close`.
    [[nodiscard]] virtual bool keeps_connection() const { return false; }

    // Writes the body, which ends when this returns. It must return soon after a wait has failed;
    // what it writes until then is sent if the client still listens.
    virtual async::Task<void> run(FeedOutlet* outlet) = 0;
};

}  // namespace kvstore::http
