#include "posix/internal/core_loop.h"

#include <algorithm>
#include <fstream>
#include <string>
#include <utility>

#include <unistd.h>

#include "base/assert.h"
#include "posix/machine.h"

namespace kvstore::posix {
namespace {

// Bounds the work that on_closed() and ended waits may still do when a loop ends.
constexpr int kFarewellTurnsMax = 1000;

// A timeout for Reactor::wait().
Duration time_until(MonotonicTime when, MonotonicTime now) {
    return when == MonotonicTime::max() ? Duration(-1) : std::max(when, now) - now;
}

}  // namespace

SharedByCores::SharedByCores(unsigned threads_max) : blocking(threads_max), file_io(threads_max) {}

SharedByCores::~SharedByCores() = default;

CoreLoop::CoreLoop(const RuntimeOptions& options, SharedByCores& shared, env::CoreId id)
    : shared_(shared),
      id_(id),
      scheduler_([this] { reactor_.wake(); }),
      pool_(scheduler_, shared.blocking),
      io_pool_(scheduler_, shared.file_io),
      pool_io_(io_pool_),
      uring_io_(options.use_io_uring ? UringFileIo::try_open(scheduler_, reactor_) : nullptr),
      durable_writer_(
          scheduler_, clock_, uring_io_ != nullptr ? static_cast<FileIo&>(*uring_io_) : pool_io_),
      services_(scheduler_),
      disk_(options.root_directory, pool_, durable_writer_),
      network_(
          {.scheduler = scheduler_,
           .reactor = reactor_,
           .clock = clock_,
           .services = services_,
           .connection_count = shared.connection_count},
          {.input_bytes_max = options.input_bytes_max, .sweep_interval = options.sweep_interval}),
      env_{.scheduler = scheduler_,
           .clock = clock_,
           .disk = disk_,
           .network = network_,
           .entropy = entropy_,
           .cores = *this} {}

void CoreLoop::run_until(const bool* is_done) {
    KVSTORE_ASSERT(!is_running_);
    is_running_ = true;
    thread_local const int kOwnThreadId = ::gettid();
    thread_id_.store(kOwnThreadId, std::memory_order_relaxed);
    clock_.refresh();
    while (!*is_done) {
        run_turn();
        if (is_asked() && !*is_done) [[unlikely]] {
            clock_.refresh();
            note_sleep();
            lend();
            clock_.refresh();
            note_waking();
        }
    }
    guests_.release_all();
    is_running_ = false;
}

void CoreLoop::run() {
    is_stopped_ = false;
    run_until(&is_stopped_);
}

void CoreLoop::end() {
    KVSTORE_ASSERT(!is_running_);
    network_.stop();
    for (int i = 0; i < kFarewellTurnsMax && scheduler_.has_work(); ++i) {
        scheduler_.run_turn();
    }
}

Duration CoreLoop::busy_time(env::CoreId core) const {
    const Duration word(shared_.loops[core.value()]->busy_.load(std::memory_order_relaxed));
    return word >= Duration::zero() ? word : clock_.now().time_since_epoch() + word;
}

// The file holds nanoseconds on a CPU, nanoseconds in a run queue, and a count.
std::optional<Duration> CoreLoop::find_waiting_time(env::CoreId core) const {
    const int thread = shared_.loops[core.value()]->thread_id_.load(std::memory_order_relaxed);
    std::ifstream file("/proc/self/task/" + std::to_string(thread) + "/schedstat");
    Duration::rep running = 0;
    Duration::rep waiting = 0;
    return file >> running >> waiting ? std::optional(Duration(waiting)) : std::nullopt;
}

std::optional<Duration> CoreLoop::find_idle_time() const {
    return find_idle_cpu_time();
}

Duration CoreLoop::take_busy_time() {
    return busy_time(id_) - std::exchange(guests_time_, Duration::zero());
}

void CoreLoop::note_sleep() {
    busy_.store(take_busy_time().count(), std::memory_order_relaxed);
}

void CoreLoop::note_waking() {
    busy_.store((take_busy_time() - clock_.now().time_since_epoch()).count(),
                std::memory_order_relaxed);
}

void CoreLoop::post(env::CoreId core, Callback<void()> work) {
    shared_.loops[core.value()]->scheduler_.post_from_any_thread(std::move(work));
}

void CoreLoop::run_turn() {
    // Announced before looking for work: what other threads post from here on wakes us, and what
    // they posted before is seen.
    reactor_.prepare_to_sleep();
    const bool has_guests = guests_.admit();
    Duration timeout = Duration::zero();
    if (scheduler_.has_work() || network_.has_unread()) {
        reactor_.woke_up();
    } else {
        // As of now rather than of the turn's beginning, which may be a while ago.
        clock_.refresh();
        timeout =
            time_until(std::min(clock_.next_timer_at(), guests_.prepare_to_sleep()), clock_.now());
        note_sleep();
    }
    const bool has_events = reactor_.wait(timeout);
    reactor_.woke_up();
    clock_.refresh();
    note_waking();
    post_events(has_events);
    if (has_guests) {
        guests_.woke_up(clock_.now());
    }
    scheduler_.run_turn(has_guests ? &guests_ : nullptr);
}

// The kernel may have ended the wait to hand over completions, without an event: it makes one
// afterwards, which would cost a turn of its own.
bool CoreLoop::has_completions() const {
    return uring_io_ != nullptr && uring_io_->has_completions();
}

// Inside the turn, so that whatever events cause is seen by its end.
void CoreLoop::post_events(bool has_events) {
    if (has_events || has_completions() || clock_.has_due_timer() || network_.has_unread()) {
        scheduler_.post([this] { take_in_events(); });
    }
}

void CoreLoop::take_in_events() {
    // What is left of the last turn comes first; what this turn leaves waits for the next one.
    network_.read_unread();
    reactor_.dispatch();
    if (uring_io_ != nullptr) {
        uring_io_->take_completions();
    }
    clock_.fire_due_timers();
}

// ---- on the main core's thread ----

void CoreLoop::share_thread(env::CoreId core, bool is_shared) {
    KVSTORE_ASSERT(id_ == env::kHomeCore);
    KVSTORE_ASSERT(core != env::kHomeCore);
    GuestLoop& loop = *shared_.loops[core.value()];
    is_shared ? guests_.ask(loop) : guests_.release(loop);
}

void CoreLoop::interrupt() {
    scheduler_.post_from_any_thread([] {});
}

void CoreLoop::on_lent() {
    shared_.loops.front()->interrupt();
}

MonotonicTime CoreLoop::next_work_at() const {
    const bool has_work =
        has_guest_events_ || scheduler_.has_work() || network_.has_unread() || has_completions();
    return has_work ? MonotonicTime::min() : clock_.next_timer_at();
}

void CoreLoop::run_guest_turn() {
    const bool has_events =
        std::exchange(has_guest_events_, false) && reactor_.wait(Duration::zero());
    clock_.refresh();
    const MonotonicTime began = clock_.now();
    note_waking();
    post_events(has_events);
    scheduler_.run_turn();
    clock_.refresh();
    note_sleep();
    shared_.loops.front()->guests_time_ += clock_.now() - began;
}

}  // namespace kvstore::posix
