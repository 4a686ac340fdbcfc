#include "lock_queues.h"

namespace kvstore::detail {

LockQueues::Waiter::Waiter(LockQueues& owner, std::string_view name) : owner_(owner) {
    const std::scoped_lock lock(owner_.mutex_);
    queue_ = owner_.queues_.try_emplace(std::string(name)).first;
    place_ = queue_->second.try_emplace(++owner_.last_number_).first;
}

LockQueues::Waiter::~Waiter() {
    const std::scoped_lock lock(owner_.mutex_);
    queue_->second.erase(place_);
    if (queue_->second.empty()) {
        owner_.queues_.erase(queue_);
    } else {
        queue_->second.begin()->second.notify_one();
    }
}

bool LockQueues::Waiter::wait_for_turn(Time until, const std::stop_token& stop) {
    std::unique_lock lock(owner_.mutex_);
    return place_->second.wait_for(
        lock, stop, until - Clock::now(), [this] { return place_ == queue_->second.begin(); });
}

}  // namespace kvstore::detail
