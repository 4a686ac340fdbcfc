// gRPC calls as the server hands them over: messages are bytes, and the end is a status.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "async/deadline.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"
#include "base/time.h"
#include "http/message.h"
#include "http/outlet.h"
#include "trace/context.h"

namespace kvstore::http {

// The status codes of gRPC, by their numbers.
enum class CallCode : std::uint8_t {
    kOk,
    kCancelled,
    kUnknown,
    kInvalidArgument,
    kDeadlineExceeded,
    kNotFound,
    kAlreadyExists,
    kPermissionDenied,
    kResourceExhausted,
    kFailedPrecondition,
    kAborted,
    kOutOfRange,
    kUnimplemented,
    kInternal,
    kUnavailable,
    kDataLoss,
    kUnauthenticated,
};

// Proxies repeat a call that is UNAVAILABLE, so an error with an unknown effect never gets that code.
[[nodiscard]] CallCode call_code_of(const Status& status);

struct CallEnd {
    CallCode code = CallCode::kOk;
    std::string message{};
    Bytes details{};  // a google.rpc.Status, or empty
};

// A message that is encoded directly into the output of its call.
class MessageEncoder {
public:
    [[nodiscard]] virtual std::size_t size() const = 0;
    // Appends exactly size() bytes.
    virtual void append_to(Bytes& to) const = 0;

    [[nodiscard]] Bytes encode() const;

protected:
    ~MessageEncoder() = default;
};

// One call. Messages go both ways until the service returns.
//
// Lifetime  Until CallService::call() returns.
// Runs on   The core of its server. One coroutine may read while another waits for room or pauses.
class Exchange : public Outlet {
public:
    // Path, metadata and peer.
    [[nodiscard]] virtual const Request& head() const = 0;
    [[nodiscard]] virtual async::Deadline deadline() const = 0;

    // The client may send only a little beyond what was read.
    // Returns: the next message, uncompressed; nullopt behind the last.
    // Errors:  those of a wait; kTooLarge, kOverloaded; kInvalidArgument: damaged framing;
    //          kUnimplemented: an unknown compression.
    virtual async::Task<Result<std::optional<Bytes>>> read() = 0;
    // From now on a read() fails with kDeadlineExceeded when no message comes for so long, and
    // wait_for_room() when the client takes nothing for so long.
    virtual void limit_silence(Duration span) = 0;

    // As write(), without a copy of the message.
    virtual void write_encoded(const MessageEncoder& message) { write(message.encode()); }
    // Sends the message `start` + `rest`, copying `rest` a piece at a time as the client reads.
    // Messages that write() queues meanwhile follow it.
    // Requires: both views outlive the call, and no other write_large() is running.
    // Suspends: until little is left to send.
    // Errors:   those of a wait. The message is still queued whole.
    virtual async::Task<Status> write_large(ByteView start, ByteView rest) = 0;
    // Reports this call's part of memory that it shares with others. Unlike the memory of hold(),
    // it counts as freed when the connection ends.
    virtual void hold_shared(std::size_t bytes) = 0;

    trace::Context trace;  // the service sets it, for its methods

protected:
    ~Exchange() = default;
};

struct UnaryEnd {
    Bytes reply{};  // sent if the end is OK
    CallEnd end{};
};

// Ends a call that CallService::try_begin() has accepted. Exactly one method is called, once.
// Neither starts another call before it returns.
class UnaryAnswer {
public:
    virtual void set(UnaryEnd end) = 0;
    // Ends with OK. Counts the reply in the memory budget at once, which may evict clients.
    virtual void reply(const MessageEncoder& message) = 0;

protected:
    ~UnaryAnswer() = default;
};

// Runs on   The core of the server.
class CallService {
public:
    // Begins a call of one message that needs no Exchange, and sets `answer` by the deadline,
    // possibly before it returns. `head` is valid until then, and `message` only during this call.
    // Returns: false, with nothing done, to get it through call().
    virtual bool try_begin(const Request& /*head*/,
                           ByteView /*message*/,
                           async::Deadline /*deadline*/,
                           UnaryAnswer& /*answer*/) {
        return false;
    }

    // The end of a call that never reached the service. Nothing of it was done.
    virtual CallEnd refuse(const Status& why) {
        return {.code = call_code_of(why), .message = std::string(why.message())};
    }

    // Runs to its end also when the client has gone.
    virtual async::Task<CallEnd> call(Exchange* exchange) = 0;

protected:
    ~CallService() = default;
};

}  // namespace kvstore::http
