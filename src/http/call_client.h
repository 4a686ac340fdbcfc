// A small gRPC client: one HTTP/2 connection without TLS, and calls that send all requests at once.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "async/deadline.h"
#include "async/task.h"
#include "base/callback.h"
#include "base/status.h"
#include "env/env.h"
#include "env/network.h"
#include "http/call.h"

namespace kvstore::http {

struct CallRequest {
    std::string path;
    std::optional<Bytes> message;
    async::Deadline deadline;
    // After the first reply for which it returns true, the call is cancelled and ends as OK.
    Callback<bool(ByteView reply)> is_last{};
    std::vector<Bytes> later_messages{};  // for a stream; they follow `message`
};

struct CallAnswer {
    std::vector<Bytes> messages;
    CallEnd end;
};

// Lifetime  No call is under way when it is destroyed. The env outlives it.
// Runs on   One core; many calls at a time.
// Never     Sends a request twice, or connects by itself.
class CallClient {
public:
    // Of all replies to one call.
    static constexpr std::size_t kAnswerBytesMax = 256U << 20U;

    // `authorization` is the header of every call; empty: none.
    CallClient(env::Env& env, env::Address server, std::string authorization = {})
        : env_(env), server_(std::move(server)), authorization_(std::move(authorization)) {}
    CallClient(const CallClient&) = delete;
    CallClient& operator=(const CallClient&) = delete;
    ~CallClient();

    // Requires: no call is under way.
    // Errors:   kUnavailable, kDeadlineExceeded.
    async::Task<Status> connect(async::Deadline deadline);
    [[nodiscard]] bool is_open() const;
    void set_authorization(std::string header) { authorization_ = std::move(header); }

    // Returns: the answer, whatever its code.
    // Errors:  kUnavailable without effect: the connection had ended, or the server refused to
    //          begin the call. kTooLarge without effect: a proxy has refused it. With an unknown effect: kUnavailable, kDeadlineExceeded, kTooLarge,
    //          and kUnimplemented: the answer is no gRPC.
    async::Task<Result<CallAnswer>> call(CallRequest request);

private:
    class Link;
    class Handler;

    env::Env& env_;
    env::Address server_;
    std::string authorization_;
    std::shared_ptr<Link> link_;  // null before connect()
};

}  // namespace kvstore::http
