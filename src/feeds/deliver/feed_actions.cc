#include "feeds/deliver/feed_actions.h"

#include <algorithm>
#include <utility>

#include "feeds/deliver/recording.h"
#include "feeds/deliver/webhook.h"
#include "feeds/read/backlog.h"
#include "feeds/read/copy_versions.h"
#include "kv/types/lineage.h"

namespace kvstore::feeds {
namespace {

// For a look at a feed while an operator waits.
constexpr Duration kLookTimeout = std::chrono::seconds(5);

Status check_definition(const Shared& shared, const FeedDefinition& definition) {
    if (definition.prefix.size() > kPrefixBytesMax) {
        return {Code::kTooLarge, "the prefix of a feed has at most 1 KiB"};
    }
    return definition.webhook ? check_webhook(shared.settings, *definition.webhook) : Status();
}

Status check_room(const metadata::Transaction& rows) {
    const std::size_t count =
        rows.list(FeedRecord::kRowPrefix).size() -
        rows.list(std::string(FeedRecord::kRowPrefix).append(kLinkFeedPrefix)).size();
    return count < kFeedsMax ? Status()
                             : Status(Code::kTooLarge,
                                      "a cluster has at most " + std::to_string(kFeedsMax) +
                                          " feeds; drop one that is not needed");
}

struct NextBatch {
    Skipped content;
    FeedPosition behind;
};

async::Task<Result<NextBatch>> read_next_batch(Shared* shared, const FeedRecord* feed) {
    KVSTORE_CO_TRY(FeedPosition position, FeedPosition::parse(feed->position));
    env::Signal signal(shared->env());
    Callback<void()> on_ready = [&signal] {
        signal.notify();
    };
    FeedDefinition definition = feed->definition;
    definition.has_whole_collections = false;
    Reader reader(shared->kv, std::move(definition), std::move(position), "", std::move(on_ready));
    KVSTORE_CO_TRY_OK(co_await reader.start());
    const async::Deadline deadline = shared->kv.deadline_after(kLookTimeout);
    const DeliverySize one{.events = 1};
    for (Delivery delivery; !delivery.has_caught_up || !reader.position().differences.empty();) {
        KVSTORE_CO_TRY_OK(shared->kv.check_deadline(deadline));
        KVSTORE_CO_TRY(const bool has_read, co_await reader.next(&delivery, one));
        if (!delivery.events.empty()) {
            co_return NextBatch{.content = {.event_count = delivery.events.size(),
                                            .first_key = Bytes(delivery.events.front().key)},
                                .behind = reader.position()};
        }
        co_await signal.wait(has_read ? Duration() : std::chrono::milliseconds(100));
    }
    co_return state_conflict("feed '" + feed->name + "' has no unread change to skip");
}

async::Task<void> examine_into(Shared* shared, FeedRecord* feed, bool advances) {
    Result<FeedRecord> examined = co_await examine_feed(shared, feed->name, advances);
    if (examined.ok()) {
        *feed = *std::move(examined);
    }
}

}  // namespace

void restart_feed(metadata::Transaction& rows,
                  const std::string& name,
                  const FeedDefinition& definition,
                  const FeedPosition& position) {
    const Result<FeedRecord> old = rows.load<FeedRecord>(name);
    FeedRecord feed{.name = name, .definition = definition};
    if (old.ok()) {
        feed.epoch = old->epoch + 1;
        feed.is_paused = old->is_paused;
        feed.sender = old->sender;
        feed.webhook_options = old->webhook_options;
        feed.webhook_state = old->webhook_state;
    }
    feed.move_to(position);
    feed.oldest_ms = position.copy_began_ms;
    rows.store(feed);
    if (definition.has_element_changes) {
        note_recorded(rows, definition.keyspace);
    }
}

Status check_sees_elements(std::string_view feed_name,
                           const FeedDefinition& feed,
                           const LinkRecord& link) {
    const LinkDefinition& linked = link.definition;
    if (!feed.has_element_changes || link.is_dropped || linked.sends() || !linked.overlaps(feed)) {
        return {};
    }
    return {Code::kInvalidArgument,
            "feed '" + std::string(feed_name) +
                "' would miss element changes that arrive over link '" + link.name +
                "'; a feed with --collections changes must be on the source, site '" + link.peer +
                "', or have another prefix"};
}

async::Task<Result<FeedRecord>> create_feed(Shared* shared,
                                            std::string name,
                                            FeedDefinition definition,
                                            security::Credential creator,
                                            WebhookChange options) {
    KVSTORE_CO_TRY_OK(check_name("feed", name));
    KVSTORE_CO_TRY_OK(check_definition(*shared, definition));
    KVSTORE_CO_TRY_OK(co_await start_recording(shared, &definition));
    const Start start = definition.begins_with_copy ? Start::kCopy : Start::kNow;
    KVSTORE_CO_TRY(const FeedPosition position,
                   co_await start_position(&shared->kv, definition, start));
    FeedRecord feed;
    metadata::Edit create = [&](metadata::Transaction& rows) -> Status {
        const bool is_new = !rows.load<FeedRecord>(name).ok();
        if (is_new) {
            KVSTORE_TRY_OK(check_room(rows));
            for (const LinkRecord& link : rows.load_all<LinkRecord>()) {
                KVSTORE_TRY_OK(check_sees_elements(name, definition, link));
            }
            rows.store(FeedRecord{
                .name = name, .epoch = load_site(rows).dropped_epoch, .sender = creator});
            restart_feed(rows, name, definition, position);
        }
        KVSTORE_TRY(feed, rows.load<FeedRecord>(name));
        FeedRecord wanted = feed;
        if (feed.definition.webhook) {
            KVSTORE_TRY_OK(
                change_webhook(wanted, options, shared->kv.level(), shared->kv.now_ms()));
        }
        if (is_new) {
            feed = wanted;
            rows.store(feed);
        }
        return feed.definition == definition && feed.webhook_options == wanted.webhook_options
                   ? Status()
                   : Status(Code::kAlreadyExists,
                            "feed '" + name +
                                "' exists with other options; drop it, or choose another name");
    };
    KVSTORE_CO_TRY_OK(
        co_await shared->rows.change(std::move(create), RowStore::Content::kDefinition));
    co_return feed;
}

async::Task<Result<FeedRecord>> examine_feed(Shared* shared, std::string name, bool advances) {
    KVSTORE_CO_TRY(FeedRecord feed, co_await shared->rows.load<FeedRecord>(name));
    if (feed.is_lost()) {
        co_return feed;
    }
    env::Signal signal(shared->env());
    env::Worker timeout(shared->env());
    env::Timer timer(shared->env().clock);
    timer.start(shared->env().clock.now() + kLookTimeout, [&timeout] { timeout.request_stop(); });
    Backlog backlog(shared->kv, feed, signal);
    const Status looked = co_await backlog.look(&timeout);
    Callback<Status(FeedRecord&)> store = [&](FeedRecord& now) {
        backlog.apply_to(now, looked, advances);
        return Status();
    };
    co_return co_await shared->rows.update(std::move(name), std::move(store));
}

async::Task<void> examine_feeds(Shared* shared, std::vector<FeedRecord>* feeds, bool advances) {
    async::Gate looks(shared->env().scheduler);
    for (FeedRecord& feed : *feeds) {
        looks.spawn(examine_into(shared, &feed, advances));
    }
    co_await looks.close();
}

async::Task<Result<FeedRecord>> reset_feed(Shared* shared, std::string name) {
    KVSTORE_CO_TRY(FeedRecord feed, co_await shared->rows.load<FeedRecord>(name));
    const FeedDefinition definition = feed.definition;
    KVSTORE_CO_TRY_OK(co_await start_recording(shared, &definition));
    const Result<FeedPosition> earlier = FeedPosition::parse(feed.position);
    auto starting = reset_position(&shared->kv, definition, earlier.ok() ? &*earlier : nullptr);
    KVSTORE_CO_TRY(const FeedPosition position, co_await std::move(starting));
    metadata::Edit reset = [&](metadata::Transaction& rows) -> Status {
        KVSTORE_TRY(feed, rows.load<FeedRecord>(name));
        if (feed.definition != definition) {
            return {Code::kUnavailable, "the feed has just been changed; try again"};
        }
        restart_feed(rows, name, definition, position);
        KVSTORE_TRY(feed, rows.load<FeedRecord>(name));
        return {};
    };
    KVSTORE_CO_TRY_OK(
        co_await shared->rows.change(std::move(reset), RowStore::Content::kDefinition));
    co_return feed;
}

async::Task<Result<Skipped>> skip_batch(Shared* shared, std::string name) {
    KVSTORE_CO_TRY(const FeedRecord feed, co_await shared->rows.load<FeedRecord>(name));
    KVSTORE_CO_TRY_OK(feed.is_lost() ? feed.check_readable() : Status());
    NextBatch batch;
    if (!feed.definition.webhook) {
        KVSTORE_CO_TRY(batch, co_await read_next_batch(shared, &feed));
    } else if (feed.refused) {
        // Another reader might take the shards in another order, and pass a good batch.
        batch.content = {.event_count = feed.refused->event_count,
                         .first_key = feed.refused->first_key};
        KVSTORE_CO_TRY(batch.behind, FeedPosition::parse(feed.refused->behind));
    } else {
        co_return state_conflict("the webhook of feed '" + name +
                                 "' has not refused a batch; `kvstore feed describe " + name +
                                 "` shows its last error");
    }
    Callback<Status(FeedRecord&)> skip = [&](FeedRecord& now) {
        if (now.acknowledged != feed.acknowledged || now.generation != feed.generation ||
            now.is_lost()) {
            return state_conflict("feed '" + name +
                                  "' has moved on meanwhile; nothing was skipped");
        }
        ++now.epoch;
        now.move_to(batch.behind);
        now.acknowledged = now.position;
        now.failure = {};
        now.refused.reset();
        return Status();
    };
    const Result<FeedRecord> skipped = co_await shared->rows.update(name, std::move(skip));
    KVSTORE_CO_TRY_OK(skipped.status());
    co_return batch.content;
}

async::Task<Status> drop_feed(Shared* shared, std::string name) {
    metadata::Edit drop = [&](metadata::Transaction& rows) -> Status {
        KVSTORE_TRY(const FeedRecord feed, rows.load<FeedRecord>(name));
        SiteRecord site = load_site(rows);
        site.dropped_epoch = std::max(site.dropped_epoch, feed.epoch);
        store_site(rows, site);
        rows.erase<FeedRecord>(name);
        if (feed.definition.has_element_changes) {
            note_recorded(rows, feed.definition.keyspace);
        }
        return {};
    };
    co_return co_await shared->rows.change(std::move(drop), RowStore::Content::kDefinition);
}

std::uint64_t held_bytes(const FeedRecord& feed,
                         const std::vector<replication::ShardStatistics>& replicas) {
    double bytes = 0;
    for (const auto& [shard, revision] : feed.pin.places) {
        const auto replica = std::ranges::find(
            replicas, shard, [](const auto& each) { return each.description.id; });
        if (feed.oldest_ms == 0 || replica == replicas.end() ||
            revision >= replica->state.revision) {
            continue;
        }
        const std::uint64_t newest = replica->state.revision.value();
        const std::uint64_t kept = newest - replica->state.compacted_revision.value();
        const std::uint64_t unread = newest - revision.value();
        bytes += static_cast<double>(replica->engine.history_bytes) * static_cast<double>(unread) /
                 static_cast<double>(std::max(kept, unread));
    }
    return static_cast<std::uint64_t>(bytes);
}

}  // namespace kvstore::feeds
