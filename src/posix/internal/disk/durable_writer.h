// Durable writes on a thread that runs on the core's CPU and preempts the core.
//
// The kernel finishes an asynchronous durable write in a worker thread on the CPU of the disk's
// interrupts. If that CPU is busy, the worker waits longer than the disk takes. A blocking write
// needs no such worker, but costs the core two thread switches. docs/adr/0060 has the measurements.
#pragma once

#include <cstdint>
#include <utility>

#include "async/scheduler.h"
#include "base/callback.h"
#include "env/clock.h"
#include "posix/internal/blocking_pool.h"
#include "posix/internal/disk/file_io.h"

namespace kvstore::posix {

// Asks that the calling thread preempt others when it wakes. Its share of the CPU stays the same.
// Returns: false before Linux 6.12, and where a system call filter or the thread's policy forbids it.
[[nodiscard]] bool request_short_time_slice();

// Lifetime  Owned by the core. Destroying it waits for the write that is under way.
// Runs on   One core.
class DurableWriter final : public FileIo {
public:
    // The thread gets a durable write that begins in the turn in which the last one ended, unless it
    // is busy. `other` gets the rest. Without a short time slice the thread would wait behind the
    // core, so `other` then gets everything.
    DurableWriter(async::Scheduler& scheduler, const env::Clock& clock, FileIo& other)
        : clock_(clock), other_(other), pool_(scheduler, thread_) {}
    DurableWriter(const DurableWriter&) = delete;
    DurableWriter& operator=(const DurableWriter&) = delete;
    ~DurableWriter() override { thread_.finish(); }

    async::Task<std::int64_t> run(FileRequest request) override;
    // While `condition` holds, `other` gets all writes. It may be empty.
    void avoid_thread_while(Callback<bool()> condition) { avoids_thread_ = std::move(condition); }

private:
    enum class Slice : std::uint8_t { kNotRequested, kShort, kRefused };

    async::Task<std::int64_t> write_durable(FileRequest request);
    async::Task<std::int64_t> run_on_thread(FileRequest request);
    // On the thread.
    void follow_core(int cpu);

    const env::Clock& clock_;
    FileIo& other_;
    Callback<bool()> avoids_thread_;
    MonotonicTime last_end_;
    bool is_busy_ = false;
    // The thread uses these two while `is_busy_`, and the core at other times.
    Slice slice_ = Slice::kNotRequested;
    int cpu_ = -1;
    BlockingThreads thread_{1};
    BlockingPool pool_;
};

}  // namespace kvstore::posix
