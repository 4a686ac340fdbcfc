// env::Worker is tested here because it needs a clock that a test can advance.
#include "env/worker.h"

#include <gtest/gtest.h>

#include "env/retry.h"
#include "sim/world.h"

namespace kvstore::sim {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

class BackgroundWorker : public ::testing::Test {
protected:
    async::Task<void> count_sleeps() {
        for (bool goes_on = true; goes_on; ++round_count_) {
            goes_on = co_await worker_.sleep(hours(1));
        }
    }
    async::Task<void> count_waits() {
        for (bool goes_on = true; goes_on; ++round_count_) {
            goes_on = co_await worker_.wait(hours(1));
        }
    }

    World world_{1};
    Host& host_ = world_.add_host("n1");
    env::Worker worker_{host_.env()};
    int round_count_ = 0;
};

TEST_F(BackgroundWorker, StopsWithoutWaitingForPauses) {
    worker_.spawn(count_sleeps());
    worker_.spawn(count_waits());
    const MonotonicTime began = world_.now();

    world_.block_on(host_, worker_.stop());

    EXPECT_EQ(round_count_, 2);
    EXPECT_LT(world_.now() - began, seconds(1));
    EXPECT_FALSE(worker_.spawn(count_sleeps()));
}

TEST_F(BackgroundWorker, WakesOnlyAWaitAndKeepsAnEarlyWakeUp) {
    worker_.wake();
    worker_.spawn(count_sleeps());
    worker_.spawn(count_waits());
    world_.run_for(seconds(1));
    EXPECT_EQ(round_count_, 1);

    worker_.wake();
    world_.run_for(seconds(1));

    EXPECT_EQ(round_count_, 2);
    world_.block_on(host_, worker_.stop());
}

TEST_F(BackgroundWorker, CallsEachLivingListenerOnce) {
    int calls = 0;
    {
        const env::Worker::StopListener gone(worker_, [&calls] { calls += 100; });
    }
    const env::Worker::StopListener early(worker_, [&calls] { ++calls; });

    worker_.request_stop();
    worker_.request_stop();
    const env::Worker::StopListener late(worker_, [&calls] { ++calls; });

    EXPECT_EQ(calls, 2);
}

TEST_F(BackgroundWorker, EndsTheAttemptsOfARetry) {
    env::Retry retry(worker_, {.pause_first = hours(1), .pause_max = hours(1)});
    env::Timer timer(host_.env().clock);
    timer.start(host_.env().clock.now() + seconds(1), [this] { worker_.request_stop(); });
    const MonotonicTime began = world_.now();

    EXPECT_FALSE(world_.block_on(host_, retry.wait_if(/*is_temporary=*/true)));
    EXPECT_LT(world_.now() - began, seconds(2));
}

}  // namespace
}  // namespace kvstore::sim
