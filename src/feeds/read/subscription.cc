#include "feeds/read/subscription.h"

#include <utility>

#include "env/on_core.h"

namespace kvstore::feeds {
namespace {

// A reader that keeps up gets at most one delivery in this time. One for each commit slows writers.
constexpr Duration kDeliveryInterval = std::chrono::milliseconds(4);

Status epoch_ended_status(const FeedRecord& feed) {
    return state_conflict("feed '" + feed.name + "' has moved on to epoch " +
                          std::to_string(feed.epoch) +
                          ": another reader has started, or the feed was skipped or reset");
}

Result<FeedPosition> parse_own_position(const FeedRecord& feed, const std::string& text) {
    KVSTORE_TRY(FeedPosition position, FeedPosition::parse(text));
    if (position.generation != feed.generation) {
        return Status(Code::kCompacted,
                      "the position is of another feed, or from before feed '" + feed.name +
                          "' was reset or created again; read without a position");
    }
    return position;
}

Status check_role(const FeedRecord& feed, ReadRequest::Role role) {
    if (role == ReadRequest::Role::kClient && (feed.definition.webhook || feed.is_of_link())) {
        return state_conflict("the server delivers feed '" + feed.name +
                              "' itself; create another feed to read the same keys");
    }
    return {};
}

}  // namespace

Status check_reader(access::Access& access,
                    const kv::CallContext& context,
                    const FeedRecord& feed) {
    const FeedDefinition& definition = feed.definition;
    if (!access.authorizer().may_know(context, definition.keyspace)) {
        return FeedRecord::not_found(feed.name);
    }
    KVSTORE_TRY_OK(check_role(feed, ReadRequest::Role::kClient));
    if (!access.is_guarded()) {
        return {};
    }
    KVSTORE_TRY_OK(access.authorizer().check_range(
        context, definition.keyspace, security::Verb::kRead, definition.range()));
    const std::string caller = context.caller != nullptr ? context.caller->credential.label() : "";
    if (definition.reader.empty() ? access.authorizer().may(context, security::Verb::kOperate)
                                  : caller == definition.reader) {
        return {};
    }
    return {Code::kPermissionDenied,
            "only " + (definition.reader.empty() ? "an operator" : "'" + definition.reader + "'") +
                " may read feed '" + feed.name + "'; change that with `kvstore feed resume " +
                feed.name + " --reader NAME`"};
}

Status acknowledge(FeedRecord& feed, std::uint64_t epoch, const std::string& position) {
    if (epoch != feed.epoch) {
        return epoch_ended_status(feed);
    }
    KVSTORE_TRY_OK(feed.is_lost() ? feed.check_readable() : Status());
    KVSTORE_TRY(const FeedPosition given, parse_own_position(feed, position));
    KVSTORE_TRY(const FeedPosition stored, FeedPosition::parse(feed.position));
    const Result<FeedPosition> last = FeedPosition::parse(feed.acknowledged);
    if (position == feed.acknowledged || (last.ok() && given.is_before(*last))) {
        return {};
    }
    feed.acknowledged = position;
    if (!given.is_before(stored)) {
        feed.move_to(given);
    }
    return {};
}

struct Subscription::Opened {
    FeedRecord feed;
    std::string site;
    MapVersion version;
    Count delivered;
};

async::Task<Result<Subscription::Opened>> Subscription::enter_epoch(Shared* shared,
                                                                    const FeedRecord* feed,
                                                                    std::uint64_t epoch) {
    Opened opened;
    metadata::Edit begin = [&](metadata::Transaction& rows) -> Status {
        KVSTORE_TRY(opened.feed, rows.load<FeedRecord>(feed->name));
        KVSTORE_TRY_OK(opened.feed.check_readable());
        if (opened.feed.generation != feed->generation) {
            return {Code::kUnavailable, "the feed has just been reset; try again"};
        }
        if (epoch != 0 && epoch != opened.feed.epoch) {
            return epoch_ended_status(opened.feed);
        }
        opened.feed.epoch += epoch == 0 ? 1 : 0;
        opened.site = load_site(rows).name;
        opened.version = shared->kv.view()->rows.version;
        rows.store(opened.feed);
        return {};
    };
    const Status begun = co_await shared->rows.change(std::move(begin));
    // One more epoch does no harm, so the caller may always try again.
    KVSTORE_CO_TRY_OK(begun.effect() == Effect::kUnknown
                          ? Status(Code::kUnavailable, std::string(begun.message()))
                          : begun);
    opened.delivered = Shared::count_of(shared->delivered, feed->name);
    co_return opened;
}

async::Task<Result<std::unique_ptr<Subscription>>> Subscription::open(Shared* shared,
                                                                      access::Access* access,
                                                                      kv::CallContext context,
                                                                      ReadRequest request,
                                                                      Callback<void()> on_ready) {
    env::Env* const env = &access->env();
    KVSTORE_CO_TRY(
        const FeedRecord feed,
        co_await env::on_core(env, env::kHomeCore, shared->rows.load<FeedRecord>(request.name)));
    KVSTORE_CO_TRY_OK(request.role == ReadRequest::Role::kClient
                          ? check_reader(*access, context, feed)
                          : Status());
    KVSTORE_CO_TRY_OK(feed.check_readable());
    KVSTORE_CO_TRY_OK(
        request.position.empty() ? Status() : parse_own_position(feed, request.position).status());
    KVSTORE_CO_TRY(
        Opened opened,
        co_await env::on_core(env, env::kHomeCore, enter_epoch(shared, &feed, request.epoch)));

    kv::Kv& kv = shared->kv.of(env->cores.self());
    auto made = std::make_unique<Subscription>(kv, *access, std::move(context));
    made->feed_ = std::move(opened.feed);
    made->site_ = std::move(opened.site);
    made->checked_ = opened.version;
    made->delivered_ = std::move(opened.delivered);
    made->has_own_position_ =
        !request.position.empty() && request.position != made->feed_.acknowledged;
    KVSTORE_CO_TRY(
        FeedPosition position,
        FeedPosition::parse(made->has_own_position_ ? request.position : made->feed_.position));
    FeedDefinition definition = made->feed_.definition;
    definition.expands_clear = definition.expands_clear || request.expands_clear;
    made->reader_ = std::make_unique<Reader>(kv,
                                             definition,
                                             std::move(position),
                                             feed.is_of_link() ? made->site_ : "",
                                             std::move(on_ready));
    if (request.role == ReadRequest::Role::kOrderedLink) {
        made->reader_->read_pages();
    }
    const Status started = co_await made->reader_->start();
    KVSTORE_CO_TRY_OK(made->explain(started));
    KVSTORE_CO_TRY_OK(access->authorizer().authorize(
        made->context_, *made->keyspace(), security::Verb::kRead, definition.range()));
    co_return made;
}

Status Subscription::explain(const Status& why) const {
    if (why.code() != Code::kCompacted || feed_.is_of_link()) {
        return why;
    }
    if (has_own_position_) {
        return {Code::kCompacted,
                "feed '" + feed_.name + "' cannot continue from the given position: " +
                    std::string(why.message()) + "; read without a position"};
    }
    FeedRecord lost = feed_;
    lost.lose(why);
    return lost.check_readable();
}

Status Subscription::check() {
    if (access_.is_guarded()) {
        KVSTORE_TRY_OK(access_.authorizer().check_range(
            context_, feed_.definition.keyspace, security::Verb::kRead, feed_.definition.range()));
    }
    if (kv_.view()->rows.version <= checked_) {
        return {};
    }
    const metadata::Transaction rows(kv_.view()->rows);
    KVSTORE_TRY(const FeedRecord now, rows.load<FeedRecord>(feed_.name));
    if (now.generation != feed_.generation || now.epoch > feed_.epoch) {
        return epoch_ended_status(now);
    }
    KVSTORE_TRY_OK(now.check_readable());
    checked_ = kv_.view()->rows.version;
    return {};
}

async::Task<Result<bool>> Subscription::next(Delivery* delivery, DeliverySize size) {
    env::Clock& clock = kv_.env().clock;
    if (was_idle_ && clock.now() < delivered_at_ + kDeliveryInterval) {
        co_await clock.sleep(delivered_at_ + kDeliveryInterval - clock.now());
    }
    KVSTORE_CO_TRY_OK(check());
    const Result<bool> has_read = co_await reader_->next(delivery, size);
    if (has_read.status().code() == Code::kDeadlineExceeded) {
        // The reader has set no deadline, and should read again.
        co_return Status(Code::kUnavailable, "a shard of the feed has not responded in time");
    }
    KVSTORE_CO_TRY_OK(explain(has_read.status()));
    *delivered_ += delivery->events.size();
    was_idle_ = !*has_read;
    delivered_at_ = delivery->events.empty() ? delivered_at_ : clock.now();
    co_return has_read;
}

}  // namespace kvstore::feeds
