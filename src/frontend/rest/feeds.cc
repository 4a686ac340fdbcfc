// GET /v1/feeds/{name}/events, as server-sent events or over a WebSocket; and POST /v1/merge.
#include <algorithm>
#include <limits>
#include <memory>
#include <utility>

#include "feeds/link/peer.h"
#include "feeds/read/subscription.h"
#include "feeds/service.h"
#include "frontend/rest/event_source.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/route.h"
#include "http/feed.h"

namespace kvstore::rest {
namespace {

using feeds::Subscription;

// Of text that is written at once.
constexpr std::size_t kFeedPieceBytes = 64U << 10U;

// Writes `ready`, a message for each delivery, `progress` in silence, and `end`.
class FeedStream final : public http::Feed {
public:
    FeedStream(access::Access& access, bool is_websocket)
        : access_(access), is_websocket_(is_websocket) {}

    async::Task<Status> open(feeds::Shared* shared,
                             kv::CallContext context,
                             feeds::ReadRequest request) {
        Callback<void()> on_ready = [this] {
            if (outlet_ != nullptr) {
                outlet_->nudge();
            }
        };
        auto opening = Subscription::open(
            shared, &access_, std::move(context), std::move(request), std::move(on_ready));
        KVSTORE_CO_TRY(subscription_, co_await std::move(opening));
        co_return Status();
    }

    async::Task<void> run(http::FeedOutlet* outlet) override {
        outlet_ = outlet;
        const feeds::FeedRecord& feed = subscription_->feed();
        write(event_opening("ready", is_websocket_) + R"("epoch":)" + std::to_string(feed.epoch) +
              R"(,"generation":")" + std::to_string(feed.generation) + R"(",)");
        Status going;
        while (going.ok()) {
            going = co_await step();
        }
        // Nothing can follow a message that was cut off. Clients drop it, and never see its position.
        if (!is_in_message_) {
            // After an error, the reader's position may be beyond what was sent.
            std::string text = event_opening("end", is_websocket_);
            text.append(boost::json::serialize(http::problem_object(going)), 1);
            text.back() = ',';
            outlet->write(text + event_closing(position_, is_websocket_));
        }
        outlet_ = nullptr;
    }

private:
    void write(std::string start) {
        position_ = subscription_->position().text();
        outlet_->write(std::move(start) + event_closing(position_, is_websocket_));
        written_at_ = access_.env().clock.now();
    }

    async::Task<Status> write_events(const feeds::Delivery* delivery) {
        outlet_->hold(delivery->bytes + (delivery->events.size() * sizeof(feeds::Event)));
        std::string text = event_opening("change", is_websocket_) + R"("events":[)";
        // An event has up to about 160 bytes besides its key and value.
        const std::size_t room =
            std::min(delivery->bytes + (delivery->events.size() * 160), kFeedPieceBytes) + 1024;
        text.reserve(room);
        const std::uint64_t now_ms = access_.now_ms();
        for (const feeds::Event& event : delivery->events) {
            if (text.size() >= kFeedPieceBytes) {
                is_in_message_ = true;
                outlet_->write_piece(std::exchange(text, {}));
                text.reserve(room);
                KVSTORE_CO_TRY_OK(co_await outlet_->wait_for_room());
            }
            feeds::append_json(text, event, subscription_->site(), now_ms);
            text += ',';
        }
        text.back() = ']';
        write(std::move(text) + ',');
        is_in_message_ = false;
        outlet_->hold(0);
        co_return Status();
    }

    async::Task<Status> step() {
        feeds::Delivery delivery;
        KVSTORE_CO_TRY(const bool has_read, co_await subscription_->next(&delivery));
        if (!delivery.events.empty()) {
            KVSTORE_CO_TRY_OK(co_await write_events(&delivery));
        } else if (access_.env().clock.now() >= written_at_ + Subscription::kHeartbeatInterval) {
            write(event_opening("progress", is_websocket_));
        } else if (!has_read) {
            KVSTORE_CO_TRY_OK(co_await outlet_->pause(Subscription::kCheckInterval));
        }
        co_await async::next_turn(access_.env().scheduler);
        co_return co_await outlet_->wait_for_room();
    }

    access::Access& access_;
    const bool is_websocket_;
    std::unique_ptr<Subscription> subscription_;
    http::FeedOutlet* outlet_ = nullptr;  // during run()
    std::string position_;                // the last that was sent
    MonotonicTime written_at_;
    bool is_in_message_ = false;
};

Result<feeds::Shared*> feeds_in(const admin::Services& services) {
    if (services.feeds == nullptr) {
        return Status(Code::kUnimplemented, "this node has no feeds");
    }
    return services.feeds->shared();
}

Reply read_feed(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(feeds::Shared* const shared, feeds_in(backend->admin));
    std::string_view name = request.path;
    name.remove_prefix(kFeedsPrefix.size());
    name.remove_suffix(kFeedEventsSuffix.size());
    feeds::ReadRequest wanted{.name = http::percent_decode(name).value_or(std::string(name))};
    // A browser that connects again asks for the first URL, and adds how far it has come.
    const std::string_view last = request.header("Last-Event-ID").value_or("");
    wanted.position = last.empty() ? request.parameter("position").value_or("") : last;
    KVSTORE_CO_TRY(wanted.expands_clear, bool_parameter(request, "expand_clear"));
    KVSTORE_CO_TRY(const std::optional<std::uint64_t> epoch,
                   number_parameter(request, "epoch", 0, std::numeric_limits<std::int64_t>::max()));
    wanted.epoch = epoch.value_or(0);
    if (request.method == http::Method::kHead) {
        co_return invalid("HEAD would end the feed's current reader; use GET /v1/feeds/{name}");
    }
    auto stream = std::make_shared<FeedStream>(backend->access, request.is_websocket);
    context.loan = nullptr;  // it ends with this call
    KVSTORE_CO_TRY_OK(co_await stream->open(shared, std::move(context), std::move(wanted)));
    co_return event_stream(std::move(stream));
}

Reply merge(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(feeds::Shared* const shared, feeds_in(backend->admin));
    co_return co_await feeds::serve_link(shared, std::move(context), &request);
}

}  // namespace

std::vector<Route> feed_routes() {
    // clang-format off
    return {
        row("GET /v1/feeds/{name}/events", kLogin, read_feed, kRefused,
            {". Last-Event-ID: ?position ?epoch ?expand_clear"}),
        row("POST /v1/merge", kLogin, merge, kRefused, {"*"}),
    };
    // clang-format on
}

}  // namespace kvstore::rest
