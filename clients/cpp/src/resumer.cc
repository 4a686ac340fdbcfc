#include "resumer.h"

#include <algorithm>
#include <utility>

namespace kvstore::detail {

Resumer::Resumer(std::shared_ptr<Link> link, Options options)
    : channel_(std::move(link)), options_(std::move(options)) {}

Result<bool> Resumer::wait_for_item(Milliseconds wait) {
    const Time until = Clock::now() + bounded(wait);
    for (bool is_first = true; !has_item(); is_first = false) {
        KVSTORE_CHECK(end_);
        if (!is_first && Clock::now() >= until) {
            return false;
        }
        const Status status = channel_.is_open() ? read(until) : reopen(until);
        if (!status.ok() && !is_passing(status.error().code)) {
            end_ = status;
            channel_.close();
        }
        KVSTORE_CHECK(status);
    }
    if (options_.stop.stop_requested()) {
        channel_.close();
        return Error{.code = Code::kCancelled, .message = "the stream was cancelled"};
    }
    return true;
}

Status Resumer::open(Time deadline) {
    open_at_ = Clock::now() + backoff(2);  // streams that end at once must not make it spin
    auto reply =
        channel_.ask(restart(), {.timeout = time_until(deadline), .stop = options_.stop}).reply;
    KVSTORE_CHECK(reply);
    heard_at_ = Clock::now();
    KVSTORE_CHECK(take(*reply));
    tell(WatchState::kConnected);
    return {};
}

Status Resumer::reopen(Time until) {
    pause_until(open_at_, options_.stop);
    // A reader that only polls must still give a new stream the time to begin.
    const Time deadline =
        std::max(std::min(until, patient_until_), Clock::now() + Milliseconds(500));
    Status opened = open(deadline);
    if (opened.ok() || !is_passing(opened.error().code)) {
        return opened;
    }
    if (Clock::now() < patient_until_) {
        return {};
    }
    patient_until_ = link().deadline(options_.timeout);
    return options_.on_state ? Status() : opened;
}

Status Resumer::read(Time until) {
    const Time silent_at = options_.silence_max ? heard_at_ + *options_.silence_max : Time::max();
    const Milliseconds timeout = time_until(std::min(until, silent_at));
    auto reply = channel_.ask({}, {.timeout = timeout, .stop = options_.stop}).reply;
    if (reply.ok()) {
        heard_at_ = Clock::now();
        return take(*reply);
    }
    // A new stream may have a new token.
    if (!is_passing(reply.error().code) && !reply.is(Code::kUnauthenticated)) {
        return reply.error();
    }
    if (Clock::now() >= silent_at) {
        channel_.close();
    }
    if (!channel_.is_open()) {
        patient_until_ = link().deadline(options_.timeout);
        tell(WatchState::kWaiting);
    }
    return {};
}

void Resumer::tell(WatchState state) const {
    if (options_.on_state) {
        options_.on_state(state);
    }
}

}  // namespace kvstore::detail
