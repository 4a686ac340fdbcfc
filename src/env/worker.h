// Background work that can be woken and stopped.
#pragma once

#include <cstdint>
#include <map>

#include "async/sync.h"
#include "async/task.h"
#include "base/callback.h"
#include "env/env.h"
#include "env/timer.h"

namespace kvstore::env {

// Ends one coroutine's wait. A notification that comes before the wait is kept.
//
// Lifetime  Outlives the wait. One coroutine waits at a time.
// Runs on   One core.
class Signal {
public:
    explicit Signal(Env& env) : clock_(env.clock), event_(env.scheduler), timer_(env.clock) {}

    void notify() { event_.set(); }
    // Suspends: until notify(), or for `span` at most. Returns: whether it was notified.
    async::Task<bool> wait(Duration span);

private:
    Clock& clock_;
    async::Event event_;
    Timer timer_;
};

// Runs the background tasks of a component, and stops them without waiting for their pauses:
//
//     for (bool goes_on = true; goes_on;) {
//         co_await run_maintenance();
//         goes_on = co_await worker_.sleep(kPollInterval);
//     }
//
// Work in a caller's own coroutine can use a Worker without tasks as its stop request.
//
// Lifetime    Outlives its sleepers and listeners. If it has tasks, stop() before destruction.
// Runs on     One core.
// Invariants  once it is stopping, it stays so, and no pause suspends
class Worker {
public:
    // Runs its action when the stop is requested, or at once if it has been.
    class StopListener {
    public:
        // The action must not create or destroy a listener of the same worker.
        StopListener(Worker& worker, Callback<void()> action);
        StopListener(const StopListener&) = delete;
        StopListener& operator=(const StopListener&) = delete;
        ~StopListener() { worker_.stop_actions_.erase(number_); }

    private:
        Worker& worker_;
        const std::uint64_t number_;
    };

    explicit Worker(Env& env) : env_(env), gate_(env.scheduler), wake_up_(env) {}
    Worker(const Worker&) = delete;
    Worker& operator=(const Worker&) = delete;
    ~Worker() { KVSTORE_ASSERT(stop_actions_.empty()); }

    [[nodiscard]] Env& env() const { return env_; }

    // Returns: false after stop(), which drops the task unstarted.
    bool spawn(async::Task<void> task) { return gate_.spawn(std::move(task)); }
    // For calls that stop() must wait for, although they run in the caller's coroutine.
    [[nodiscard]] async::Gate& gate() { return gate_; }

    // Suspends: for `span`, or until the stop is requested. Returns: whether to go on.
    async::Task<bool> sleep(Duration span);
    // As sleep(), but wake() ends it too. Requires: one task waits at a time.
    async::Task<bool> wait(Duration span);
    // Ends the current wait(), or else the next.
    void wake() { wake_up_.notify(); }

    [[nodiscard]] bool is_stopping() const { return is_stopping_; }
    // Ends all pauses, and calls the listeners. Tasks can still be spawned.
    void request_stop();
    // Requests the stop. Suspends: until all tasks have ended.
    async::Task<void> stop();

private:
    Env& env_;
    async::Gate gate_;
    Signal wake_up_;
    std::map<std::uint64_t, Callback<void()>> stop_actions_;  // by the number of their listener
    std::uint64_t listener_count_ = 0;
    bool is_stopping_ = false;
};

}  // namespace kvstore::env
