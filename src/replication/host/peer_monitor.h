// Watches the other nodes: whether they are alive, and what their clocks show.
#pragma once

#include <optional>
#include <vector>

#include "async/task.h"
#include "env/env.h"
#include "replication/host.h"
#include "replication/node_clock.h"
#include "replication/strong/clock_exchange.h"
#include "replication/strong/node_watch.h"

namespace kvstore::replication {

// Without a transport it only checks this node's own clock.
//
// Lifetime  Owned by the main core's ReplicaSet. The transport stops before it ends.
// Runs on   The main core.
class PeerMonitor {
public:
    PeerMonitor(env::Env& env, HostOptions& options, NodeClock& clock, WatchedNodes& listener);

    // Suspends: until another node's clock is known, or for NodeClock::kFirstWords at most.
    async::Task<void> wait_for_another_clock();
    // Both are called with every tick.
    void check_clocks();
    void check_liveness(const std::vector<NodeId>& asleep_with, const LifeSign& own);

private:
    env::Env& env_;
    HostOptions& options_;
    NodeClock& clock_;
    std::optional<NodeWatch> watch_;
    std::optional<ClockExchange> clocks_;
    bool is_clock_far_ = false;  // as was logged last
};

}  // namespace kvstore::replication
