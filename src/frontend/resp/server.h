// The Redis front end: accepts connections, and answers their commands from kv.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "access/access.h"
#include "admin/command_runner.h"
#include "async/task.h"
#include "base/callback.h"
#include "base/time.h"
#include "cluster/all_nodes.h"
#include "env/client_budget.h"
#include "env/connection_moves.h"
#include "env/network.h"
#include "env/process_usage.h"
#include "frontend/resp/settings.h"
#include "metrics/registry.h"

namespace kvstore::admin {
struct Services;
}  // namespace kvstore::admin

namespace kvstore::redis {
class Executor;
}  // namespace kvstore::redis

namespace kvstore::resp {

struct Options : Settings {
    // Names and values of the server's own settings, which CONFIG GET reports read-only.
    std::vector<std::pair<std::string, std::string>> node_settings;
    // As shown by INFO: always, interval or memory.
    std::string durability = "always";
    std::uint16_t port = 0;  // as shown by INFO
    // limits.command_bytes_max. Other nodes are assumed to have the same.
    std::uint64_t command_bytes_max = UINT64_MAX;
    // As shown by INFO and MEMORY; null: not known.
    env::ProcessUsage (*process_usage)() = nullptr;
    std::optional<env::AllocatorUsage> (*find_allocator_usage)() = nullptr;
    // SHUTDOWN asks for the end of the process. Without it, SHUTDOWN is refused.
    Callback<void()> on_shutdown;
    // For ACL, SAVETOFILE and LOADFROMFILE. Without it, they are refused.
    const admin::Services* admin = nullptr;
    // The node's way to all nodes, itself included. Required; it outlives the server.
    cluster::AllNodes* all_nodes = nullptr;
};

class Hub;

// Lifetime  Owned by the node, over an executor that outlives it and stops after it. stop() before destruction.
// Runs on   One core. Each core of the node needs one. The home core may accept a connection as soon
//           as it has posted the work that makes the others.
class RespServer final : public admin::CommandRunner {
public:
    // `home` is the home core's server; null on the home core.
    RespServer(redis::Executor& executor,
               env::ClientBudget& budget,
               Options options,
               metrics::Registry& registry,
               const RespServer* home = nullptr);
    RespServer(const RespServer&) = delete;
    RespServer& operator=(const RespServer&) = delete;
    ~RespServer() override;

    // An env::AcceptHandler. Null once stop() was called, and above connections_max after the
    // client was told so.
    std::unique_ptr<env::ConnectionHandler> accept(env::Connection& connection);

    async::Task<Result<Bytes>> run_command(admin::RedisCommand command) override;

    // Moves idle sessions from one core to another. Their clients notice nothing.
    // Requires: called on the home core, before any server is stopped.
    // Returns:  how many have moved.
    async::Task<std::size_t> move_sessions(env::CoreId from, env::CoreId to, env::MoveOrder order);

    // Closes the connections of all cores at once, without waiting for their replies.
    // Requires: called before any server is stopped.
    async::Task<void> close_all();

    // Closes idle connections, and the others when all that has come of them is answered. Those
    // that are left after stop_timeout end without an answer.
    async::Task<void> stop();

private:
    std::unique_ptr<Hub> hub_;
};

}  // namespace kvstore::resp
