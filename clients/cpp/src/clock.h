#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

#include "kvstore/options.h"

namespace kvstore::detail {

using Duration = std::chrono::nanoseconds;
using Seconds = std::chrono::seconds;

// A monotonic clock that goes on while the machine sleeps, as the server's leases do.
struct Clock {
    using duration = Duration;
    using time_point = std::chrono::time_point<Clock>;
    static time_point now();
};
using Time = Clock::time_point;

// Limits a user's span so that sums of times cannot overflow.
inline Duration bounded(Milliseconds span) {
    return std::clamp<Milliseconds>(span, Milliseconds(0), std::chrono::years(20));
}

inline Milliseconds time_until(Time time) {
    return std::max(Milliseconds(0), std::chrono::ceil<Milliseconds>(time - Clock::now()));
}

std::uint64_t random_below(std::uint64_t bound);
// A random pause, whose bound doubles with each failure from 20 ms to 1 s.
Duration backoff(unsigned failures);
// Blocks until `time`, or until `stop` is requested.
void pause_until(Time time, const std::stop_token& stop);

std::int64_t wall_ms();
// A UUID of version 7.
std::string make_request_id(std::int64_t time_ms);

}  // namespace kvstore::detail
