// Gathers the reads of sorted files that one turn asks for, and gives them to the pool as one job.
//
// A job costs two thread switches, which is more than a lookup in the page cache. So small reads
// share jobs. A job reads one key after another, however, so where lookups wait for the device, each
// read gets a job and a thread of its own.
#pragma once

#include <cstddef>
#include <span>
#include <utility>
#include <vector>

#include "async/scheduler.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/callback.h"
#include "base/time.h"
#include "storage/sorted/sorted_files.h"

namespace kvstore::storage::tiered {

// Lifetime    Outlives its calls of load().
// Runs on     The engine's core.
// Invariants  while reads wait, the hook is armed or a job that was not full is running
class LoadQueue final : private async::TurnEndHook {
public:
    // A job is full with so many keys. One read is never divided.
    static constexpr std::size_t kJobKeys = 64;

    // As SortedFiles::load().
    using Job = Callback<async::Task<Duration>(std::span<sorted::Load* const> loads)>;

    LoadQueue(async::Scheduler& scheduler, Job job) : scheduler_(scheduler), job_(std::move(job)) {}
    ~LoadQueue() override;

    // Suspends: until a job has set `load->values`, or has failed for it.
    async::Task<Status> load(sorted::Load* load);

private:
    struct Batch {
        std::vector<sorted::Load*> loads;
        std::vector<async::OneShot<bool>*> waiters;
        std::size_t key_count = 0;
    };

    void run_at_turn_end() override;
    void start();
    async::Task<void> run(Batch batch, bool is_full);
    [[nodiscard]] bool is_full() const;

    async::Scheduler& scheduler_;
    Job job_;
    Batch waiting_;
    bool is_small_job_running_ = false;
    int slowness_ = 0;  // rises with each slow job, and falls with each other one
};

}  // namespace kvstore::storage::tiered
