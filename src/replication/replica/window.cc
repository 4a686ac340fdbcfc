#include "replication/replica/window.h"

#include <utility>

#include "base/atomic.h"

namespace kvstore::replication {

void WindowKeeper::show(std::shared_ptr<Window> window, mvcc::Shard* shard) {
    close();
    if (window_ != nullptr) {
        window_->has_replica = false;
    }
    window_ = std::move(window);
    clock_.publish_to(window_ != nullptr ? &window_->time_zero : nullptr);
    if (window_ == nullptr) {
        return;
    }
    shard_ = shard;
    if (shard_ != nullptr) {
        shard_->publish_to(&window_->state);
    }
    window_->has_replica = true;  // last: a core that sees it takes the state for the replica's
}

void WindowKeeper::close() {
    if (shard_ != nullptr) {
        update(/*can_read_now=*/false, /*can_read_in_outcomes=*/false);
        std::exchange(shard_, nullptr)->publish_to(/*published=*/nullptr);
    }
}

void WindowKeeper::update(bool can_read_now, bool can_read_in_outcomes) {
    if (shard_ == nullptr) {
        return;
    }
    store_if_changed(window_->applied, shard_->applied_index(), std::memory_order_relaxed);
    store_if_changed(window_->expired_count, shard_->expired_count(), std::memory_order_relaxed);
    store_if_changed(window_->can_read_in_outcomes, can_read_in_outcomes);
    if (can_read_now == window_->can_read_now) {
        return;
    }
    while (can_read_now && readers_.size() < env_.cores.count()) {
        readers_.push_back(shard_->engine().add_reader());
    }
    update_time();
    window_->readers = can_read_now && readers_.front() != nullptr ? &readers_ : nullptr;
    window_->can_read_now = can_read_now;
}

void WindowKeeper::update_time() {
    if (shard_ != nullptr) {
        if (window_->far_read_count.load(std::memory_order_relaxed) != 0) {
            shard_->reads().note_others(window_->far_read_count.exchange(0));
        }
        store_if_changed(window_->ahead_ms, clock_.ahead_ms());
        store_if_changed(window_->noted_ahead_ms, shard_->state().clock_ahead_ms);
    }
}

async::Task<void> WindowKeeper::release() {
    close();
    if (!readers_.empty() && readers_.front() != nullptr) {
        co_await env::wait_for_all_cores(&env_);
    }
    readers_.clear();
}

}  // namespace kvstore::replication
