// The time of one shard: what its stamps say, and by which its keys run out.
//
// The shard's time is counted and not read: a leader begins where its log ends, or at the wall
// clock where that is later, and then adds what its monotonic clock counts. A wall clock that jumps
// moves it neither way. So a time to live that was given as a span lasts that long, and stamps
// never fall.
//
// Usually the shard's time is the wall clock's. It differs after a wall clock was wrong while the
// shard began, or was set while a leader counted. How far it is ahead then stands in the shard's
// state (mvcc::ShardState::clock_ahead_ms), so that the next leader, and one after a stop of all
// replicas, goes on from there.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "base/hlc.h"
#include "base/time.h"
#include "mvcc/shard/shard.h"
#include "replication/node_clock.h"

namespace kvstore::replication {

// Lifetime  Owned by its group. `node` outlives it.
// Runs on   One core.
//
// Invariants
//   while it leads, now_ms() never falls, and rises as counted time does
//   a stamp is above all that were given here or taken in
class ShardClock {
public:
    static constexpr std::uint64_t kPublishedMsMax = std::uint64_t{1} << 42U;  // in the year 2109

    explicit ShardClock(const NodeClock& node) : node_(node) {}

    [[nodiscard]] std::uint64_t now_ms() const;
    // How far that is ahead of the wall clock. Clocks of members differ a little: less than
    // NodeClock::kDistanceMsMax is 0.
    [[nodiscard]] std::int64_t ahead_ms() const;
    [[nodiscard]] std::uint64_t wall_ms() const { return node_.wall_ms(); }

    // Whether a confirmed read should wait for another node's clock. A follower without one cannot
    // tell how long it was down. The wait ends a second after the first call, because members of
    // release 0.1.0 never tell their time.
    [[nodiscard]] bool should_wait_for_date();
    [[nodiscard]] bool lacks_date() const { return !leads_ && !node_.knows_date(); }
    [[nodiscard]] bool leads() const { return leads_; }

    // For the next command. Requires: leads.
    Version stamp();

    // Takes the shard's state after an entry was applied here, whoever proposed it.
    void take_in(const mvcc::ShardState& state);

    // From now on time is counted here.
    void lead();
    // Others count. This node counts on from their entries; the wall clock says more where it is
    // known to be right.
    void follow() { leads_ = false; }
    // Nothing in the shard waits for a time: counting begins again, from the wall clock or the last
    // stamp.
    void begin_anew();

    // Keeps in `*zero` the counted moment at which a leader's time was 0; null: nowhere any more.
    void publish_to(std::atomic<MonotonicTime>* zero);

private:
    void count_from(std::uint64_t now_ms);
    [[nodiscard]] std::uint64_t counted_ms() const;
    // The shard's time at a date, as far as the distance of the two was noted.
    [[nodiscard]] std::uint64_t by_date(std::uint64_t date_ms) const;

    const NodeClock& node_;
    HybridClock stamps_;
    // The shard's time was at least `base_ms_` at `base_at_`, so it is at least that and what was
    // counted since.
    std::uint64_t base_ms_ = 0;
    MonotonicTime base_at_{};
    std::atomic<MonotonicTime>* zero_ = nullptr;
    std::int64_t noted_ahead_ms_ = 0;
    std::optional<MonotonicTime> date_due_;
    bool leads_ = false;
};

}  // namespace kvstore::replication
