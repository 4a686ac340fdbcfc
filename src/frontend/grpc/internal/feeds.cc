// FeedService.
#include <string>
#include <utility>

#include <kvstore/v1/feed.pb.h>

#include "feeds/read/subscription.h"
#include "feeds/service.h"
#include "frontend/grpc/internal/at_home.h"

namespace kvstore::grpc {
namespace {

using feeds::Subscription;

// Below the 4 MiB that clients accept by default, unless one value is larger.
constexpr std::size_t kFeedMessageBytes = 1U << 20U;
constexpr std::size_t kEventOverheadBytes = 64;

v1::FeedEvent::Kind feed_kind_of(feeds::Event::Type type) {
    using enum feeds::Event::Type;
    switch (type) {
        case kDelete: return v1::FeedEvent::KIND_DELETE;
        case kExpire: return v1::FeedEvent::KIND_EXPIRE;
        case kClear: return v1::FeedEvent::KIND_CLEAR;
        case kCopy: return v1::FeedEvent::KIND_COPY;
        case kCopied: return v1::FeedEvent::KIND_COPIED;
        case kPut: break;
    }
    return v1::FeedEvent::KIND_PUT;
}

void put_feed_event(const feeds::Event& event, std::string_view site, v1::FeedEvent& to) {
    to.set_kind(feed_kind_of(event.type));
    to.set_more(!event.is_last_of_batch);
    if (event.type == feeds::Event::Type::kCopied) {
        return;
    }
    put_record(event.key, Bytes(event.record.value), event.record, *to.mutable_record());
    to.set_end(Bytes(event.end));
    to.set_version(event.record.version.raw());
    to.set_site(std::string(feeds::site_of(event, site)));
    event.part ? to.set_changes_json(event.items) : to.set_items_json(event.items);
    to.set_part(event.part.value_or(0));
    to.set_incomplete(event.is_incomplete);
    to.set_items_omitted(event.are_items_omitted);
}

async::Task<Status> write_delivery(http::Exchange* exchange,
                                   const Subscription* subscription,
                                   const feeds::Delivery* delivery) {
    exchange->hold(delivery->bytes + (delivery->events.size() * sizeof(feeds::Event)));
    v1::ReadFeedResponse response;
    std::size_t bytes = 0;
    for (const feeds::Event& event : delivery->events) {
        const std::size_t size =
            kEventOverheadBytes + event.key.size() + event.record.value.size() + event.items.size();
        if (bytes > 0 && bytes + size > kFeedMessageBytes) {
            exchange->write(response.SerializeAsString());
            response.Clear();
            bytes = 0;
            KVSTORE_CO_TRY_OK(co_await exchange->wait_for_room());
        }
        put_feed_event(event, subscription->site(), *response.add_events());
        bytes += size;
    }
    response.set_position(subscription->position().text());
    exchange->write(response.SerializeAsString());
    exchange->hold(0);
    co_return Status();
}

}  // namespace

async::Task<Status> read_feed(Shared* shared, http::Exchange* exchange) {
    env::Env& env = shared->access.env();
    v1::ReadFeedRequest request;
    KVSTORE_CO_TRY_OK(co_await read_only_request(exchange, &request));
    kv::CallContext context;
    KVSTORE_CO_TRY_OK(co_await log_in(&shared->access, &exchange->head(), &context));
    if (shared->admin.feeds == nullptr) {
        co_return Status(Code::kUnimplemented, "this node has no feeds");
    }
    std::optional<feeds::FeedPosition> until;
    if (!request.until().empty()) {
        KVSTORE_CO_TRY(until, feeds::FeedPosition::parse(request.until()));
    }
    Callback<void()> on_ready = [exchange] {
        exchange->nudge();
    };
    feeds::ReadRequest wanted{.name = request.name(),
                              .position = request.position(),
                              .epoch = request.epoch(),
                              .expands_clear = request.expand_clear()};
    auto opening = Subscription::open(shared->admin.feeds->shared(),
                                      &shared->access,
                                      std::move(context),
                                      std::move(wanted),
                                      std::move(on_ready));
    KVSTORE_CO_TRY(const std::unique_ptr<Subscription> subscription, co_await std::move(opening));
    if (until && until->generation != subscription->feed().generation) {
        co_return Status(Code::kCompacted, "`until` is from before a reset of the feed");
    }
    v1::ReadFeedResponse first;
    first.set_position(subscription->position().text());
    first.set_epoch(subscription->feed().epoch);
    first.set_cluster_id(shared->admin.node.cluster_id);
    first.set_generation(std::to_string(subscription->feed().generation));
    exchange->write(first.SerializeAsString());
    for (MonotonicTime written_at = env.clock.now();;) {
        if (until && subscription->position().has_reached(*until)) {
            co_return Status();
        }
        feeds::Delivery delivery;
        KVSTORE_CO_TRY(const bool has_read, co_await subscription->next(&delivery));
        if (!delivery.events.empty() ||
            env.clock.now() >= written_at + Subscription::kHeartbeatInterval) {
            KVSTORE_CO_TRY_OK(co_await write_delivery(exchange, subscription.get(), &delivery));
            written_at = env.clock.now();
        } else if (!has_read) {
            KVSTORE_CO_TRY_OK(co_await exchange->pause(Subscription::kCheckInterval));
        }
        co_await async::next_turn(env.scheduler);
        KVSTORE_CO_TRY_OK(co_await exchange->wait_for_room());
    }
}

async::Task<Status> acknowledge_feed(Shared* shared, http::Exchange* exchange) {
    const admin::Operation* const operation = admin::find_operation("acknowledgeFeed");
    v1::AcknowledgeFeedRequest request;
    KVSTORE_CO_TRY_OK(co_await read_only_request(exchange, &request));
    KVSTORE_CO_TRY(kv::CallContext context,
                   co_await admit_operation(shared, exchange, operation, exchange->head().path));
    boost::json::object fields{
        {"name", request.name()}, {"epoch", request.epoch()}, {"position", request.position()}};
    auto running = admin::run(&shared->admin, operation, std::move(context), std::move(fields));
    const auto stored =
        co_await env::on_core(&shared->access.env(), env::kHomeCore, std::move(running));
    KVSTORE_CO_TRY_OK(stored.status());
    exchange->write(v1::AcknowledgeFeedResponse().SerializeAsString());
    co_return Status();
}

}  // namespace kvstore::grpc
