// How the background jobs of this module wait, and how they are stopped.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "async/sync.h"
#include "base/callback.h"
#include "env/env.h"
#include "env/timer.h"

namespace kvstore::feeds {

// Ends one coroutine's wait. A notification that comes before the wait is kept.
class Signal {
public:
    explicit Signal(env::Env& env) : clock_(env.clock), event_(env.scheduler), timer_(env.clock) {}

    void notify() { event_.set(); }
    // Suspends: until notify(), or for `span` at most.
    async::Task<void> wait(Duration span) {
        timer_.start(clock_.now() + span, [this] { event_.set(); });
        co_await event_;
        timer_.cancel();
        event_.reset();
    }

private:
    env::Clock& clock_;
    async::Event event_;
    env::Timer timer_;
};

// Lifetime  Outlives its listeners.
class Stop {
public:
    // Runs its action once the stop is requested, if it still exists then.
    class Listener {
    public:
        // The action must not create or destroy a listener.
        Listener(Stop& stop, Callback<void()> action)
            : stop_(stop), number_(++stop.listener_count_) {
            if (stop.is_requested_) {
                action();
            }
            stop.actions_.emplace(number_, std::move(action));
        }
        Listener(const Listener&) = delete;
        Listener& operator=(const Listener&) = delete;
        ~Listener() { stop_.actions_.erase(number_); }

    private:
        Stop& stop_;
        const std::uint64_t number_;
    };

    [[nodiscard]] bool is_requested() const { return is_requested_; }
    void request() {
        if (!std::exchange(is_requested_, true)) {
            for (auto& [number, action] : actions_) {
                action();
            }
        }
    }
    // Suspends: for `span`, or until the stop is requested. Returns: whether to go on.
    async::Task<bool> sleep(env::Env* env, Duration span) {
        Signal signal(*env);
        const Listener listener(*this, [&signal] { signal.notify(); });
        co_await signal.wait(span);
        co_return !is_requested_;
    }

private:
    std::map<std::uint64_t, Callback<void()>> actions_;
    std::uint64_t listener_count_ = 0;
    bool is_requested_ = false;
};

}  // namespace kvstore::feeds
