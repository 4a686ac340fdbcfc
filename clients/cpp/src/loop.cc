#include "loop.h"

#include <cerrno>
#include <system_error>
#include <utility>

#include <sys/eventfd.h>
#include <unistd.h>

namespace kvstore::detail {

Mailbox::Mailbox() : descriptor_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
    if (descriptor_ < 0) {
        throw std::system_error(errno, std::generic_category(), "eventfd");
    }
}

Mailbox::~Mailbox() {
    ::close(descriptor_);
}

bool Mailbox::post(Task task) {
    std::unique_lock lock(mutex_);
    if (!is_open_) {
        return false;
    }
    tasks_.push_back(std::move(task));
    if (tasks_.size() == 1) {
        lock.unlock();
        ::eventfd_write(descriptor_, 1);
    }
    return true;
}

void Mailbox::close() {
    const std::lock_guard lock(mutex_);
    is_open_ = false;
    ::eventfd_write(descriptor_, 1);
}

bool Mailbox::deliver() {
    eventfd_t count = 0;
    ::eventfd_read(descriptor_, &count);
    std::unique_lock lock(mutex_);
    const std::vector<Task> tasks = std::exchange(tasks_, {});
    const bool was_open = is_open_;
    lock.unlock();
    for (const Task& task : tasks) {
        task();
    }
    return was_open;
}

void Loop::run() {
    // The timeout of poll() stands still while the machine sleeps, so it is kept short.
    constexpr Milliseconds kWaitMax(1000);
    std::vector<pollfd> waits;
    do {
        run_deferred();
        run_timers();
        waits.clear();
        for (Pollable* pollable : pollables_) {
            waits.push_back(pollable->prepare());
        }
        waits.push_back({.fd = mailbox_->descriptor(), .events = POLLIN, .revents = 0});
        const Milliseconds wait = timers_.empty()
                                      ? Milliseconds(-1)
                                      : std::min(time_until(timers_.begin()->first), kWaitMax);
        ::poll(waits.data(), waits.size(), deferred_.empty() ? static_cast<int>(wait.count()) : 0);
        for (std::size_t i = 0; i < pollables_.size(); ++i) {
            if (waits[i].revents != 0) {
                pollables_[i]->on_ready();
            }
        }
    } while (waits.back().revents == 0 || mailbox_->deliver());
}

void Loop::run_deferred() {
    while (!deferred_.empty()) {
        for (const Task& task : std::exchange(deferred_, {})) {
            task();
        }
    }
}

void Loop::run_timers() {
    const Time now = Clock::now();
    while (!timers_.empty() && timers_.begin()->first <= now) {
        Timer& timer = *timers_.begin()->second;
        const Task task = std::move(timer.task_);
        timer.cancel();
        task();
    }
}

void Timer::set(Time time, Task task) {
    cancel();
    task_ = std::move(task);
    place_ = loop_.timers_.emplace(time, this);
}

void Timer::cancel() {
    if (place_) {
        loop_.timers_.erase(*place_);
        place_.reset();
    }
}

}  // namespace kvstore::detail
