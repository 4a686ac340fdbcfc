// Whether a replica has anything to show.
#pragma once

#include "base/status.h"
#include "kv/planted_bugs.h"
#include "mvcc/split/split_state.h"
#include "replication/group.h"
#include "replication/host.h"

namespace kvstore::kv {

// Whether the shard's leader is the replica on this node: no other node knows more. One that is
// paused confirms nothing.
[[nodiscard]] inline bool is_led_here(replication::ShardRouter& host, ShardId shard) {
    const replication::ReplicaStanding standing = host.standing(shard);
    return standing.is_leader && !standing.is_paused;
}

// Whether one has applied nothing: it was made a moment ago and waits for its leader.
[[nodiscard]] inline bool is_empty(replication::Group& group) {
    return group.has_replica() && !group.can_read_now() && group.facts().applied == Index();
}

// A shard that was closed for a split or merge still answers reads of the past.
enum class Tense : std::uint8_t { kPresent, kPast };

// Whether there is a state here to show, however old. A replica that has failed may hold anything.
// Requires: there is a replica here.
[[nodiscard]] inline Status check_replica(replication::Group& group,
                                          Tense tense = Tense::kPresent) {
    if (group.can_read_now()) {
        return {};
    }
    const replication::ReplicaFacts facts = group.facts();
    if (facts.is_closed()) {
        return replication::closed_status();
    }
    if (!group.has_sound_state()) {
        return group.health();
    }
    if (facts.is_superseded && tense == Tense::kPresent &&
        !planted_bug(bugs::kSplitParentServesReads)) {
        return mvcc::moved_status();
    }
    if (facts.applied == Index() && is_empty(group)) {
        return {Code::kUnavailable, "this replica has not received a snapshot of the shard yet"};
    }
    return {};
}

}  // namespace kvstore::kv
