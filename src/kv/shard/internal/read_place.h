// Where a read of a shard is made, and what it waits for first.
#pragma once

#include <cstdint>
#include <vector>

#include "kv/context/core_context.h"
#include "kv/shard/readable.h"
#include "replication/node_clock.h"
#include "txn/lock_table.h"

namespace kvstore::kv {

// Whether the newest that is here is new enough for the level, but for what the session has seen.
// One that is not asks the group for a barrier first.
[[nodiscard]] bool suits_level(const CallContext& context,
                               const KeyspaceShard& shard,
                               const replication::Group& group);
// Whether the session may have seen more of the shard's keys than seen_by() can tell.
[[nodiscard]] bool is_beyond_session(const CallContext& context, const KeyspaceShard& shard);
// The revision that a replica must show to this call.
[[nodiscard]] Revision seen_by(const CallContext& context, const KeyspaceShard& shard);

// A replica may move away while a read waits for it.
Status check_is_here(const KeyspaceShard& shard);

// What every read asks first: that the replica here is as fresh as the level and the session want.
// `as_of` counts as seen: whether it exists is not for a replica that is behind to say.
// With one, the read is of the past whatever `tense` says.
//
// Suspends: until it is. Nothing that was known of the shard before still is.
async::Task<Status> begin_read(env::Env* env,
                               const CallContext* context,
                               ShardHandle shard,
                               Revision as_of = {},
                               Tense tense = Tense::kPresent);

// Whether the shard's record names this node neither as a voter nor as a learner.
[[nodiscard]] bool is_unlisted(CoreContext& core, ShardId shard);
// Whether this node has no replica, or one that would wait in vain to become fresh enough.
[[nodiscard]] bool must_read_elsewhere(CoreContext& core,
                                       const CallContext& context,
                                       const KeyspaceShard& shard);

// The error of a failed confirmation, with what the client may do instead.
[[nodiscard]] Status unconfirmed(const Status& why, const replication::Group& group);

enum class Place : std::uint8_t { kHere, kElsewhere };

// Where to read. A replica that leaves this node while it is waited for fails nobody, and neither
// does one that was made a moment ago: the others are asked then.
// Errors: as begin_read().
async::Task<Result<Place>> find_place(CoreContext* core,
                                      const CallContext* context,
                                      ShardHandle shard,
                                      Revision as_of = {},
                                      Tense tense = Tense::kPresent);

// When a read began: the shard's time as it was known then, and a clock that counts.
struct ReadBeginning {
    std::uint64_t time_ms = 0;
    MonotonicTime at{};
};

[[nodiscard]] ReadBeginning beginning_of(const env::Env& env, const replication::Group& group);
// The shard's time by which a read hides what has run out, to be asked for right before it looks:
// that of its beginning. What the replica shows after a wait may have been replaced meanwhile,
// before its time was up. A replica that was just started, or made, learns the shard's time while
// the read waits, so the beginning is counted back from what is known now. And what is here is all
// that there was at the last stamp.
[[nodiscard]] std::uint64_t hiding_time(const env::Env& env,
                                        replication::Group& group,
                                        ReadBeginning began);

// The most by which a follower's time can differ from its leader's, with both rounded.
inline constexpr std::uint64_t kClockMarginMs = replication::NodeClock::kSkewMsMax + 2;

// The expiry times that a replica cannot judge by its own state and clock.
//
// A write that was stamped before such a time may still renew the record. On a follower, the
// leader's clock may also disagree. Either way, a key that was reported as gone could come back.
struct ExpiryDoubt {
    [[nodiscard]] bool covers(const mvcc::Record& record) const {
        return record.expires_at_ms > after_ms && record.expires_at_ms <= until_ms;
    }
    // A header has only the first deadline of its fields, so one that has passed may hide a later one.
    [[nodiscard]] bool covers_fields(const mvcc::Record& record) const;
    [[nodiscard]] bool empty() const { return until_ms <= after_ms; }

    std::uint64_t after_ms = 0;
    std::uint64_t until_ms = 0;
    std::int64_t ahead_ms = 0;  // of these times, over the date
    // The leader resolves it by LocalReplica::find_pending_renewal(). A follower asks the leader.
    bool is_on_leader = false;
};

// `hiding_ms` is from hiding_time(). Returns: an empty range for weaker levels than linearizable.
// Requires: the shard is not far.
[[nodiscard]] ExpiryDoubt expiry_doubt(CoreContext& core,
                                       const CallContext& context,
                                       const KeyspaceShard& shard,
                                       std::uint64_t hiding_ms);

// Views the keys.
[[nodiscard]] std::vector<txn::Claim> read_claims(const std::vector<Bytes>& keys);

}  // namespace kvstore::kv
