#include "clock.h"

#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <mutex>

#include <unistd.h>

namespace kvstore::detail {
namespace {

// Keeps no state, so a forked process cannot repeat its parent's request ids.
std::uint64_t random_bits() {
    std::uint64_t bits = 0;
    if (::getentropy(&bits, sizeof bits) != 0) {
        std::perror("kvstore: request ids need the system call getrandom");
        std::abort();
    }
    return bits;
}

}  // namespace

Time Clock::now() {
    timespec time{};
    ::clock_gettime(CLOCK_BOOTTIME, &time);
    return Time(Seconds(time.tv_sec) + Duration(time.tv_nsec));
}

std::uint64_t random_below(std::uint64_t bound) {
    return bound <= 1 ? 0 : random_bits() % bound;
}

Duration backoff(unsigned failures) {
    const std::uint64_t half_us = std::min(10'000U << std::min(failures, 6U), 500'000U);
    return std::chrono::microseconds(half_us + random_below(half_us));
}

void pause_until(Time time, const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait_for(lock, stop, time - Clock::now(), [] { return false; });
}

std::int64_t wall_ms() {
    return std::chrono::system_clock::now().time_since_epoch() / Milliseconds(1);
}

std::string make_request_id(std::int64_t time_ms) {
    const std::uint64_t high =
        static_cast<std::uint64_t>(time_ms) << 16U | 0x7000U | random_bits() >> 52U;
    const std::uint64_t low = 1ULL << 63U | random_bits() >> 2U;
    std::string id;
    for (unsigned digit = 0; digit < 32; ++digit) {
        if (digit == 8 || digit == 12 || digit == 16 || digit == 20) {
            id += '-';
        }
        id += "0123456789abcdef"[(digit < 16 ? high : low) >> (60 - digit % 16 * 4) & 15U];
    }
    return id;
}

}  // namespace kvstore::detail
