// Splits and merges the shards of all keyspaces during a run, as an operator could.
#pragma once

#include <cstdint>

#include "async/task.h"
#include "base/random.h"
#include "sim/world.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation::internal {

// Lifetime  Of one run; ends before its world.
// Runs on   Outside all hosts; its requests run on them.
class Splitter {
public:
    Splitter(sim::World& world, Fleet& fleet, std::uint64_t seed)
        : world_(world), fleet_(fleet), random_(seed) {}

    // Sends a request to some node a few times a second, until stop().
    void start();
    void stop() { is_stopped_ = true; }

private:
    sim::World& world_;
    Fleet& fleet_;
    Random random_;
    bool is_stopped_ = false;
};

}  // namespace kvstore::simulation::internal
