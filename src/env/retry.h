// The pauses between the attempts of an operation: exponential backoff with jitter, a limit of
// attempts and a deadline. The caller decides which failures are worth another attempt:
//
//     Retry retry(env, {.deadline = deadline});
//     while (true) {
//         const Status sent = co_await send();
//         const bool tries_again = co_await retry.wait_if(sent.code() == Code::kUnavailable);
//         if (!tries_again) {
//             co_return sent;
//         }
//     }
#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>

#include "async/deadline.h"
#include "async/task.h"
#include "env/env.h"

namespace kvstore::env {

class Worker;

struct RetryPolicy {
    // The bound of a pause doubles from the first to the largest. A pause lasts between half of
    // its bound and all of it, so that callers that failed together do not retry together.
    Duration pause_first = std::chrono::milliseconds(50);
    Duration pause_max = std::chrono::seconds(2);
    std::uint32_t attempts_max = std::numeric_limits<std::uint32_t>::max();  // the first counts
    async::Deadline deadline{};
};

// Lifetime  One operation. The env outlives it.
// Never     Pauses up to or beyond the deadline.
class Retry {
public:
    Retry(Env& env, RetryPolicy policy);
    // A stop of the worker ends the pause and the attempts. The worker outlives it.
    Retry(Worker& worker, RetryPolicy policy);

    // Counts a failed attempt. Returns: the pause before the next; nullopt: there is to be none.
    [[nodiscard]] std::optional<Duration> take_pause();
    // Suspends: for take_pause(), if the failure `is_temporary`. Returns: whether to try again.
    async::Task<bool> wait_if(bool is_temporary);

private:
    Env& env_;
    Worker* worker_ = nullptr;
    RetryPolicy policy_;  // `pause_first` and `attempts_max` are those that are left
};

}  // namespace kvstore::env
