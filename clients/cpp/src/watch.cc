#include "link.h"

namespace kvstore {
namespace detail {

// Holds events back until a position covers them. A new stream sends all behind
// the last position again, so none is handed over twice.
class Watcher {
public:
    Watcher(std::shared_ptr<Link> link, const Range& range, Position from, WatchOptions options)
        : channel_(std::move(link)),
          range_(encode_range(range)),
          options_(std::move(options)),
          position_(std::move(from)) {}

    void begin() { end_ = open(channel_.link().deadline(options_.timeout)); }

    Result<std::optional<Event>> next(Milliseconds wait) {
        const Time until = Clock::now() + bounded(wait);
        for (bool is_first = true; ready_at_ == ready_.size(); is_first = false) {
            KVSTORE_CHECK(end_);
            if (!is_first && Clock::now() >= until) {
                return std::nullopt;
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
            return Error{.code = Code::kCancelled, .message = "the watch was cancelled"};
        }
        return std::move(ready_[ready_at_++]);
    }

private:
    Status open(Time deadline) {
        held_.clear();
        held_bytes_ = 0;
        open_at_ = Clock::now() + backoff(2);  // streams that end at once must not make it spin
        auto reply = channel_
                         .ask({.method = Method::kWatch,
                               .body = watch_body(range_, position_),
                               .flow = Flow::kDownload},
                              {.timeout = time_until(deadline), .stop = options_.stop})
                         .reply;
        KVSTORE_CHECK(reply);
        KVSTORE_CHECK(take(*reply));
        tell(WatchState::kConnected);
        return {};
    }

    Status reopen(Time until) {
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
        patient_until_ = channel_.link().deadline(options_.timeout);
        return options_.on_state ? Status() : opened;
    }

    Status read(Time until) {
        auto reply = channel_.ask({}, {.timeout = time_until(until), .stop = options_.stop}).reply;
        if (reply.ok()) {
            return take(*reply);
        }
        // A new stream may have a new token.
        if (!is_passing(reply.error().code) && !reply.is(Code::kUnauthenticated)) {
            return reply.error();
        }
        if (!channel_.is_open()) {
            patient_until_ = channel_.link().deadline(options_.timeout);
            tell(WatchState::kWaiting);
        }
        return {};
    }

    Status take(Reply& reply) {
        constexpr std::size_t kHeldBytesMax = 1U << 30U;
        for (Event& event : reply.events) {
            event.position = position_;
            held_bytes_ += sizeof event + event.record.key.size() + event.record.value.size() +
                           event.end.size() + position_.size();
            if (held_bytes_ > kHeldBytesMax) {
                return Error{
                    .code = Code::kTooLarge,
                    .message = "one transaction changed more than 1 GiB; watch fewer keys"};
            }
            held_.push_back(std::move(event));
        }
        if (!reply.position.empty()) {
            position_ = std::move(reply.position);
            ready_ = std::exchange(held_, {});
            ready_at_ = held_bytes_ = 0;
            if (!ready_.empty()) {
                ready_.back().position = position_;
            } else if (options_.on_progress) {
                options_.on_progress(position_);
            }
        }
        return {};
    }

    void tell(WatchState state) const {
        if (options_.on_state) {
            options_.on_state(state);
        }
    }

    Channel channel_;
    Bytes range_;
    WatchOptions options_;
    Position position_;  // behind the last of `ready_`
    std::vector<Event> ready_;
    std::size_t ready_at_ = 0;
    std::vector<Event> held_;
    std::size_t held_bytes_ = 0;
    Time open_at_;
    Time patient_until_;
    Status end_;
};

}  // namespace detail

Watch::Watch(std::unique_ptr<detail::Watcher> watcher) : watcher_(std::move(watcher)) {}
Watch::Watch(Watch&&) noexcept = default;
Watch& Watch::operator=(Watch&&) noexcept = default;
Watch::~Watch() = default;

Result<std::optional<Event>> Watch::next(Milliseconds wait) {
    return watcher_->next(wait);
}

Watch Client::watch(const Range& range, Position from, WatchOptions options) const {
    auto watcher =
        std::make_unique<detail::Watcher>(link_, range, std::move(from), std::move(options));
    watcher->begin();
    return Watch(std::move(watcher));
}

}  // namespace kvstore
