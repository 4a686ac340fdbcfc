// A timer with an owner.
#pragma once

#include <utility>

#include "base/time.h"
#include "env/clock.h"

namespace kvstore::env {

// Runs one action later. Destroying the timer cancels the action, so the action may refer to the
// timer's owner.
//
// Lifetime  Ends before its clock. The action may restart or destroy the timer.
// Runs on   The core of its clock.
class Timer {
public:
    explicit Timer(Clock& clock) : clock_(clock) {}
    Timer(const Timer&) = delete;
    Timer& operator=(const Timer&) = delete;
    ~Timer() { cancel(); }

    // Calls `action` once, not before `when`. Replaces an action that is still waiting.
    template <typename Action>
    void start(MonotonicTime when, Action action) {
        cancel();
        id_ = clock_.start_timer(when, [this, action = std::move(action)]() mutable {
            id_ = TimerId();
            action();
        });
    }

    void cancel() {
        if (is_running()) {
            clock_.cancel_timer(std::exchange(id_, TimerId()));
        }
    }

    [[nodiscard]] bool is_running() const { return id_ != TimerId(); }

private:
    Clock& clock_;
    TimerId id_;
};

}  // namespace kvstore::env
