#include "kv/types/request_meter.h"

#include <chrono>

#include <gtest/gtest.h>

namespace kvstore::kv {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

// Its now() stands still during an iteration, as that of a real core does.
class IterationClock final : public env::Clock {
public:
    [[nodiscard]] MonotonicTime now() const override { return iteration_start; }
    [[nodiscard]] MonotonicTime read_boot_time() const override {
        ++reading_count;
        return iteration_start + elapsed;
    }
    [[nodiscard]] WallTime wall_now() const override { return {}; }
    env::TimerId start_timer(MonotonicTime /*when*/, Callback<void()> /*action*/) override {
        return {};
    }
    bool cancel_timer(env::TimerId /*timer*/) override { return false; }

    MonotonicTime iteration_start{seconds(1)};
    Duration elapsed{};
    mutable unsigned reading_count = 0;
};

TEST(RequestTimer, TimesEachRequestAtALowRate) {
    IterationClock clock;
    RequestTimer timer;
    for (const Duration elapsed : {microseconds(3), microseconds(70), microseconds(9)}) {
        clock.iteration_start += RequestTimer::kReadingAgeMax;
        clock.elapsed = elapsed;
        EXPECT_EQ(timer.since(clock, clock.now()), elapsed);
    }
}

TEST(RequestTimer, SamplesTheLastIterationUnderLoadAndMissesNoWait) {
    IterationClock clock;
    clock.elapsed = microseconds(5);
    RequestTimer timer;
    for (unsigned i = 0; i < 10 * RequestTimer::kRequestsPerReading; ++i) {
        const Duration wait = i * milliseconds(1);
        EXPECT_EQ(timer.since(clock, clock.now() - wait), wait + microseconds(5));
    }
    EXPECT_EQ(clock.reading_count, 10U);
}

}  // namespace
}  // namespace kvstore::kv
