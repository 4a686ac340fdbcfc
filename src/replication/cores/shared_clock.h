// The node's time for the cores that have no NodeClock.
//
// Each core reads its clock once a turn, so the core with the older turn is behind. The home core
// therefore marks the newest moment that it has used, and no core goes by an earlier one. Otherwise
// a key that ran out on one core could live again on another.
#pragma once

#include <atomic>
#include <cstdint>

#include "base/time.h"
#include "env/clock.h"

namespace kvstore::replication {

// Runs on   The home core writes; any core reads, with its own clock.
class SharedClock {
public:
    // As NodeClock::counted() and NodeClock::wall_ms().
    [[nodiscard]] MonotonicTime counted(const env::Clock& own) const;
    [[nodiscard]] std::uint64_t wall_ms(const env::Clock& own) const;

    void mark(MonotonicTime counted) {
        if (counted > mark_.load(std::memory_order_relaxed)) {
            mark_.store(counted, std::memory_order_release);
        }
    }
    // The node's date is `wall_ms` at the moment `counted`.
    void set_date(std::uint64_t wall_ms, MonotonicTime counted);

private:
    alignas(64) std::atomic<MonotonicTime> mark_;
    std::atomic<std::int64_t> offset_ms_ = 0;  // of the date, ahead of counted time
};

}  // namespace kvstore::replication
