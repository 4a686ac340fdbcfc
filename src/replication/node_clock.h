// The time, as well as this node can tell: its own wall clock, set against the clocks of the
// nodes with which it shares shards.
//
// Wall clocks jump, and may be wrong for days. Among three or more the middle one is right, or
// at least what most of them agree on: a node that is far from it takes the middle for the truth,
// reports itself, and leads nothing that another node can lead. Two clocks do not show which
// is wrong, so neither node is judged.
//
// Other clocks are remembered by how far they are from a clock of this node that never jumps. So a
// jump of the own wall clock is seen at the next look at it, not at the next message.
//
// With an even number of clocks the lower of the two in the middle counts, on all nodes alike.
//
// A date that goes ahead in a jump is doubted for a while: keys would end by it, and a key that
// runs out late can be forgiven, one that runs out early cannot. One that goes back is believed at
// once.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/id.h"
#include "base/time.h"
#include "env/clock.h"
#include "replication/shared_clock.h"

namespace kvstore::replication {

// Lifetime  Owned by the host. `clock` outlives it.
// Runs on   One core.
class NodeClock {
public:
    // A clock that is further from the middle of all is wrong.
    static constexpr std::int64_t kDistanceMsMax = 500;
    // One that is further from the middle than this, and than what cannot be measured, is not wrong
    // yet, but the middle counts in its place: two nodes end no key at moments that differ by more.
    static constexpr std::int64_t kSkewMsMax = 20;
    // The most by which a leader's time is ahead of the estimate on any core of a follower.
    static constexpr std::uint64_t kLeaderAheadMsMax = kSkewMsMax + 12;
    // A reading of another clock counts for so long: clocks drift apart by a tenth of a
    // millisecond a second at most.
    static constexpr Duration kMemory = std::chrono::hours(1);

    // How long a date that has jumped ahead is doubted: of a node that is alone, or of most
    // together.
    static constexpr Duration kDoubt = std::chrono::seconds(10);

    // How long after its beginning it waits to hear of others. Members of release 0.1.0 say
    // nothing.
    static constexpr Duration kFirstWords = std::chrono::seconds(2);

    explicit NodeClock(const env::Clock& clock) : clock_(&clock), began_(clock.boot_now()) {}

    // Milliseconds since 1970, by the own wall clock, or by the middle of all where the two differ.
    // Jumps as they do, ahead once the doubt is over.
    [[nodiscard]] std::uint64_t wall_ms() const;
    // The same, but the earliest that it may be while nobody can say which of two is wrong. 0 while
    // there are other nodes and none was heard yet.
    [[nodiscard]] std::uint64_t earliest_ms() const;
    // The latest that it may be then.
    [[nodiscard]] std::uint64_t latest_ms() const;
    // Takes a date for certain that has stood for kDoubt. To be called several times a second.
    void look();
    // Counts time, also while the machine sleeps, and never jumps. Says nothing of dates.
    [[nodiscard]] MonotonicTime counted() const {
        const MonotonicTime now = clock_->boot_now();
        if (shared_ != nullptr && now != marked_) {
            marked_ = now;
            shared_->mark(now);
        }
        return now;
    }
    // Marks the moments that it counts in `shared` from now on, and sets its date with each look().
    void publish_to(SharedClock* shared) { shared_ = shared; }
    // Sets that date at once.
    void publish_date();
    // Takes over what the main core's clock knows, from a copy of it. Such a clock needs no look().
    void follow(const NodeClock& copy);

    // The wall clock of `peer` showed `wall_ms` at the moment that counted() calls `at`, or by
    // `error` earlier or later. A more exact reading stays.
    void note_peer(NodeId peer, std::uint64_t wall_ms, MonotonicTime at, Duration error = {});
    // Doubts dates after `date_ms` at `at`, as a peer does that saw the clocks jump before this node started.
    void share_doubt(std::uint64_t date_ms, MonotonicTime at);
    // Says that there are other nodes, before keep_peers() can name them.
    void expect_peers() { has_others_ = true; }
    // These are the other nodes. Forgets the clocks of all others, and those that were not heard
    // for long.
    void keep_peers(const std::vector<NodeId>& peers);
    [[nodiscard]] bool knows(NodeId peer) const { return peers_.contains(peer); }

