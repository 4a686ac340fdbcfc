// The event loop of one core, and the env::Env that everything on the core sees.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "env/env.h"
#include "posix/internal/asio_services.h"
#include "posix/internal/blocking_pool.h"
#include "posix/internal/disk/durable_writer.h"
#include "posix/internal/disk/pool_file_io.h"
#include "posix/internal/disk/posix_disk.h"
#include "posix/internal/disk/uring_file_io.h"
#include "posix/internal/guest_loops.h"
#include "posix/internal/posix_clock.h"
#include "posix/internal/posix_entropy.h"
#include "posix/internal/posix_network.h"
#include "posix/internal/reactor.h"
#include "posix/runtime.h"

namespace kvstore::posix {

class CoreLoop;

// The parts that exist once for all cores of a runtime.
struct SharedByCores {
    explicit SharedByCores(unsigned threads_max);
    ~SharedByCores();

    BlockingThreads blocking;
    // A write of the log waits for no engine that has a table to write.
    BlockingThreads file_io;
    std::atomic<std::size_t> connection_count{0};
    // Complete before any loop runs.
    std::vector<std::unique_ptr<CoreLoop>> loops;
};

// Lifetime  Outlives every thread that can post to it.
// Runs on   One thread at a time.
class CoreLoop final : private env::Cores, private GuestLoop {
public:
    CoreLoop(const RuntimeOptions& options, SharedByCores& shared, env::CoreId id);

    [[nodiscard]] env::Env& env() { return env_; }
    [[nodiscard]] AsioServices& services() { return services_; }
    [[nodiscard]] DurableWriter& durable_writer() { return durable_writer_; }
    [[nodiscard]] bool uses_io_uring() const { return uring_io_ != nullptr; }

    // Runs turns until one of them sets `*is_done`.
    void run_until(const bool* is_done);
    // Runs turns until one of them calls stop().
    void run();
    void stop() { is_stopped_ = true; }
    // Ends all connections, and runs the work that follows from that.
    void end();

private:
    [[nodiscard]] std::uint32_t count() const override {
        return static_cast<std::uint32_t>(shared_.loops.size());
    }
    [[nodiscard]] env::CoreId self() const override { return id_; }
    [[nodiscard]] env::Env& env_of(env::CoreId core) const override {
        return shared_.loops[core.value()]->env_;
    }
    [[nodiscard]] Duration busy_time(env::CoreId core) const override;
    [[nodiscard]] std::optional<Duration> find_waiting_time(env::CoreId core) const override;
    [[nodiscard]] std::optional<Duration> find_idle_time() const override;
    void post(env::CoreId core, Callback<void()> work) override;
    void share_thread(env::CoreId core, bool is_shared) override;

    [[nodiscard]] Reactor& reactor() override { return reactor_; }
    void interrupt() override;
    void on_lent() override;
    [[nodiscard]] MonotonicTime next_work_at() const override;
    void run_guest_turn() override;
    void on_ready(std::uint32_t /*events*/) override { has_guest_events_ = true; }

    // Waits for events, unless there is work at hand, and runs one turn.
    void run_turn();
    void post_events(bool has_events);
    void take_in_events();
    [[nodiscard]] bool has_completions() const;
    // Requires: the clock was refreshed after the last turn.
    Duration take_busy_time();
    void note_sleep();
    void note_waking();

    SharedByCores& shared_;
    env::CoreId id_;
    Reactor reactor_;
    PosixClock clock_;
    async::Scheduler scheduler_;
    BlockingPool pool_;
    BlockingPool io_pool_;
    PoolFileIo pool_io_;
    std::unique_ptr<UringFileIo> uring_io_;  // null where the kernel has none
    DurableWriter durable_writer_;
    AsioServices services_;  // its thread posts to the scheduler, so it ends first
    PosixEntropy entropy_;
    PosixDisk disk_;
    PosixNetwork network_;
    env::Env env_;
    GuestLoops guests_{reactor_};    // only the main core has any
    bool has_guest_events_ = false;  // the borrower has seen that `reactor_` has events
    // One word, so that other cores read it whole. While the core sleeps, it is the nanoseconds that
    // it was busy. While it is awake, it is minus the moment from which that time would count had
    // it never slept.
    std::atomic<Duration::rep> busy_ = 0;
    Duration guests_time_{};          // still to be taken out of `busy_`
    std::atomic<int> thread_id_ = 0;  // the kernel's, of the thread that ran it last
    bool is_running_ = false;
    bool is_stopped_ = false;
};

}  // namespace kvstore::posix
