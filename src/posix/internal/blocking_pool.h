// A few threads for calls that block.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <mutex>
#include <thread>
#include <vector>

#include "async/scheduler.h"
#include "async/task.h"
#include "base/callback.h"

namespace kvstore::posix {

// Lifetime  Owned by the runtime, for all its cores.
// Runs on   submit() on any core; the work on the threads, which start when work finds none idle.
// Never     Grows beyond `threads_max` threads. The queue holds one entry for each coroutine that
//           waits, so what bounds those bounds it.
class BlockingThreads {
public:
    explicit BlockingThreads(unsigned threads_max);
    BlockingThreads(const BlockingThreads&) = delete;
    BlockingThreads& operator=(const BlockingThreads&) = delete;
    ~BlockingThreads() { finish(); }

    void submit(Callback<void()> work);
    // Runs the queued work to its end. Requires: no core submits any more.
    void finish();

private:
    void run_thread();

    const unsigned threads_max_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::deque<Callback<void()>> queue_;
    std::vector<std::thread> threads_;
    std::size_t idle_count_ = 0;
    bool is_stopping_ = false;
};

// One core's way to the threads.
class BlockingPool {
public:
    BlockingPool(async::Scheduler& scheduler, BlockingThreads& threads)
        : scheduler_(scheduler), threads_(threads) {}

    // Suspends: until `work` has run on a thread.
    async::Task<void> run(Callback<void()> work);

private:
    async::Scheduler& scheduler_;
    BlockingThreads& threads_;
};

}  // namespace kvstore::posix
