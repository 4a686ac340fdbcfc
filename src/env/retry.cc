#include "env/retry.h"

#include <algorithm>

#include "base/assert.h"
#include "env/worker.h"

namespace kvstore::env {

Retry::Retry(Env& env, RetryPolicy policy) : env_(env), policy_(policy) {
    KVSTORE_ASSERT(Duration::zero() < policy.pause_first && policy.pause_first <= policy.pause_max);
}

Retry::Retry(Worker& worker, RetryPolicy policy) : Retry(worker.env(), policy) {
    worker_ = &worker;
}

std::optional<Duration> Retry::take_pause() {
    const Duration bound = policy_.pause_first;
    const auto half = static_cast<std::uint64_t>(bound.count()) / 2;
    const Duration pause =
        bound - Duration(static_cast<Duration::rep>(env_.entropy.next() % (half + 1)));
    if (policy_.attempts_max <= 1 || policy_.deadline.has_passed(env_.clock.now() + pause)) {
        return std::nullopt;
    }
    --policy_.attempts_max;
    policy_.pause_first = std::min(2 * bound, policy_.pause_max);
    return pause;
}

async::Task<bool> Retry::wait_if(bool is_temporary) {
    const std::optional<Duration> pause = is_temporary ? take_pause() : std::nullopt;
    if (pause && worker_ != nullptr) {
        co_return co_await worker_->sleep(*pause);
    }
    if (pause) {
        co_await env_.clock.sleep(*pause);
    }
    co_return pause.has_value();
}

}  // namespace kvstore::env
