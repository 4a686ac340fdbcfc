#include "resumer.h"

namespace kvstore {
namespace detail {

// Holds events back until a position covers them. A new stream sends all behind
// the last position again, so none is handed over twice.
class Watcher final : public Resumer {
public:
    Watcher(std::shared_ptr<Link> shared, const Range& range, Position from, WatchOptions options)
        : Resumer(std::move(shared),
                  {.on_state = std::move(options.on_state),
                   .timeout = options.timeout,
                   .stop = options.stop}),
          range_(encode_range(range)),
          on_progress_(std::move(options.on_progress)),
          position_(std::move(from)) {}

    Result<std::optional<Event>> next(Milliseconds wait) {
        const Result<bool> is_ready = wait_for_item(wait);
        KVSTORE_CHECK(is_ready);
        if (!*is_ready) {
            return std::nullopt;
        }
        return std::move(ready_[ready_at_++]);
    }

private:
    Request restart() override {
        held_.clear();
        held_bytes_ = 0;
        return {.method = Method::kWatch,
                .body = watch_body(range_, position_),
                .flow = Flow::kDownload};
    }

    Status take(Reply& reply) override {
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
            } else if (on_progress_) {
                on_progress_(position_);
            }
        }
        return {};
    }

    [[nodiscard]] bool has_item() const override { return ready_at_ < ready_.size(); }

    Bytes range_;
    std::function<void(const std::string&)> on_progress_;
    Position position_;  // behind the last of `ready_`
    std::vector<Event> ready_;
    std::size_t ready_at_ = 0;
    std::vector<Event> held_;
    std::size_t held_bytes_ = 0;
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
