#include "frontend/resp/internal/blocking/wait_queues.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "collection/header.h"
#include "frontend/resp/internal/blocking/waiter.h"
#include "frontend/resp/internal/session.h"
#include "mvcc/page_key.h"

namespace kvstore::resp {
namespace {

constexpr Duration kPollIntervalWithFeed = std::chrono::seconds(1);
constexpr Duration kPollIntervalWithoutFeed = std::chrono::milliseconds(50);
// With more waited keys, each is polled less often.
constexpr std::size_t kPolledKeysMax = 1024;
constexpr std::size_t kPolledBytesMax = 16U << 20U;
constexpr Duration kPollTimeout = std::chrono::seconds(1);
// A worker blocks again soon, and opening a watch costs several round trips.
constexpr Duration kIdleWatchMax = std::chrono::seconds(10);
// By one event, or by one waiter that leaves.
constexpr std::size_t kWokenWaitersMax = 1024;

}  // namespace

WaitQueues::WaitQueues(access::Access& access) : access_(access), gate_(access.env().scheduler) {}

// ---- queues ----

std::vector<WaitQueues::Place> WaitQueues::join(Waiter& waiter,
                                                const redis::WaitRule& rule,
                                                Arguments keys) {
    Session& session = waiter.session();
    Database& database =
        databases_.try_emplace(session.client().database, access_.env()).first->second;
    if (database.keyspace != session.keyspace()) {
        wake_each_queue(database);  // their keyspace was dropped
        database.keyspace = session.keyspace();
    }
    const QueueName name{.kind = rule.kind,
                         .group = Bytes(rule.group),
                         .reader = rule.only_reads ? session.id() : 0};
    std::vector<Place> places;
    ++arrivals_;
    for (const ByteView key : keys) {
        if (key.size() > mvcc::kKeyBytesMax || mvcc::is_page_key(key)) {
            continue;  // no client can create it
        }
        const auto waited = database.keys.try_emplace(Bytes(key)).first;
        const auto queue = waited->second.queues.try_emplace(name).first;
        if (const auto [at, is_new] = queue->second.emplace(arrivals_, &waiter); is_new) {
            places.push_back({.key = waited, .queue = queue, .waiter = at});
        }
    }
    return places;
}

void WaitQueues::leave(unsigned database, std::span<const Place> places) {
    Keys& keys = databases_.at(database).keys;
    for (const Place& place : places) {
        place.queue->second.erase(place.waiter);
        if (place.queue->second.empty()) {
            place.key->second.queues.erase(place.queue);
        }
        if (place.key->second.queues.empty()) {
            keys.erase(place.key);
        }
    }
}

void WaitQueues::move_to_end(std::span<Place> places) {
    ++arrivals_;
    for (Place& place : places) {
        Queue& queue = place.queue->second;
        Waiter* const waiter = place.waiter->second;
        queue.erase(place.waiter);
        place.waiter = queue.emplace(arrivals_, waiter).first;
    }
}

void WaitQueues::wake_first(std::span<const Place> places,
                            const Waiter* leaving,
                            std::size_t count) {
    for (const Place& place : places) {
        std::size_t left = count;
        for (const auto& [arrival, waiter] : place.queue->second) {
            if (waiter == leaving) {
                continue;
            }
            if (--left == 0) {
                waiter->wake_as_last(std::min(2 * count, kWokenWaitersMax));
                break;
            }
            waiter->wake();
        }
    }
}

void WaitQueues::wake_each_queue(WaitedKey& key) {
    for (const auto& [name, queue] : key.queues) {
        queue.begin()->second->wake();
    }
}

void WaitQueues::wake_each_queue(Database& database) {
    for (auto& [name, key] : database.keys) {
        wake_each_queue(key);
    }
}

std::size_t WaitQueues::on_change(WaitedKey& key, const mvcc::Record* record) {
    key.revision = record != nullptr ? record->mod_revision : Revision();
    std::size_t work = key.queues.size();
    for (const auto& [name, queue] : key.queues) {
        std::uint64_t count = 0;
        if (name.kind == mvcc::ValueKind::kStream) {
            count = 1;
        } else if (record != nullptr && record->kind == name.kind) {
            count = std::min<std::uint64_t>(collection::length_of(record->value), kWokenWaitersMax);
        }
        for (auto waiter = queue.begin(); waiter != queue.end() && count > 0; ++waiter, --count) {
            waiter->second->wake();
            ++work;
        }
    }
    return work;
}

// ---- events ----

Feed::Listener::Progress WaitQueues::on_events(unsigned database,
                                               std::span<const kv::WatchEvent> events) {
    Keys& keys = databases_.at(database).keys;
    const kv::WatchEvent& event = events.front();
    Progress progress{.events = 1, .work = 1};
    if (event.kind == mvcc::Change::Kind::kClear) {
        for (auto key = keys.lower_bound(event.key);
             key != keys.end() && (event.end.empty() || key->first < event.end);
             ++key) {
            progress.work += on_change(key->second, /*record=*/nullptr);
        }
    } else if (const auto key = keys.find(event.key); key != keys.end()) {
        const bool exists = event.kind == mvcc::Change::Kind::kPut;
        progress.work += on_change(key->second, exists ? &event.record : nullptr);
    }
    return progress;
}

// Keys may have changed before the watch was open.
void WaitQueues::on_following(unsigned database, bool is_following) {
    if (is_following) {
        wake_each_queue(databases_.at(database));
    }
}

// ---- the feed and the polls ----

void WaitQueues::watch(unsigned database) {
    Database& watched = databases_.at(database);
    watched.needed_at = access_.env().clock.now();
    if (!std::exchange(watched.is_watched, true)) {
        gate_.spawn(keep_watching(database));
    }
}

async::Task<void> WaitQueues::keep_watching(unsigned number) {
    Database& database = databases_.at(number);
    env::Clock& clock = access_.env().clock;
    while (!gate_.is_closing() && clock.now() - database.needed_at < kIdleWatchMax) {
        adjust_feed(number, database.keyspace->info().options.history != Duration::zero());
        const bool has_events = database.feed != nullptr && database.feed->is_following();
        database.wake.reset();
        database.timer.start(
            clock.now() + (has_events ? kPollIntervalWithFeed : kPollIntervalWithoutFeed),
            [wake = &database.wake] { wake->set(); });
        co_await database.wake;
        co_await poll(&database);
        if (!database.keys.empty()) {
            database.needed_at = clock.now();
        }
    }
    database.timer.cancel();
    adjust_feed(number, /*is_needed=*/false);
    database.is_watched = false;
}

void WaitQueues::adjust_feed(unsigned number, bool is_needed) {
    std::shared_ptr<Feed>& feed = databases_.at(number).feed;
    if (is_needed && feed == nullptr) {
        feed = std::make_shared<Feed>(access_, number, static_cast<Listener&>(*this));
        gate_.spawn(Feed::run(feed));
    } else if (!is_needed && feed != nullptr) {
        std::exchange(feed, nullptr)->end();
    }
}

// It reads each shard by itself, so that one that is down does not hide the changes of the others.
async::Task<void> WaitQueues::poll(Database* database) {
    for (std::size_t left = kPolledKeysMax; left > 0 && !database->keys.empty();) {
        if (database->keyspace->is_dropped()) {
            wake_each_queue(*database);
            co_return;
        }
        auto next = database->keys.lower_bound(database->next_polled);
        next = next != database->keys.end() ? next : database->keys.begin();
        const kv::KeyspaceShard& shard = *database->keyspace->shard_of(next->first);
        std::vector<Bytes> keys;
        for (; next != database->keys.end() && left > 0 && shard.contains(next->first); --left) {
            keys.push_back((next++)->first);
        }
        const bool is_last = next == database->keys.end();
        database->next_polled = is_last ? Bytes() : next->first;
        co_await poll_keys(database, std::move(keys));
        left = is_last ? 0 : left;
    }
}

// A poll only reads. A pop that waits for a leader could take an element after its client has gone.
async::Task<void> WaitQueues::poll_keys(Database* database, std::vector<Bytes> keys) {
    const auto deadline = async::Deadline::after(access_.env().clock.now(), kPollTimeout);
    const auto records = co_await access_.poll(database->keyspace, keys, kPolledBytesMax, deadline);
    if (kv::is_outage(records.status())) {
        co_return;
    }
    for (std::size_t i = 0; i < keys.size(); ++i) {
        const auto key = database->keys.find(keys[i]);
        if (key == database->keys.end()) {
            continue;
        }
        if (!records.ok()) {
            wake_each_queue(key->second);
            continue;
        }
        const std::optional<kv::OwnedRecord>& found = (*records)[i];
        mvcc::Record record = found ? found->record : mvcc::Record();
        record.value = found ? ByteView(found->value) : ByteView();
        if (key->second.revision != record.mod_revision) {
            on_change(key->second, found ? &record : nullptr);
        }
    }
}

async::Task<void> WaitQueues::stop() {
    for (auto& [number, database] : databases_) {
        KVSTORE_ASSERT(database.keys.empty());
        database.wake.set();
    }
    co_await gate_.close();
}

}  // namespace kvstore::resp
