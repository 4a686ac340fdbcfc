#include "backup/internal/step_runner.h"

#include <chrono>

namespace kvstore::backup {

async::Deadline StepRunner::deadline() const {
    constexpr Duration kShardTimeout = std::chrono::seconds(5);
    return async::Deadline::after(env().clock.now(), kShardTimeout);
}

Status StepRunner::check() const {
    return worker_.is_stopping()
               ? Status(Code::kUnavailable, "backup work has stopped on this node")
               : Status();
}

async::Task<Status> StepRunner::sleep(Duration span) {
    co_await worker_.sleep(span);
    co_return check();
}

// A deadline in the RetryPolicy would give up one pause before the timeout.
bool StepRunner::note_attempt(std::uint64_t step, MonotonicTime began, const Status& outcome) {
    if (env().clock.now() - began >= timeout_) {
        return false;
    }
    switch (outcome.code()) {
        case Code::kNotLeader:
        case Code::kMoved:
        case Code::kUnavailable:
        case Code::kOverloaded:
        case Code::kDeadlineExceeded:
        case Code::kIoError:
        case Code::kLocked: troubles_[step] = outcome; return true;
        default: return false;
    }
}

}  // namespace kvstore::backup
