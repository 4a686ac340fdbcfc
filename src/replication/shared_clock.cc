#include "replication/shared_clock.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>

#include "replication/planted_bugs.h"

namespace kvstore::replication {
namespace {

std::int64_t whole_ms(MonotonicTime time) {
    return std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch()).count();
}

}  // namespace

MonotonicTime SharedClock::counted(const env::Clock& own) const {
    if (planted_bug(bugs::kCoreUsesItsOwnClock)) {
        return own.boot_now();
    }
    return std::max(own.boot_now(), mark_.load(std::memory_order_acquire));
}

std::uint64_t SharedClock::wall_ms(const env::Clock& own) const {
    const auto own_ms = static_cast<std::int64_t>(to_unix_ms(own.wall_now()));
    const std::int64_t told_ms = whole_ms(own.boot_now()) + offset_ms_;
    // Rounding alone makes the two differ by a millisecond, and the wall clock is the exact one.
    const std::int64_t date = std::abs(own_ms - told_ms) <= 1 ? own_ms : told_ms;
    return static_cast<std::uint64_t>(std::max<std::int64_t>(date, 0)) + lag_ms(own);
}

std::uint64_t SharedClock::lag_ms(const env::Clock& own) const {
    const auto lag = std::chrono::ceil<std::chrono::milliseconds>(counted(own) - own.boot_now());
    return static_cast<std::uint64_t>(lag.count());
}

std::uint64_t SharedClock::earliest_ms(MonotonicTime counted) const {
    const std::int64_t offset = earliest_offset_ms_;
    return offset == kUnknown
               ? 0
               : static_cast<std::uint64_t>(std::max<std::int64_t>(whole_ms(counted) + offset, 0));
}

void SharedClock::set_date(std::uint64_t wall_ms,
                           std::uint64_t earliest_ms,
                           MonotonicTime counted) {
    offset_ms_ = static_cast<std::int64_t>(wall_ms) - whole_ms(counted);
    earliest_offset_ms_ =
        earliest_ms == 0 ? kUnknown : static_cast<std::int64_t>(earliest_ms) - whole_ms(counted);
}

}  // namespace kvstore::replication
