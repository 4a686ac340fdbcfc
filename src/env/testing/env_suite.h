// What every implementation of env must do, as test suites that each implementation runs over a
// fixture of its own:
//
//     class SimEnv {                       // the fixture concept
//     public:
//         env::Env& env();                 // one core; a disk with an empty root folder
//         template <typename T>
//         T block_on(async::Task<T> task); // drives the core until the task ends
//         std::string host();              // where this core's listeners are reached
//     };
//     INSTANTIATE_TYPED_TEST_SUITE_P(Sim, EnvDiskSuite, SimEnv);
//
// The fixture is made anew for each test.
#pragma once

#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include <gtest/gtest.h>

#include "async/sync.h"
#include "async/task.h"
#include "base/callback.h"
#include "env/env.h"

namespace kvstore::env {

// Runs until `is_done`, or for a minute of the clock. Returns: whether it is done.
inline async::Task<bool> wait_until(Clock* clock, Callback<bool()> is_done) {
    const MonotonicTime limit = clock->now() + std::chrono::minutes(1);
    while (!is_done()) {
        if (clock->now() > limit) {
            co_return false;
        }
        co_await clock->sleep(std::chrono::microseconds(200));
    }
    co_return true;
}

// Runs the task of `work` in a later turn of `core`, which may be the caller's own.
// Suspends: until it has ended.
inline async::Task<void> run_on_core(Env* env, CoreId core, CoreWork work) {
    const auto visit = [](Env* there,
                          CoreWork* job,
                          CoreId caller,
                          async::OneShot<bool>* end) -> async::Task<void> {
        co_await (*job)(there);
        there->cores.post(caller, [end] { end->set(/*value=*/true); });
    };
    async::OneShot<bool> done(env->scheduler);
    env->cores.post(core, [&, there = &env->cores.env_of(core), caller = env->cores.self()] {
        async::spawn(visit(there, &work, caller, &done));
    });
    co_await done;
}

// Runs `task` on another core of the fixture `home`.
template <typename Fixture, typename T>
T block_on_core(Fixture& home, CoreId core, async::Task<T> task) {
    if constexpr (std::is_void_v<T>) {
        home.block_on(
            run_on_core(&home.env(), core, [&task](Env* /*env*/) { return std::move(task); }));
    } else {
        const auto keep = [](async::Task<T> work, std::optional<T>* to) -> async::Task<void> {
            to->emplace(co_await std::move(work));
        };
        std::optional<T> result;
        block_on_core(home, core, keep(std::move(task), &result));
        return *std::move(result);
    }
}

template <typename Fixture>
class EnvSuite : public ::testing::Test {
protected:
    [[nodiscard]] Env& env() { return fixture_.env(); }
    [[nodiscard]] std::string host() { return fixture_.host(); }

    template <typename T>
    T run(async::Task<T> task) {
        return fixture_.block_on(std::move(task));
    }
    [[nodiscard]] bool run_until(Callback<bool()> is_done) {
        return run(wait_until(&env().clock, std::move(is_done)));
    }

private:
    Fixture fixture_;
};

}  // namespace kvstore::env
