// The part of a shard's replica that other cores may see without asking its core.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "async/task.h"
#include "base/id.h"
#include "base/time.h"
#include "env/env.h"
#include "mvcc/published_state.h"
#include "mvcc/shard/shard.h"
#include "replication/replica/published_consensus.h"
#include "replication/replica/shard_clock.h"
#include "storage/engine.h"

namespace kvstore::replication {

// One for each core.
using PointReaders = std::vector<std::unique_ptr<storage::PointReader>>;

// Lifetime  Shared by all cores. It outlives replicas, which come and go behind it.
// Runs on   The shard's core writes; any core reads.
struct Window {
    mvcc::PublishedState state;
    PublishedConsensus consensus;

    std::atomic<bool> has_replica = false;
    std::atomic<NodeId> leader;  // as Group::known_leader()
    // As Group::can_read_now(). Turns false before the replica can fall behind.
    std::atomic<bool> can_read_now = false;
    std::atomic<bool> can_read_in_outcomes = false;
    // Null unless the replica has a state to show, however old. A core may use its reader until it
    // returns to its loop, and no other replica takes this one's place before that.
    std::atomic<const PointReaders*> readers = nullptr;

    std::atomic<MonotonicTime> time_zero;  // see ShardClock::publish_to()
    std::atomic<bool> leads = false;       // otherwise the date counts too (ShardClock::now_ms())
    // Both follow a wall clock that is set within a tick.
    std::atomic<std::int64_t> ahead_ms = 0;
    std::atomic<std::int64_t> noted_ahead_ms = 0;  // mvcc::ShardState::clock_ahead_ms

    // As of the last batch that was applied. Reads of rows leave this cache line alone.
    alignas(64) std::atomic<Index> applied;
    std::atomic<Revision> applied_revision;
    std::atomic<std::uint64_t> expired_count = 0;

    // Lookups by other cores, which add them in groups. The shard's core takes them.
    alignas(64) mutable std::atomic<std::uint64_t> far_read_count = 0;
};

// Where a shard lives on this node, with or without a replica.
struct ShardPlace {
    ShardId shard;
    env::CoreId core;
    // Differs for each place that a shard is given. A call that names another one is refused.
    std::uint32_t epoch = 0;
    std::shared_ptr<Window> window{};
};

// How far a replica may be read. Each value includes those before it.
enum class Readability : std::uint8_t {
    kNone,
    kStale,       // a linearizable read needs a confirmation
    kCurrent,     // Group::can_read_now()
    kInOutcomes,  // Group::can_read_in_outcomes()
};

// A replica's side of its window.
//
// Lifetime  Owned by the replica. release() before its engine closes.
// Runs on   The replica's core.
class WindowKeeper {
public:
    WindowKeeper(env::Env& env, ShardClock& clock) : env_(env), clock_(clock) {}

    // Shows `shard` in `window` from now on, closed until the next update(). Null: in none.
    // Requires: no command is being applied, unless `window` is null.
    void show(std::shared_ptr<Window> window, mvcc::Shard* shard);
    // The same for the shard that has taken the place of one that was released.
    void show_anew(mvcc::Shard* shard) { show(window_, shard); }

    [[nodiscard]] bool has_window() const { return window_ != nullptr; }
    void update(Readability readability);
    void update_time();

    // That of the window. A replica without one still confirms the reads of its core and its peers.
    [[nodiscard]] PublishedConsensus& consensus() const {
        return window_ != nullptr ? window_->consensus : *own_consensus_;
    }
    [[nodiscard]] const PublishedConsensus& own_consensus() const { return *own_consensus_; }

    // Closes the window on the shard, until show_anew().
    // Suspends: until no core reads the engine any more.
    async::Task<void> release();

private:
    void close();

    env::Env& env_;
    ShardClock& clock_;
    std::shared_ptr<Window> window_;
    std::unique_ptr<PublishedConsensus> own_consensus_ = std::make_unique<PublishedConsensus>();
    mvcc::Shard* shard_ = nullptr;  // null: released, or without a window
    PointReaders readers_;          // made when the window first opens
};

}  // namespace kvstore::replication
