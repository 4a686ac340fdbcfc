// The front ends of all cores, and the connections that are spread over them.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "access/access.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/callback.h"
#include "env/env.h"
#include "env/shared_budget.h"
#include "env/timer.h"
#include "metrics/registry.h"
#include "server/node/balance.h"
#include "server/node/node_core.h"
#include "server/node/thread_sharing.h"
#include "server/tls/node_tls.h"

namespace kvstore::server {

enum class Protocol : std::uint8_t { kHttp, kResp, kSentinel };

[[nodiscard]] inline security::TlsNetwork::Alpn alpn_of(Protocol protocol) {
    using Alpn = security::TlsNetwork::Alpn;
    return protocol == Protocol::kHttp ? Alpn::kHttp : Alpn::kNone;
}

// Lifetime  stop() and destroy_others() before destruction, and before the Kv stops.
// Runs on   The main core.
class FrontCores {
public:
    FrontCores(env::Env& env, const NodeTls& tls, HomeFrontEnds home, config::Placement placement);
    FrontCores(const FrontCores&) = delete;
    FrontCores& operator=(const FrontCores&) = delete;

    // Makes the front ends of the other cores. `resp_options` is called on each of them.
    async::Task<void> start(const access::AccessByCore* accesses,
                            env::SharedBudget* budget,
                            Callback<resp::Options(env::Env& env)> resp_options);

    // An env::AcceptHandler. Requires: start() has ended.
    std::unique_ptr<env::ConnectionHandler> accept(Protocol protocol, env::Connection& connection);

    // Stops the front ends of all cores, the main core included.
    // Requires: nothing accepts connections any more.
    async::Task<void> stop();
    // Destroys the front ends of the other cores.
    // Requires: stop() has ended, and no background work reads their metrics any more.
    async::Task<void> destroy_others();

private:
    static constexpr Duration kPollInterval = std::chrono::milliseconds(100);

    // Any core may ask, but only `core` may use the result.
    [[nodiscard]] http::Server& http_of(env::CoreId core) const;
    [[nodiscard]] resp::RespServer& resp_of(env::CoreId core) const;
    std::unique_ptr<env::ConnectionHandler> accept_on(env::CoreId core,
                                                      Protocol protocol,
                                                      env::Connection& connection) const;
    void look();
    // How long the cores have waited for a CPU since the last look.
    Duration look_at_waiting(const std::vector<double>& loads);
    void look_at_idle_cpus(MonotonicTime now);
    void share_threads(const std::vector<double>& loads, double waited, Duration span);
    async::Task<void> carry_out(Balance::Move move, MonotonicTime used_since);
    [[nodiscard]] async::Task<void> stop_here(env::Env* env) const;

    env::Env& env_;
    const NodeTls& tls_;
    const HomeFrontEnds home_;
    std::vector<std::unique_ptr<NodeCore>> cores_;  // by core; null for the main core
    Balance balance_;
    ThreadSharing sharing_;
    std::vector<Duration> busy_before_;  // by core, at the last look
    std::vector<std::optional<Duration>> waited_before_;
    struct IdleReading {
        MonotonicTime at;
        Duration idle;
    };
    std::optional<IdleReading> idle_before_;     // set while the node is busy
    std::optional<Duration> idle_at_last_look_;  // set if the node was busy then
    MonotonicTime looked_at_;
    env::Timer timer_;
    async::Gate moves_;
    metrics::Counter& moved_total_;
};

}  // namespace kvstore::server
