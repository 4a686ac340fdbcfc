// Whether a replica has anything to show.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/status.h"
#include "replication/group.h"
#include "replication/host.h"
#include "replication/strong/expiry_times.h"

namespace kvstore::kv {

// Readers are shown the end of a key as a date: the one that was named, or else when it will be.
inline void show_end(mvcc::Record& record, replication::Group& group) {
    if (record.expires_at_ms == 0) {
        return;
    }
    const std::uint64_t named = mvcc::wall_time_of(record.lease);
    const std::int64_t ahead = group.ahead_ms();
    // When the clock was just set, the keys are yet to follow.
    const std::int64_t noted =
        named != 0 && group.has_replica() ? group.facts().clock_ahead_ms : ahead;
    if (named != 0 && (replication::ends_at(named, record.expires_at_ms, ahead) ||
                       replication::ends_at(named, record.expires_at_ms, noted))) {
        record.expires_at_ms = named;
        return;
    }
    const auto date = static_cast<std::int64_t>(record.expires_at_ms) - ahead;
    record.expires_at_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(date, 1));
}

// Whether the shard's leader is the replica on this node: no other node knows more. One that is
// paused confirms nothing.
[[nodiscard]] inline bool is_led_here(replication::Host& host, ShardId shard) {
    const replication::ReplicaStanding standing = host.standing(shard);
    return standing.is_leader && !standing.is_paused;
}

// Whether one has applied nothing: it was made a moment ago and waits for its leader.
[[nodiscard]] inline bool is_empty(replication::Group& group) {
    return group.has_replica() && !group.can_read_now() && group.facts().applied == Index();
}

// Whether there is a state here to show, however old. A replica that has failed may hold anything.
// Requires: there is a replica here.
[[nodiscard]] inline Status check_replica(replication::Group& group) {
    if (group.can_read_now()) {
        return {};
    }
    if (group.facts().is_closed()) {
        return replication::closed_status();
    }
    if (!group.has_sound_state()) {
        return group.health();
    }
    if (is_empty(group)) {
        return {Code::kUnavailable, "this replica was not sent the shard's state yet"};
    }
    return {};
}

}  // namespace kvstore::kv