    // How far the own wall clock is ahead of the middle of all; 0 while less than three are known.
    [[nodiscard]] std::int64_t distance_ms() const;
    [[nodiscard]] bool is_far() const { return is_far(distance_ms()); }
    // False while there are other nodes and none of their clocks is known.
    [[nodiscard]] bool knows_date() const { return !has_others_ || !peers_.empty(); }
    // Nobody has said yet whether the own wall clock is right: no time to begin to lead.
    [[nodiscard]] bool is_unsure() const {
        return !knows_date() && counted() - began_ < kFirstWords;
    }
    // The same of another node. False where its clock is not known.
    [[nodiscard]] bool is_far(NodeId peer) const;

private:
    // How far a wall clock is ahead of counted().
    using Offset = std::int64_t;
    struct Peer {
        Offset offset = 0;
        std::int64_t error = 0;  // of `offset`, when it was measured
        MonotonicTime measured;
        MonotonicTime heard;

        // Clocks drift apart.
        [[nodiscard]] std::int64_t error_at(MonotonicTime at) const;
    };

    // An offset that is believed once it has stood for kDoubt, or is lower.
    class SlowOffset {
    public:
        void look(Offset now, MonotonicTime at);
        void lower_to(Offset offset) { certain_ = std::min(offset, certain_.value_or(offset)); }
        void forget() { certain_.reset(); }
        [[nodiscard]] Offset believed(Offset now) const {
            // Rounding alone moves an offset by a millisecond, and that is no jump.
            return certain_ && now - *certain_ > 1 ? *certain_ : now;
        }

    private:
        std::optional<Offset> certain_;  // none before the first look()
        Offset doubted_ = 0;
        std::optional<MonotonicTime> doubted_since_;
    };

    static bool is_far(std::int64_t distance) {
        return distance > kDistanceMsMax || distance < -kDistanceMsMax;
    }
    // Whether two clocks differ by more than what cannot be measured.
    [[nodiscard]] bool is_skewed(std::int64_t distance) const {
        return distance > kSkewMsMax + error_ || distance < -kSkewMsMax - error_;
    }
    [[nodiscard]] Offset own_offset(MonotonicTime at) const;
    // The offset of the middle of all clocks, when the own one has this offset.
    [[nodiscard]] Offset middle(Offset own) const;
    // Those of wall_ms() and earliest_ms(), but for doubts. The latter requires: some clock is
    // known.
    [[nodiscard]] Offset wall_offset(MonotonicTime at) const;
    [[nodiscard]] Offset earliest_offset(MonotonicTime at) const;
    void find_bounds();

    const env::Clock* clock_;
    MonotonicTime began_;
    SharedClock* shared_ = nullptr;
    mutable MonotonicTime marked_;  // spares a shared cache line the calls of one turn
    std::map<NodeId, Peer> peers_;  // that were heard
    bool has_others_ = false;
    bool is_copy_ = false;  // of the main core's
    SlowOffset wall_;
    SlowOffset earliest_;
    // The middle of all clocks lies between these two of the others, wherever the own one stands.
    bool has_bounds_ = false;
    Offset low_ = 0;
    Offset high_ = 0;
    std::int64_t error_ = 0;  // the largest of the other clocks'
};

// A revision above all that the lost members gave to clients. The directory does not show these: a
// shard may be missing, or this copy may have been recovered before. So it is the time in
// microseconds, which rises faster than revisions and stays below 2^53, JavaScript's exact limit.
[[nodiscard]] inline Revision revision_after_recovery(env::Clock& clock) {
    return Revision((to_unix_ms(clock.wall_now()) * 1000) + 1);
}

}  // namespace kvstore::replication
