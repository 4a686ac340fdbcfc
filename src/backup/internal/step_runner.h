// Runs the steps of long backup work, and retries those that fail temporarily.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <type_traits>

#include "async/deadline.h"
#include "base/status.h"
#include "env/retry.h"
#include "env/worker.h"

namespace kvstore::backup {

// Lifetime  Outlives the coroutines and repositories that use it.
// Runs on   The main core.
// Never     Starts a step after its worker was asked to stop.
class StepRunner {
public:
    // A step is not retried once `timeout` has passed since its first attempt.
    StepRunner(env::Env& env, Duration timeout) : worker_(env), timeout_(timeout) {}
    ~StepRunner() { KVSTORE_ASSERT(troubles_.empty()); }

    [[nodiscard]] env::Worker& worker() { return worker_; }
    [[nodiscard]] const env::Worker& worker() const { return worker_; }
    [[nodiscard]] env::Env& env() const { return worker_.env(); }
    // For one call to a shard.
    [[nodiscard]] async::Deadline deadline() const;
    // Errors: kUnavailable: the worker is stopping.
    [[nodiscard]] Status check() const;
    // Errors: those of check(), without waiting.
    async::Task<Status> sleep(Duration span);

    // The last error of the oldest step that is being retried; ok: there is none.
    [[nodiscard]] Status trouble() const {
        return troubles_.empty() ? Status() : troubles_.begin()->second;
    }

    // Runs the task that `step` makes of `args`, until it succeeds or waiting is of no use.
    // Requires: the step is idempotent. A lambda as `step` is no coroutine itself.
    template <typename Step, typename... Args>
    std::invoke_result_t<Step&, Args&...> retry(Step step, Args... args) {
        const MonotonicTime began = env().clock.now();
        const std::uint64_t number = ++step_count_;
        KVSTORE_CO_TRY_OK(check());
        for (env::Retry backoff(worker_, env::RetryPolicy());;) {
            auto outcome = co_await std::invoke(step, args...);
            const bool is_retryable = note_attempt(number, began, outcome);
            const bool tries_again = co_await backoff.wait_if(is_retryable);
            if (!tries_again) {
                troubles_.erase(number);
                co_return outcome;
            }
        }
    }

private:
    // Returns: whether the step may be retried.
    bool note_attempt(std::uint64_t step, MonotonicTime began, const Status& outcome);
    template <typename T>
    bool note_attempt(std::uint64_t step, MonotonicTime began, const Result<T>& outcome) {
        return note_attempt(step, began, outcome.status());
    }

    env::Worker worker_;
    Duration timeout_;
    std::uint64_t step_count_ = 0;
    std::map<std::uint64_t, Status> troubles_;  // by the number of the step
};

}  // namespace kvstore::backup
