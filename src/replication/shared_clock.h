// The node's time for a core that reads the shard of another.
//
// Each core reads its clock once a turn, so the core with the older turn is behind. Cores with
// shards therefore mark the newest moment that they have used, and no reader goes by an earlier
// one. Otherwise a key that ran out on one core could live again on another.
#pragma once

#include <atomic>
#include <cstdint>
#include <limits>

#include "base/time.h"
#include "env/clock.h"

namespace kvstore::replication {

// Runs on   Any core, with its own clock. Only the main core sets the date.
class SharedClock {
public:
    // As NodeClock::counted() and NodeClock::wall_ms().
    [[nodiscard]] MonotonicTime counted(const env::Clock& own) const;
    [[nodiscard]] std::uint64_t wall_ms(const env::Clock& own) const;
    // As NodeClock::earliest_ms() on the main core, at the moment `counted`.
    [[nodiscard]] std::uint64_t earliest_ms(MonotonicTime counted) const;
    // How far `own` is behind the mark. Rounded up, so that no key shows more time left than it was
    // given.
    [[nodiscard]] std::uint64_t lag_ms(const env::Clock& own) const;

    void mark(MonotonicTime counted) {
        MonotonicTime marked = mark_.load(std::memory_order_relaxed);
        while (counted > marked && !mark_.compare_exchange_weak(marked, counted)) {
        }
    }
    // The node's date is `wall_ms` at the moment `counted`, and no earlier than `earliest_ms`.
    void set_date(std::uint64_t wall_ms, std::uint64_t earliest_ms, MonotonicTime counted);

private:
    static constexpr std::int64_t kUnknown = std::numeric_limits<std::int64_t>::min();

    alignas(64) std::atomic<MonotonicTime> mark_;
    std::atomic<std::int64_t> offset_ms_ = 0;  // of the date, ahead of counted time
    std::atomic<std::int64_t> earliest_offset_ms_ = kUnknown;
};

}  // namespace kvstore::replication
