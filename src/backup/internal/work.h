// Long work that can be told to stop, and that waits out failures which may pass.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <type_traits>
#include <vector>

#include "async/deadline.h"
#include "async/sync.h"
#include "async/task.h"
#include "backup/base/object_store.h"
#include "base/status.h"
#include "env/env.h"

namespace kvstore::backup {

[[nodiscard]] inline Status status_of(const Status& status) {
    return status;
}
template <typename T>
[[nodiscard]] Status status_of(const Result<T>& result) {
    return result.status();
}

// Lifetime  Outlives the coroutines that use it.
// Runs on   The home core.
class Work {
public:
    // One step is tried for as long as `patience`.
    Work(env::Env& env, Duration patience) : env_(env), patience_(patience) {}
    Work(const Work&) = delete;
    Work& operator=(const Work&) = delete;
    ~Work() = default;

    [[nodiscard]] env::Env& env() const { return env_; }
    // For one call to a shard.
    [[nodiscard]] async::Deadline deadline() const;

    // Ends pauses, and the calls to `stores`.
    void stop();
    [[nodiscard]] bool is_stopped() const { return is_stopped_; }
    // Errors: kUnavailable: it is stopped.
    [[nodiscard]] Status check() const;
    async::Task<Status> pause(Duration span);

    // Why its oldest waiting step waits; ok: none does.
    [[nodiscard]] Status trouble() const {
        return troubles_.empty() ? Status() : troubles_.begin()->second;
    }

    // Runs the task that `step` makes, until it works or waiting is of no use.
    // Requires: repeating it does no harm. `step` is no coroutine itself.
    template <typename Step>
    std::invoke_result_t<Step> insist(Step step) {
        constexpr Duration kPauseMax = std::chrono::seconds(2);
        const MonotonicTime began = env_.clock.now();
        const std::uint64_t number = ++step_count_;
        KVSTORE_CO_TRY_OK(check());
        for (Duration wait = std::chrono::milliseconds(50);; wait = std::min(2 * wait, kPauseMax)) {
            auto outcome = co_await step();
            Status paused = status_of(outcome);
            const bool tries_again = may_pass(paused) && env_.clock.now() - began < patience_;
            if (tries_again) {
                troubles_[number] = paused;
                paused = co_await pause(wait);
            }
            if (!tries_again || !paused.ok()) {
                troubles_.erase(number);
                co_return outcome;
            }
        }
    }

    std::vector<ObjectStore*> stores;

private:
    [[nodiscard]] static bool may_pass(const Status& why);

    env::Env& env_;
    Duration patience_;
    bool is_stopped_ = false;
    std::vector<async::Event*> pauses_;
    std::uint64_t step_count_ = 0;
    std::map<std::uint64_t, Status> troubles_;
};

}  // namespace kvstore::backup
