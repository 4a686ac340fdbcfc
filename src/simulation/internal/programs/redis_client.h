// One Redis client of a simulated run. It uses database 1, and changes its node now and then.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string_view>
#include <vector>

#include "async/task.h"
#include "history/call.h"
#include "simulation/internal/resp_link.h"
#include "simulation/internal/transactions/caller.h"

namespace kvstore::simulation::internal::programs {

inline constexpr std::string_view kDatabaseKeyspace = "redis/1";

[[nodiscard]] history::MaybeValue value_in(const redis_protocol::Reply& reply);

// A pipeline and its replies.
struct Exchange {
    history::Call call;  // kOk: all replies have come, and some may be errors
    std::vector<redis_protocol::Reply> replies;  // empty unless `call` is kOk

    // The outcome of one command.
    [[nodiscard]] history::Call call_of(std::size_t at) const;
    // Whether all replies have come, and none is an error.
    [[nodiscard]] bool has_no_error() const;
};

// Lifetime  In the frame of a client. One call at a time.
// Runs on   The caller's machine.
class RedisClient {
public:
    // Each pipeline is added to `calls`.
    RedisClient(transactions::Caller& caller, history::History& calls)
        : caller_(caller), calls_(calls) {}

    // A reply that no fault explains ends the run.
    async::Task<Exchange> send(std::vector<RespCommand> commands);
    // The same on the connection of the last call. Fails if that has closed.
    async::Task<Exchange> send_on_same_connection(std::vector<RespCommand> commands);
    void disconnect() { link_.reset(); }
    // Each call chooses its timeout between an eighth of this and all of it.
    void set_timeout_max(Duration timeout) { timeout_max_ = timeout; }

private:
    async::Task<void> connect();

    transactions::Caller& caller_;
    history::History& calls_;
    Duration timeout_max_ = std::chrono::seconds(8);
    std::unique_ptr<RespLink> link_;  // if it is open, the database is selected
};

}  // namespace kvstore::simulation::internal::programs
