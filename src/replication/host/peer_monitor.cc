#include "replication/host/peer_monitor.h"

#include "base/assert.h"
#include "base/log.h"

namespace kvstore::replication {

PeerMonitor::PeerMonitor(env::Env& env,
                         HostOptions& options,
                         NodeClock& clock,
                         WatchedNodes& listener)
    : env_(env), options_(options), clock_(clock) {
    KVSTORE_ASSERT(env.cores.self() == env::kHomeCore);
    if (options.transport != nullptr) {
        watch_.emplace(*options.transport, listener, options.timing.election_ticks);
        clocks_.emplace(env, *options.transport, clock);
        if (options.has_others) {
            clock.expect_peers();
        }
    }
    clock.look();  // a jump before the first tick is doubted too
}

// A shard's only replica leads at once. It would take a clock that is ahead for time that has
// passed, and end keys by it.
async::Task<void> PeerMonitor::wait_for_another_clock() {
    if (!options_.has_others || !clocks_ || !options_.reach_others) {
        co_return;
    }
    options_.reach_others();
    const MonotonicTime until = env_.clock.now() + NodeClock::kFirstWords;
    for (clocks_->tick(); clock_.earliest_ms() == 0 && env_.clock.now() < until; clocks_->tick()) {
        co_await env_.clock.sleep(std::chrono::milliseconds(10));
    }
}

void PeerMonitor::check_clocks() {
    if (clocks_) {
        clocks_->tick();
    }
    clock_.look();
    if (is_clock_far_ == clock_.is_far()) {
        return;
    }
    is_clock_far_ = !is_clock_far_;
    if (is_clock_far_) {
        log_warning(
            "this node's clock is far from the others'; it transfers its leaderships and uses "
            "their time. Check its time synchronization",
            {{"node_number", options_.self.value()}, {"ahead_ms", clock_.distance_ms()}});
    } else {
        log_info("this node's clock agrees with the others' again",
                 {{"node_number", options_.self.value()}});
    }
}

void PeerMonitor::check_liveness(const std::vector<NodeId>& asleep_with, const LifeSign& own) {
    if (watch_) {
        watch_->tick(asleep_with, own);
    }
}

}  // namespace kvstore::replication
