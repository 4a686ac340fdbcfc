#include "posix/internal/guest_loops.h"

#include <algorithm>

namespace kvstore::posix {

void GuestLoop::lend() {
    State asked = State::kAsked;
    if (state_.compare_exchange_strong(asked, State::kLent)) {
        on_lent();
        state_.wait(State::kLent);
    }
}

void GuestLoops::ask(GuestLoop& loop) {
    if (loop.state_.load() == GuestLoop::State::kOwn) {
        loop.state_.store(GuestLoop::State::kAsked);
        asked_.push_back(&loop);
        loop.interrupt();
    }
}

void GuestLoops::release(GuestLoop& loop) {
    if (std::erase(guests_, &loop) != 0) {
        reactor_.remove(loop.reactor().descriptor(), loop);
    } else if (std::erase(asked_, &loop) == 0) {
        return;
    }
    loop.state_.store(GuestLoop::State::kOwn);
    loop.state_.notify_one();
}

void GuestLoops::release_all() {
    while (!asked_.empty() || !guests_.empty()) {
        release(asked_.empty() ? *guests_.back() : *asked_.back());
    }
}

void GuestLoops::admit_lent() {
    for (GuestLoop* const loop : std::vector(asked_)) {
        if (loop->state_.load() != GuestLoop::State::kLent) {
            continue;
        }
        if (reactor_.add(loop->reactor().descriptor(), EPOLLIN, *loop).ok()) {
            std::erase(asked_, loop);
            guests_.push_back(loop);
        } else {
            release(*loop);
        }
    }
}

MonotonicTime GuestLoops::prepare_to_sleep() {
    MonotonicTime until = MonotonicTime::max();
    for (GuestLoop* const loop : guests_) {
        loop->reactor().prepare_to_sleep();
        until = std::min(until, loop->next_work_at());
    }
    return until;
}

void GuestLoops::woke_up(MonotonicTime now) {
    now_ = now;
    for (GuestLoop* const loop : guests_) {
        loop->reactor().woke_up();
    }
}

void GuestLoops::run_turns() {
    for (GuestLoop* const loop : guests_) {
        if (loop->next_work_at() <= now_) {
            loop->run_guest_turn();
        }
    }
}

}  // namespace kvstore::posix
