// A connection of a client that speaks the Redis protocol: as much of it as the simulator asks for.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "async/deadline.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"
#include "env/env.h"
#include "redis_protocol/reader.h"

namespace kvstore::simulation::internal {

using RespCommand = std::vector<Bytes>;

// Lifetime  Owned by its client; no call is under way when it is destroyed. The env outlives it.
class RespLink {
public:
    RespLink(env::Env& env, env::Address server);
    RespLink(const RespLink&) = delete;
    RespLink& operator=(const RespLink&) = delete;
    ~RespLink();

    // Connects where no connection is open, sends all commands at once, and waits for their
    // replies. `greeting` goes before them on a new connection; its replies are passed over.
    // Requires: no other call is under way; at least one command.
    // Errors:   kUnavailable, kDeadlineExceeded: effect none before anything was sent, unknown
    //           afterwards; the connection is closed then.
    async::Task<Result<std::vector<redis_protocol::Reply>>> call(std::vector<RespCommand> commands,
                                                                 std::vector<RespCommand> greeting,
                                                                 async::Deadline deadline);

    // Whether the next call uses the connection of the last.
    [[nodiscard]] bool is_open() const;
    [[nodiscard]] const env::Address& server() const { return server_; }

private:
    class Line;
    class Handler;

    env::Env& env_;
    env::Address server_;
    std::shared_ptr<Line> line_;
};

}  // namespace kvstore::simulation::internal
