// A client on a machine of its own, which speaks to the nodes over the network.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "async/task.h"
#include "env/env.h"
#include "http/client.h"
#include "simulation/internal/attempt.h"
#include "simulation/internal/resp_link.h"

namespace kvstore::simulation::internal {

enum class Protocol : std::uint8_t { kDirect, kResp, kRest };

// Lifetime  Of the run; calls end by their deadline.
// Runs on   Its machine, one call at a time.
class RemoteClient {
public:
    enum class Session : std::uint8_t {
        kNone,
        kKept,  // its token goes from node to node
    };

    RemoteClient(env::Env& env, Protocol protocol, Session session)
        : env_(env), protocol_(protocol), session_(session) {}

    // Whether the protocol has such an operation, as far as this client speaks it.
    [[nodiscard]] static bool can(Protocol protocol, history::OperationKind kind);
    [[nodiscard]] static bool can(Protocol protocol, WideKind kind);

    async::Task<void> call(env::Address node, std::shared_ptr<Attempt> attempt);
    // Over Redis: a pipeline, or a batch as a transaction.
    async::Task<void> call(env::Address node, std::shared_ptr<WideAttempt> attempt);

private:
    async::Task<Result<std::vector<redis_protocol::Reply>>> send_resp(
        env::Address node, std::vector<RespCommand> commands, async::Deadline deadline);
    async::Task<void> call_pipeline(env::Address node, std::shared_ptr<WideAttempt> attempt);
    async::Task<void> call_transaction(env::Address node, std::shared_ptr<WideAttempt> attempt);
    async::Task<Answer> call_resp(env::Address node, Attempt* attempt);
    async::Task<Answer> call_rest(env::Address node, Attempt* attempt);

    env::Env& env_;
    Protocol protocol_;
    Session session_;
    std::string token_;  // of the session; empty: it has seen nothing
    std::unique_ptr<RespLink> resp_;
    std::unique_ptr<http::Client> rest_;
};

}  // namespace kvstore::simulation::internal
