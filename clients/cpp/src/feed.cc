#include "kvstore/feed.h"

#include "resumer.h"

namespace kvstore {
namespace detail {

// Holds events back until their position arrives, since a new stream sends them again.
class FeedStream final : public Resumer {
public:
    FeedStream(const std::shared_ptr<Link>& shared, std::string_view name, ReadFeedOptions options)
        : Resumer(shared,
                  {.on_state = std::move(options.on_state),
                   .timeout = options.timeout,
                   .stop = options.stop,
                   .silence_max = shared->engine()->settings().limits.feed_silence}),
          name_(name),
          expands_clear_(options.expand_clear),
          position_(std::move(options.position)) {}

    Result<std::optional<FeedBatch>> next(Milliseconds wait) {
        KVSTORE_CHECK(wait_for_item(wait));
        return std::exchange(ready_, std::nullopt);
    }

    Status acknowledge(const FeedBatch& batch, const CallOptions& options) {
        if (batch.position.empty()) {
            return invalid("acknowledge() needs a batch of this feed");
        }
        // It is harmless to do twice, so it is retried like a read.
        const Ending ending = link().call({.method = Method::kAcknowledgeFeed,
                                           .body = acknowledge_body(name_, epoch_, batch.position)},
                                          {.timeout = options.timeout, .stop = options.stop});
        KVSTORE_CHECK(ending.reply);
        return {};
    }

private:
    Request restart() override {
        held_.clear();
        held_bytes_ = 0;
        return {.method = Method::kReadFeed,
                .body = read_feed_body(name_, position_, expands_clear_, epoch_),
                .flow = Flow::kDownload};
    }

    Status take(Reply& reply) override {
        epoch_ = reply.epoch != 0 ? reply.epoch : epoch_;
        for (FeedEvent& event : reply.feed_events) {
            held_bytes_ += sizeof event + event.record.key.size() + event.record.value.size() +
                           event.end.size() + event.items_json.size() + event.changes_json.size();
            if (held_bytes_ > kHeldBytesMax) {
                return Error{.code = Code::kTooLarge,
                             .message = "one batch of the feed has more than 1 GiB"};
            }
            held_.push_back(std::move(event));
        }
        if (!reply.position.empty()) {
            // An idle response counts too, since older positions expire.
            position_ = std::move(reply.position);
            held_bytes_ = 0;
            if (!held_.empty()) {
                ready_ = FeedBatch{.events = std::exchange(held_, {}), .position = position_};
            }
        }
        return {};
    }

    [[nodiscard]] bool has_item() const override { return ready_.has_value(); }

    std::string name_;
    bool expands_clear_;
    Position position_;        // after the last complete batch
    std::uint64_t epoch_ = 0;  // of the first stream, which later ones continue
    std::optional<FeedBatch> ready_;
    std::vector<FeedEvent> held_;
    std::size_t held_bytes_ = 0;
};

}  // namespace detail

FeedReader::FeedReader(std::unique_ptr<detail::FeedStream> stream) : stream_(std::move(stream)) {}
FeedReader::FeedReader(FeedReader&&) noexcept = default;
FeedReader& FeedReader::operator=(FeedReader&&) noexcept = default;
FeedReader::~FeedReader() = default;

Result<std::optional<FeedBatch>> FeedReader::next(Milliseconds wait) {
    return stream_->next(wait);
}

Status FeedReader::acknowledge(const FeedBatch& batch, const CallOptions& options) {
    return stream_->acknowledge(batch, options);
}

FeedReader Client::read_feed(std::string_view name, ReadFeedOptions options) const {
    auto stream = std::make_unique<detail::FeedStream>(link_, name, std::move(options));
    stream->begin();
    return FeedReader(std::move(stream));
}

}  // namespace kvstore
