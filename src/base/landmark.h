// Rare states of the product that a run of the simulator has to reach to prove anything. Each is
// counted where it is reached; `kvstore simulate` prints the counts, and names those that stayed 0.
//
// Only for places that are reached seldom: a count costs an atomic addition.
//
// Adding one: an enumerator here, its name in landmark.cc, and reach() where it is so.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kvstore {

enum class Landmark : std::uint8_t {
    kLogStalled,            // a record of the log waits for room on the disk
    kEntryRefused,          // a follower passes over entries for which its disk has no room
    kLeadershipGivenUp,     // a leader hands over, since its disk is full or slow
    kReplayInPieces,        // a start applies entries before the log has ended
    kLogNotContinued,       // a start finds a log that does not continue the replica's state
    kStateSent,             // a replica's whole state to another node
    kStateOverProposals,    // a state is installed over commands that this node had proposed
    kProposalOvertaken,     // another leader's entry is committed in a proposal's place
    kMembershipChangeLost,  // another leader's entry is committed in a change's place
    kReplicaFenced,         // a damaged replica takes no part any more
    kLogLost,               // a start finds the log damaged or gone, and goes on without it
    kDeadNodeReplaced,      // a replica is made elsewhere, since its node stays dead
    kHistoryCompacted,      // old revisions were forgotten
    kWritesWaitForCut,      // changed rows take all the memory that they may
    kRowsEvicted,           // rows leave memory
    kRowsReadBack,          // a shard that did not fit is whole in memory again
    kRequestRepeated,       // a request is answered from the outcome of an earlier attempt
    kWriteWaitsForLock,     // a leader holds a command back
    kReadAsksDecision,      // a read that met a lock asks the deciding shard
    kTransactionRecovered,  // a leader ends a part whose coordinator is silent
    kShardHeld,             // a reader keeps writers away for a moment
    kPartSentEarly,         // a watch sends a part before its place in its shard
    kShardSplit,            // the children of a split are published
    kShardsMerged,          // the child of a merge is published
    kParentRemoved,         // a closed shard has outlived its history
    kShardReplaced,         // the only child of one parent is published
    kCount,
};
inline constexpr std::size_t kLandmarks = static_cast<std::size_t>(Landmark::kCount);

// "log-stalled", ...
[[nodiscard]] std::string_view landmark_name(Landmark landmark) noexcept;

// Counts. Any thread.
void reach(Landmark landmark) noexcept;
// How often it was reached since this process began.
[[nodiscard]] std::uint64_t times_reached(Landmark landmark) noexcept;

}  // namespace kvstore
