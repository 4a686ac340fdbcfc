// The blocked clients of one core, by key, and the changes that wake them.
// docs/internals/blocking.md has the protocol.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "access/access.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/bytes.h"
#include "env/timer.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/feed.h"
#include "frontend/resp/request_parser.h"
#include "redis/wait_rule.h"

namespace kvstore::resp {

class Waiter;

// Lifetime  Owned by the hub. stop() before destruction.
// Runs on   One core.
//
// Invariants
//   no key is without a queue, and no queue is empty
//   if a queue's key has something for it, its first waiter is woken, now or by a coming event or poll
class WaitQueues final : private Feed::Listener {
    struct QueueName {
        mvcc::ValueKind kind = mvcc::ValueKind::kList;
        Bytes group;
        std::uint64_t reader = 0;  // not 0: the one client of this queue

        friend auto operator<=>(const QueueName&, const QueueName&) = default;
    };
    using Queue = std::map<std::uint64_t, Waiter*>;  // in the order of arrival
    struct WaitedKey {
        std::map<QueueName, Queue> queues;
        std::optional<Revision> revision;  // of the last event or poll; 0: the key was absent
    };
    using Keys = std::map<Bytes, WaitedKey, std::less<>>;

public:
    // The place of a waiter in the queue of one key.
    struct Place {
        Keys::iterator key;
        std::map<QueueName, Queue>::iterator queue;
        Queue::iterator waiter;
    };
    // The memory of a place, without its key and group.
    static constexpr std::size_t kPlaceBytes = 320;

    explicit WaitQueues(access::Access& access);
    virtual ~WaitQueues() = default;

    // Adds the waiter at the end of the queue of each of its keys. Requires: it has a session.
    [[nodiscard]] std::vector<Place> join(Waiter& waiter,
                                          const redis::WaitRule& rule,
                                          Arguments keys);
    void leave(unsigned database, std::span<const Place> places);
    void move_to_end(std::span<Place> places);
    // Wakes the first `count` waiters other than `leaving` in each of these queues. If the last of
    // them is served too, it wakes twice as many, so a long queue needs few commits.
    static void wake_first(std::span<const Place> places, const Waiter* leaving, std::size_t count);

    // From now on, and for as long as it has waiters, the changes of this database are noticed.
    void watch(unsigned database);

    // Requires: all waiters have left.
    async::Task<void> stop();

private:
    struct Database {
        explicit Database(env::Env& env) : wake(env.scheduler), timer(env.clock) {}

        Keys keys;
        kv::KeyspaceHandle keyspace;  // of the waiter that came last
        std::shared_ptr<Feed> feed;
        Bytes next_polled;  // the next poll starts at this key
        MonotonicTime needed_at{};
        bool is_watched = false;
        async::Event wake;
        env::Timer timer;
    };

    async::Task<void> keep_watching(unsigned number);
    void adjust_feed(unsigned number, bool is_needed);
    async::Task<void> poll(Database* database);
    async::Task<void> poll_keys(Database* database, std::vector<Bytes> keys);

    Progress on_events(unsigned database, std::span<const kv::WatchEvent> events) override;
    void on_following(unsigned database, bool is_following) override;
    // `record` is null if the key is absent. Returns: how many waiters and queues it has visited.
    static std::size_t on_change(WaitedKey& key, const mvcc::Record* record);
    static void wake_each_queue(WaitedKey& key);
    static void wake_each_queue(Database& database);

    access::Access& access_;
    std::map<unsigned, Database> databases_;
    std::uint64_t arrivals_ = 0;
    async::Gate gate_;
};

}  // namespace kvstore::resp
