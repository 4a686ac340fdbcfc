// The keys and prefixes that the connections of one core track, and the changes that invalidate them.
// docs/internals/blocking.md has the protocol.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "access/access.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/bytes.h"
#include "frontend/resp/internal/feed.h"

namespace kvstore::resp {

class Tracker;

// Lifetime  Owned by the hub. stop() before destruction.
// Runs on   One core.
//
// Invariants
//   a key leaves the table only with an invalidation for its tracker, if that still exists
//   a database has keys in the table only while its feed is following
class TrackingTable final : private Feed::Listener {
public:
    // Never used again, so the keys of a tracker that has gone can be removed lazily.
    using TrackerId = std::uint64_t;
    static constexpr std::size_t kKeysMaxDefault = 1'000'000;

    TrackingTable(access::Access& access, std::size_t bytes_max);
    virtual ~TrackingTable() = default;

    // Errors: the changes of this keyspace cannot be followed.
    [[nodiscard]] static Status check_supported(const kv::Keyspace& keyspace);

    [[nodiscard]] TrackerId add(Tracker& tracker);
    void remove(TrackerId id);
    void add_prefix(TrackerId id, ByteView prefix);
    void on_databases_changed();
    // From now on the tracker gets the invalidations of this database too.
    void join(TrackerId id, unsigned database, const kv::Keyspace& keyspace);
    // Suspends and fails as Feed::wait_until_begun(). Requires of these four: a tracker has joined.
    async::Task<Status> wait_for_feed(unsigned database);

    [[nodiscard]] bool is_following(unsigned database) const;
    // Requires: is_following().
    void add_key(TrackerId id, unsigned database, ByteView key);
    // Whether the key may have changed since change_count() was `count`.
    [[nodiscard]] bool may_have_changed(unsigned database, ByteView key, std::uint64_t count) const;
    [[nodiscard]] std::uint64_t change_count() const { return change_count_; }

    // Suspends: until the trackers of this core have been given the changes that `seen` covers, in
    //           the databases of this tracker. If that takes too long, all its keys are invalid.
    async::Task<void> catch_up(TrackerId id, kv::SessionToken seen);

    void invalidate_everything();
    // 0: only their bytes are limited.
    void limit_keys(std::size_t count_max);

    [[nodiscard]] std::size_t tracker_count() const { return trackers_.size(); }
    [[nodiscard]] std::size_t key_count() const { return key_count_; }
    [[nodiscard]] std::size_t prefix_count() const { return prefixes_.size(); }

    // Requires: no tracker is left.
    async::Task<void> stop();

private:
    using KeyView = std::pair<ByteView, TrackerId>;
    struct KeyOrder {
        using is_transparent = void;  // NOLINT(readability-identifier-naming): std::set needs it
        bool operator()(KeyView one, KeyView other) const { return one < other; }
    };
    using Keys = std::set<std::pair<Bytes, TrackerId>, KeyOrder>;
    struct Database {
        std::set<TrackerId> trackers;
        std::shared_ptr<Feed> feed;
        Keys keys;
        std::size_t key_bytes = 0;
        // The change count at the last change of a key with each hash, and of all keys.
        std::vector<std::uint64_t> changed_at;
        std::uint64_t all_changed_at = 0;
    };

    Progress on_events(unsigned database, std::span<const kv::WatchEvent> events) override;
    void on_following(unsigned database, bool is_following) override;
    // Both return their work.
    std::size_t invalidate_readers(unsigned number, const kv::WatchEvent& event);
    std::size_t invalidate_prefixes(Database& database, const kv::WatchEvent& event);
    void invalidate_all(Database& database);
    void send_invalidations();
    // Null: it has gone. Otherwise the next send_invalidations() includes it.
    Tracker* touch(TrackerId id);

    Keys::iterator erase(Database& database, Keys::iterator key);
    void drop_keys(Database& database);
    [[nodiscard]] bool is_too_large() const;
    void trim_soon();
    async::Task<void> trim();
    async::Task<void> free_in_slices(Keys keys);

    access::Access& access_;
    const std::size_t bytes_max_;
    std::size_t key_count_max_ = kKeysMaxDefault;
    std::map<TrackerId, Tracker*> trackers_;
    TrackerId last_id_ = 0;
    std::set<TrackerId> touched_;
    std::map<unsigned, Database> databases_;
    std::map<Bytes, std::set<TrackerId>, std::less<>> prefixes_;
    std::uint64_t change_count_ = 0;

    // Of all databases.
    std::size_t key_count_ = 0;
    std::size_t key_bytes_ = 0;
    std::size_t added_since_trim_ = 0;
    Bytes next_evicted_;  // eviction goes round the keys in their order
    bool is_trimming_ = false;
    async::Gate gate_;
};

}  // namespace kvstore::resp
