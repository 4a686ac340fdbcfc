#include "env/worker.h"

#include <algorithm>
#include <utility>

namespace kvstore::env {

async::Task<bool> Signal::wait(Duration span) {
    KVSTORE_ASSERT(!timer_.is_running());
    timer_.start(clock_.now() + std::max(span, Duration()), [this] { event_.set(); });
    co_await event_;
    const bool was_notified = timer_.is_running();
    timer_.cancel();
    event_.reset();
    co_return was_notified;
}

Worker::StopListener::StopListener(Worker& worker, Callback<void()> action)
    : worker_(worker), number_(++worker.listener_count_) {
    if (worker.is_stopping_) {
        action();
    }
    worker.stop_actions_.emplace(number_, std::move(action));
}

async::Task<bool> Worker::sleep(Duration span) {
    Signal signal(env_);
    const StopListener listener(*this, [&signal] { signal.notify(); });
    co_await signal.wait(span);
    co_return !is_stopping_;
}

async::Task<bool> Worker::wait(Duration span) {
    if (!is_stopping_) {
        co_await wake_up_.wait(span);
    }
    co_return !is_stopping_;
}

void Worker::request_stop() {
    if (std::exchange(is_stopping_, true)) {
        return;
    }
    wake();
    for (auto& [number, action] : stop_actions_) {
        action();
    }
}

async::Task<void> Worker::stop() {
    request_stop();
    co_await gate_.close();
}

}  // namespace kvstore::env
