// Notices a leader that commits nothing although it has entries to commit.
//
// Followers with full or hung disks still answer heartbeats. The leader then keeps its place, and
// its clients would wait for ever.
#pragma once

#include <chrono>

#include "base/id.h"
#include "base/time.h"

namespace kvstore::replication {

class CommitWatch {
public:
    // Below the time that another node waits for the outcome of a forwarded command.
    static constexpr Duration kTimeout = std::chrono::seconds(8);

    // Counts ticks, so that a pause of this process does not look like one of the others.
    void tick(Duration span, Index commit, bool is_waiting) {
        waited_ = is_waiting && commit == commit_ ? waited_ + span : Duration();
        commit_ = commit;
    }
    [[nodiscard]] bool is_stuck() const { return waited_ >= kTimeout; }

private:
    Index commit_;
    Duration waited_{};
};

}  // namespace kvstore::replication
