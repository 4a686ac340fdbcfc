// What the hubs of all cores of a node share.
//
// The main core takes commands that concern all cores, and moves of sessions, one at a time. So all
// cores see such commands in one order, and no command misses a session that is on its way.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "async/sync.h"
#include "env/connection_moves.h"
#include "env/env.h"
#include "frontend/resp/internal/command_log/monitors.h"

namespace kvstore::resp {

class Hub;

// Lifetime  Shared by the hubs; made by the main core's.
struct Assembly {
    Assembly(env::Env& home, std::uint64_t now_ms)
        : hubs(home.cores.count()),
          monitors(std::make_shared<Monitors>(home.cores)),
          last_save_ms(now_ms),
          turn(home.scheduler, 1) {}

    // ---- for any core ----
    // By core. Each core enters its own; the main core has posted that before it accepts a client.
    std::vector<Hub*> hubs;
    const std::shared_ptr<Monitors> monitors;
    alignas(64) env::ConnectionCount connections;
    std::atomic<std::uint64_t> last_session_id = 0;
    std::atomic<std::uint64_t> next_slow_command_id = 0;
    std::atomic<std::uint64_t> last_save_ms;  // by the date

    // ---- for the main core ----
    async::Semaphore turn;
};

}  // namespace kvstore::resp
