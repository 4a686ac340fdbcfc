#include "storage/tiered/internal/load_queue.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "base/assert.h"

namespace kvstore::storage::tiered {
namespace {

// A lookup takes about 10 µs in the page cache, and 100 µs or more on an SSD.
constexpr Duration kSlowLookup = std::chrono::microseconds(60);
// A few slow jobs prove nothing, since their thread may have been preempted.
constexpr int kSlowJobsMin = 4;
constexpr int kSlownessMax = 2 * kSlowJobsMin;

}  // namespace

LoadQueue::~LoadQueue() {
    KVSTORE_ASSERT(waiting_.loads.empty() && !is_small_job_running_);
}

async::Task<Status> LoadQueue::load(sorted::Load* load) {
    async::OneShot<bool> done(scheduler_);
    waiting_.loads.push_back(load);
    waiting_.waiters.push_back(&done);
    waiting_.key_count += load->keys->size();
    if (is_full()) {
        start();
    } else {
        scheduler_.at_turn_end(*this, Phase::kSubmit);
    }
    co_await done;
    co_return load->status;
}

bool LoadQueue::is_full() const {
    return waiting_.key_count >= kJobKeys || slowness_ >= kSlowJobsMin;
}

// While a small job runs, the next one grows.
void LoadQueue::run_at_turn_end() {
    if (!waiting_.loads.empty() && !is_small_job_running_) {
        start();
    }
}

void LoadQueue::start() {
    const bool was_full = is_full();
    async::spawn(run(std::exchange(waiting_, {}), was_full));
}

async::Task<void> LoadQueue::run(Batch batch, bool is_full) {
    is_small_job_running_ = is_small_job_running_ || !is_full;
    const Duration time = co_await job_(batch.loads);
    is_small_job_running_ = is_small_job_running_ && is_full;
    const bool is_slow = time > kSlowLookup * static_cast<std::int64_t>(batch.key_count);
    slowness_ = std::clamp(slowness_ + (is_slow ? 1 : -1), 0, kSlownessMax);
    if (!waiting_.loads.empty()) {
        scheduler_.at_turn_end(*this, Phase::kSubmit);
    }
    for (async::OneShot<bool>* const waiter : batch.waiters) {
        waiter->set(/*value=*/true);
    }
}

}  // namespace kvstore::storage::tiered
