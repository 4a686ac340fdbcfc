// The world of one core: four doors, the run queue and the other cores. Everything above sees the world through
// this.
#pragma once

#include "async/scheduler.h"
#include "env/clock.h"
#include "env/cores.h"
#include "env/disk.h"
#include "env/entropy.h"
#include "env/network.h"

namespace kvstore::env {

// Lifetime  Owned by the runtime (posix or sim); outlives everything built on it.
struct Env {
    async::Scheduler& scheduler;
    Clock& clock;
    Disk& disk;
    Network& network;
    Entropy& entropy;
    Cores& cores;
};

}  // namespace kvstore::env
