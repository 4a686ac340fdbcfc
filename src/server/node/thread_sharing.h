// Decides whether the worker cores run on the main core's thread (docs/adr/0122-cores-share-a-thread.md).
//
// Work that passes between two threads costs a wake-up, and divides their batches. That pays only
// if the threads run at the same time. So the cores share one thread while the node has little to
// do, and while it gets less than one CPU although its threads wait for more.
#pragma once

#include <cstdint>
#include <optional>

#include "config/placement.h"

namespace kvstore::server {

// Runs on   Any core; a state machine without a clock. It counts time in calls of update().
class ThreadSharing {
public:
    // Times are shares of the time since the last call.
    struct Usage {
        double busy = 0;               // of all threads together, including `waited`
        double waited = 0;             // for a CPU
        std::optional<double> idle{};  // of all CPUs together; nullopt: not measured
    };

    explicit ThreadSharing(config::Placement placement) : placement_(placement) {}

    void update(const Usage& usage);
    [[nodiscard]] bool is_shared() const { return is_shared_; }

private:
    void update_shared(const Usage& usage);
    void update_separate(const Usage& usage);

    const config::Placement placement_;
    bool is_shared_ = false;
    std::uint32_t calm_count_ = 0;
    std::uint32_t crowded_count_ = 0;
    std::uint32_t idle_cpu_count_ = 0;
    // After a shortage of CPUs, load alone does not separate the cores for this long.
    std::uint32_t hold_left_ = 0;
    std::uint32_t last_hold_ = 0;
    std::uint32_t since_hold_ = 0;
};

}  // namespace kvstore::server
