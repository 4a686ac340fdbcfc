#include "frontend/resp/internal/tracking/tracking_table.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/hash.h"
#include "frontend/resp/internal/tracking/tracker.h"

namespace kvstore::resp {
namespace {

constexpr std::size_t kChangeSlots = 4096;
constexpr std::size_t kTrackedKeyOverhead = 96;
// About a millisecond.
constexpr std::size_t kTrackingWorkInTurn = 2048;
// Longer than an election.
constexpr Duration kTrackingStartTimeout = std::chrono::seconds(10);
// How long the reply to a write waits for its invalidations.
constexpr Duration kCatchUpTimeout = std::chrono::seconds(1);

}  // namespace

TrackingTable::TrackingTable(access::Access& access, std::size_t bytes_max)
    : access_(access), bytes_max_(bytes_max), gate_(access.env().scheduler) {}

Status TrackingTable::check_supported(const kv::Keyspace& keyspace) {
    KVSTORE_TRY_OK(keyspace.require(kv::Capability::kWatches, "CLIENT TRACKING"));
    if (keyspace.info().options.history == Duration::zero()) {
        return {Code::kInvalidArgument,
                "keyspace '" + keyspace.info().name +
                    "' keeps no history, which CLIENT TRACKING needs; set `history` with `kvstore "
                    "keyspace change`"};
    }
    return {};
}

async::Task<void> TrackingTable::stop() {
    KVSTORE_ASSERT(trackers_.empty());
    co_await gate_.close();
}

// ---- trackers ----

TrackingTable::TrackerId TrackingTable::add(Tracker& tracker) {
    trackers_.emplace(++last_id_, &tracker);
    return last_id_;
}

void TrackingTable::remove(TrackerId id) {
    for (const Bytes& prefix : trackers_.extract(id).mapped()->prefixes()) {
        const auto entry = prefixes_.find(prefix);
        entry->second.erase(id);
        if (entry->second.empty()) {
            prefixes_.erase(entry);
        }
    }
    for (auto& [number, database] : databases_) {
        if (database.trackers.erase(id) > 0 && database.trackers.empty()) {
            drop_keys(database);
            if (database.feed != nullptr) {
                std::exchange(database.feed, nullptr)->end();
            }
        }
    }
}

void TrackingTable::add_prefix(TrackerId id, ByteView prefix) {
    prefixes_[Bytes(prefix)].insert(id);
}

void TrackingTable::on_databases_changed() {
    for (const auto& [number, database] : databases_) {
        if (database.feed != nullptr) {
            database.feed->follow_number();
        }
    }
}

void TrackingTable::join(TrackerId id, unsigned database, const kv::Keyspace& keyspace) {
    Database& joined = databases_[database];
    joined.trackers.insert(id);
    joined.changed_at.resize(kChangeSlots);
    if (joined.feed == nullptr && check_supported(keyspace).ok()) {
        joined.feed = std::make_shared<Feed>(access_, database, static_cast<Listener&>(*this));
        gate_.spawn(Feed::run(joined.feed));
    }
}

async::Task<Status> TrackingTable::wait_for_feed(unsigned database) {
    const std::shared_ptr<Feed> feed = databases_.at(database).feed;
    if (feed == nullptr) {
        co_return Status();
    }
    co_return co_await Feed::wait_until_begun(feed,
                                              access_.env().clock.now() + kTrackingStartTimeout);
}

bool TrackingTable::is_following(unsigned database) const {
    const std::shared_ptr<Feed>& feed = databases_.at(database).feed;
    return feed != nullptr && feed->is_following();
}

bool TrackingTable::may_have_changed(unsigned database, ByteView key, std::uint64_t count) const {
    const Database& of = databases_.at(database);
    return std::max(of.all_changed_at, of.changed_at[hash64(key) % kChangeSlots]) > count;
}

// ---- changes ----

async::Task<void> TrackingTable::catch_up(TrackerId id, kv::SessionToken seen) {
    std::vector<std::shared_ptr<Feed>> feeds;
    for (const auto& [number, database] : databases_) {
        if (database.feed != nullptr && database.trackers.contains(id)) {
            feeds.push_back(database.feed);
        }
    }
    const MonotonicTime deadline = access_.env().clock.now() + kCatchUpTimeout;
    for (const std::shared_ptr<Feed>& feed : feeds) {
        const bool has_caught_up = co_await Feed::catch_up(feed, &seen, deadline);
        if (!has_caught_up && trackers_.contains(id)) {
            trackers_.at(id)->invalidate_all();
        }
    }
}

Feed::Listener::Progress TrackingTable::on_events(unsigned database,
                                                  std::span<const kv::WatchEvent> events) {
    Database& of = databases_.at(database);
    Progress progress;
    while (progress.events < events.size() && progress.work < kTrackingWorkInTurn) {
        const kv::WatchEvent& event = events[progress.events++];
        if (event.kind == mvcc::Change::Kind::kClear) {
            invalidate_all(of);
            progress.work += of.trackers.size();
        } else {
            of.changed_at[hash64(event.key) % kChangeSlots] = ++change_count_;
            progress.work +=
                1 + invalidate_readers(database, event) + invalidate_prefixes(of, event);
        }
    }
    send_invalidations();
    return progress;
}

// No key is tracked without a watch, but a client with prefixes may have cached keys meanwhile.
void TrackingTable::on_following(unsigned database, bool is_following) {
    Database& of = databases_.at(database);
    if (!is_following) {
        invalidate_all(of);
    }
    of.all_changed_at = ++change_count_;
    for (const TrackerId id : of.trackers) {
        if (!trackers_.at(id)->prefixes().empty()) {
            touch(id)->invalidate_all();
        }
    }
    send_invalidations();
}

std::size_t TrackingTable::invalidate_readers(unsigned number, const kv::WatchEvent& event) {
    Database& database = databases_.at(number);
    std::size_t work = 0;
    for (auto key = database.keys.lower_bound(KeyView(event.key, 0));
         key != database.keys.end() && key->first == event.key;
         key = erase(database, key), ++work) {
        if (Tracker* const tracker = touch(key->second)) {
            tracker->invalidate(event, number);
        }
    }
    return work;
}

// Each step finds the greatest prefix that is not above `rest`, and then shortens `rest`.
std::size_t TrackingTable::invalidate_prefixes(Database& database, const kv::WatchEvent& event) {
    std::size_t work = 0;
    ByteView rest = event.key;
    for (auto entry = prefixes_.upper_bound(rest); entry != prefixes_.begin(); ++work) {
        const auto& [prefix, ids] = *--entry;
        if (!rest.starts_with(prefix)) {
            rest = {rest.begin(), std::ranges::mismatch(rest, prefix).in1};
            entry = prefixes_.upper_bound(rest);
            continue;
        }
        for (const TrackerId id : ids) {
            if (database.trackers.contains(id)) {
                touch(id)->invalidate_by_prefix(
                    event, prefix.size(), database.feed->keyspace_name());
            }
        }
        work += ids.size();
    }
    return work;
}

void TrackingTable::invalidate_all(Database& database) {
    drop_keys(database);
    for (const TrackerId id : database.trackers) {
        touch(id)->invalidate_all();
    }
}

void TrackingTable::invalidate_everything() {
    for (auto& [number, database] : databases_) {
        invalidate_all(database);
    }
    send_invalidations();
}

Tracker* TrackingTable::touch(TrackerId id) {
    const auto tracker = trackers_.find(id);
    if (tracker == trackers_.end()) {
        return nullptr;
    }
    touched_.insert(id);
    return tracker->second;
}

// A session that a message disconnects keeps its tracker until on_closed().
void TrackingTable::send_invalidations() {
    for (const TrackerId id : std::exchange(touched_, {})) {
        trackers_.at(id)->send_if_due();
    }
}

// ---- keys ----

void TrackingTable::add_key(TrackerId id, unsigned database, ByteView key) {
    Database& of = databases_.at(database);
    const auto next = of.keys.lower_bound(KeyView(key, id));
    if (next != of.keys.end() && KeyView(*next) == KeyView(key, id)) {
        return;
    }
    of.keys.emplace_hint(next, key, id);
    of.key_bytes += key.size();
    key_bytes_ += key.size();
    ++key_count_;
    added_since_trim_ += is_trimming_ ? 1 : 0;
    trim_soon();
}

TrackingTable::Keys::iterator TrackingTable::erase(Database& database, Keys::iterator key) {
    database.key_bytes -= key->first.size();
    key_bytes_ -= key->first.size();
    --key_count_;
    return database.keys.erase(key);
}

void TrackingTable::drop_keys(Database& database) {
    database.all_changed_at = ++change_count_;
    key_count_ -= database.keys.size();
    key_bytes_ -= std::exchange(database.key_bytes, 0);
    gate_.spawn(free_in_slices(std::exchange(database.keys, {})));
}

async::Task<void> TrackingTable::free_in_slices(Keys keys) {
    for (std::size_t work = 1; !keys.empty(); ++work) {
        keys.erase(keys.begin());
        if (work % kTrackingWorkInTurn == 0) {
            co_await async::next_turn(access_.env().scheduler);
        }
    }
}

void TrackingTable::limit_keys(std::size_t count_max) {
    key_count_max_ = count_max;
    trim_soon();
}

bool TrackingTable::is_too_large() const {
    return (key_count_max_ != 0 && key_count_ > key_count_max_) ||
           key_bytes_ + (key_count_ * kTrackedKeyOverhead) > bytes_max_;
}

void TrackingTable::trim_soon() {
    if (is_too_large() && !std::exchange(is_trimming_, true)) {
        gate_.spawn(trim());
    }
}

// It starts in the next turn, because the read of the newest key has not started yet.
async::Task<void> TrackingTable::trim() {
    while (is_too_large()) {
        co_await async::next_turn(access_.env().scheduler);
        for (std::size_t left = kTrackingWorkInTurn + std::exchange(added_since_trim_, 0);
             left > 0 && is_too_large();
             --left) {
            Database& largest = std::ranges::max_element(databases_, {}, [](const auto& entry) {
                                    return entry.second.keys.size();
                                })->second;
            auto key = largest.keys.lower_bound(KeyView(next_evicted_, 0));
            key = key != largest.keys.end() ? key : largest.keys.begin();
            next_evicted_ = key->first + '\0';
            if (Tracker* const tracker = touch(key->second)) {
                tracker->invalidate({.key = key->first});
            }
            erase(largest, key);
        }
        send_invalidations();
    }
    is_trimming_ = false;
}

}  // namespace kvstore::resp
