#include <chrono>
#include <future>
#include <thread>
#include <utility>

#include <gtest/gtest.h>

#include "env/on_core.h"
#include "posix/runtime.h"

namespace kvstore::posix {
namespace {

using std::chrono::milliseconds;

constexpr env::CoreId kWorker{1};

async::Task<bool> runs_on_this_thread(env::Env* env) {
    const auto tell = [] {
        return std::this_thread::get_id();
    };
    const std::thread::id there = co_await env::call_on_core(env, kWorker, tell);
    co_return there == std::this_thread::get_id();
}

async::Task<void> make_guest(env::Env* env) {
    env->cores.share_thread(kWorker, /*is_shared=*/true);
    for (bool is_guest = false; !is_guest;) {
        is_guest = co_await runs_on_this_thread(env);
    }
}

class SharedThread : public testing::Test {
protected:
    Runtime runtime_{{.cores = 3}};
    env::Env* env_ = &runtime_.env();
};

TEST_F(SharedThread, RunsACoreUntilItIsReleased) {
    const auto test = [](env::Env* env) -> async::Task<bool> {
        co_await make_guest(env);
        env->cores.share_thread(kWorker, /*is_shared=*/false);
        co_return co_await runs_on_this_thread(env);
    };

    EXPECT_FALSE(runtime_.block_on(test(env_)));
}

TEST_F(SharedThread, ReleasesItsGuestsWhenTheMainLoopEnds) {
    runtime_.block_on(make_guest(env_));

    std::promise<void> ran;
    env_->cores.post(kWorker, [&ran] { ran.set_value(); });

    EXPECT_EQ(ran.get_future().wait_for(std::chrono::minutes(1)), std::future_status::ready);
}

// The main core has no timer here, so only the guest's timer and the other thread can wake it.
TEST_F(SharedThread, WakesForAGuestsTimerAndForAPostFromAnotherThread) {
    const auto sleep_and_visit = [](env::Env* guest) -> async::Task<int> {
        co_await guest->clock.sleep(milliseconds(2));
        const auto answer_late = [] {
            std::this_thread::sleep_for(milliseconds(2));
            return 42;
        };
        co_return co_await env::call_on_core(guest, env::CoreId(2), answer_late);
    };
    const auto test = [](env::Env* env, async::Task<int> visit) -> async::Task<int> {
        co_await make_guest(env);
        co_return co_await env::on_core(env, kWorker, std::move(visit));
    };

    EXPECT_EQ(runtime_.block_on(test(env_, sleep_and_visit(&env_->cores.env_of(kWorker)))), 42);
}

TEST_F(SharedThread, DoesNotWaitForACoreThatIsStuck) {
    std::promise<void> release;
    env_->cores.post(kWorker, [released = release.get_future()] { released.wait(); });
    const auto test = [](env::Env* env, std::promise<void>* stuck) -> async::Task<bool> {
        env->cores.share_thread(kWorker, /*is_shared=*/true);
        co_await env->clock.sleep(milliseconds(1));
        env->cores.share_thread(kWorker, /*is_shared=*/false);
        stuck->set_value();
        co_return co_await runs_on_this_thread(env);
    };

    EXPECT_FALSE(runtime_.block_on(test(env_, &release)));
}

TEST_F(SharedThread, CountsTheTimeOfAGuestsTurnOnlyForTheGuest) {
    static constexpr Duration kTurn = milliseconds(50);
    const auto test = [](env::Env* env) -> async::Task<void> {
        co_await make_guest(env);
        const auto work = [] {
            std::this_thread::sleep_for(kTurn);
            return true;
        };
        co_await env::call_on_core(env, kWorker, work);
        co_await async::next_turn(env->scheduler);
    };
    const auto began = std::chrono::steady_clock::now();
    const Duration before = env_->cores.busy_time(env::kHomeCore);

    runtime_.block_on(test(env_));

    const Duration passed = std::chrono::steady_clock::now() - began;
    EXPECT_GE(env_->cores.busy_time(kWorker), kTurn);
    EXPECT_LE(env_->cores.busy_time(env::kHomeCore) - before, passed - kTurn);
}

}  // namespace
}  // namespace kvstore::posix
