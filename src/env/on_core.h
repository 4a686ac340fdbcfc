// Awaits a task, or the result of a function, on another core.
//
// A visit costs two posts. Requests that come by the thousand go through a CoreLink (core_link.h).
#pragma once

#include <optional>
#include <type_traits>
#include <utility>

#include "async/sync.h"
#include "async/task.h"
#include "env/env.h"

namespace kvstore::env {
namespace internal {

template <typename T>
struct Visit {
    std::optional<async::Task<T>> task;
    std::optional<T> result;
    Cores& there;
    CoreId caller;
    async::OneShot<bool> done;
};

template <typename T>
async::Task<void> carry_out(Visit<T>* visit) {
    T result = co_await *std::move(visit->task);
    visit->result.emplace(std::move(result));
    visit->task.reset();  // its parameters end on the core that used them
    visit->there.post(visit->caller, [visit] { visit->done.set(/*value=*/true); });
}

template <typename Function>
async::Task<std::invoke_result_t<Function&>> evaluate(Function function) {
    co_return function();
}

}  // namespace internal

// Runs `task` on `core`, behind everything that the calling core has posted there. The caller goes
// on behind everything that `core` has posted to it by the end of the task.
// Requires: making the task has touched nothing of `core`, as holds for every coroutine.
template <typename T>
async::Task<T> on_core(Env* env, CoreId core, async::Task<T> task) {
    if (core == env->cores.self()) {
        co_return co_await std::move(task);
    }
    internal::Visit<T> visit{.task = std::move(task),
                             .result = std::nullopt,
                             .there = env->cores.env_of(core).cores,
                             .caller = env->cores.self(),
                             .done = async::OneShot<bool>(env->scheduler)};
    env->cores.post(core, [&visit] { async::spawn(internal::carry_out(&visit)); });
    co_await visit.done;
    co_return *std::move(visit.result);
}

// As on_core(), for a plain function that returns a value.
template <typename Function>
async::Task<std::invoke_result_t<Function&>> call_on_core(Env* env,
                                                          CoreId core,
                                                          Function function) {
    return on_core(env, core, internal::evaluate(std::move(function)));
}

}  // namespace kvstore::env
