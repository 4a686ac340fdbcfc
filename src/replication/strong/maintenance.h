// The leader of a shard, by itself, expires keys and hash fields, evicts keys, compacts history, makes
// snapshots, and notes how the shard's time stands to the wall clock.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/time.h"
#include "mvcc/link/expiry_scan.h"
#include "mvcc/shard/shard.h"
#include "replication/cache/cache_keeper.h"
#include "replication/strong/raft_group.h"

namespace kvstore::replication {

struct MaintenanceOptions {
    Duration snapshot_interval;  // 0: only those that are asked for
    // When records that have run out are looked for. TTL promises at most one second.
    Duration expiry_interval = std::chrono::milliseconds(100);
    // The same while no record has a time to live, or another node leads.
    Duration quiet_interval = std::chrono::milliseconds(500);
    Duration compaction_interval = std::chrono::seconds(5);
};

// The three loops of one group.
//
// Lifetime  Owned beside its group. Ends in three steps: request_stop(), the group's stop() (which
//           cuts a snapshot short), stop().
// Runs on   One core.
// Never     Touches the engine after request_stop(), but for what is under way.
class Maintenance {
public:
    // For the callbacks see ShardPolicy.
    Maintenance(env::Env& env,
                RaftGroup& group,
                MaintenanceOptions options,
                Callback<void()> tend_ledger,
                Callback<Revision(std::uint64_t, Revision)> compaction_limit,
                Callback<mvcc::CacheOptions()> cache_options);
    Maintenance(const Maintenance&) = delete;
    Maintenance& operator=(const Maintenance&) = delete;
    ~Maintenance() = default;

    void start();
    // Makes a snapshot soon, whatever the interval.
    void request_snapshot();
    // Ends a pause that is longer than usual because the group was idle.
    void notice_activity();
    void request_stop();
    // Suspends: until the loops have ended.
    async::Task<void> stop();

private:
    static constexpr std::size_t kExpireBatch = 512;
    // Of the keys in one batch: far below what one entry of the log holds.
    static constexpr std::size_t kExpireBytes = 1U << 20U;
    // What is broken stays broken for a while: it is not looked at ten times a second.
    static constexpr Duration kAfterFailure = std::chrono::seconds(5);
    static constexpr std::size_t kSweepBatch = 512;
    // A wall clock that is wrong for a moment moves nothing.
    static constexpr Duration kClockPatience = std::chrono::milliseconds(300);
    // The estimate of the wall clock moves by a millisecond now and then.
    static constexpr std::int64_t kClockNoiseMs = 100;

    // A sleep of one loop that can be cut short. It costs nothing while it lasts.
    class Nap {
    public:
        explicit Nap(env::Env& env) : env_(env), is_over_(env.scheduler) {}
        // Suspends: until then, or cut_short(). Requires: nobody else waits.
        async::Task<void> wait_until(MonotonicTime when);
        void cut_short() { is_over_.set(); }

    private:
        env::Env& env_;
        async::Event is_over_;
    };

    async::Task<bool> pause_while_quiet();
    async::Task<void> expire_loop();
    async::Task<void> compact_loop();
    async::Task<void> snapshot_loop();
    // Notes how far the shard's time is ahead of the wall clock, where that has changed, and moves
    // the keys that are to end at a date.
    async::Task<void> keep_time();
    async::Task<Status> move_dated(std::int64_t ahead_ms);
    // Returns: whether to look again soon.
    bool look_at_ledger();
    void follow_link_rules();
    async::Task<void> expire_all();
    async::Task<bool> expire_some();
    void note_backlog(bool has_pages_to_delete);
    void start_timers();
    async::Task<Status> propose_expiry(std::vector<mvcc::ExpiredKey> expired);
    [[nodiscard]] std::uint64_t date_ms() const;
    [[nodiscard]] bool may_have_due_fields();
    async::Task<void> expire_fields();
    // Returns: whether it has removed any.
    async::Task<bool> expire_some_fields();
    async::Task<void> compact_history();
    async::Task<void> sweep();
    async::Task<Status> propose_and_wait(const mvcc::Command* command);
    // Waits for `span` or until request_stop(). Returns: whether to go on.
    async::Task<bool> pause(Nap* nap, Duration span);
    async::Task<bool> pause_until_snapshot();

    env::Env& env_;
    RaftGroup& group_;
    MaintenanceOptions options_;
    Callback<void()> tend_ledger_;
    Callback<Revision(std::uint64_t, Revision)> compaction_limit_;
    Callback<mvcc::CacheOptions()> cache_options_;
    async::Gate gate_;
    CacheKeeper cache_;
    Nap expiry_nap_;
    Nap fields_nap_;
    Nap compaction_nap_;
    Nap snapshot_nap_;
    // Since when the wall clock stands otherwise than was noted.
    std::optional<MonotonicTime> clock_moved_at_;
    mvcc::ExpiryScan expiry_scan_;
    MonotonicTime floor_set_at_;  // of `expiry_scan_`
    // The number of pages when the leader found some to delete. Nullopt: it knows of none.
    std::optional<std::uint64_t> pages_max_;
    bool is_expiring_fields_ = false;
    bool snapshot_is_wanted_ = false;
    bool is_stopping_ = false;
    bool has_long_pause_ = false;  // of the expiry loop
};

}  // namespace kvstore::replication
