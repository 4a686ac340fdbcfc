// The bugs that tests can plant in this module.
#pragma once

#include "base/planted_bug.h"

namespace kvstore::bugs {

// A read shows a row that too few replicas have.
inline constexpr PlantedBug kQuorumSkipsWriteBack{"quorum-skips-write-back"};
// A write to a moving partition waits for the readers alone.
inline constexpr PlantedBug kQuorumCountsOneSet{"quorum-counts-one-set"};
// A replica serves a request of an older ring.
inline constexpr PlantedBug kQuorumTakesOlderEpoch{"quorum-takes-older-epoch"};
// A source gives rows before it knows of the move.
inline constexpr PlantedBug kQuorumCopiesBeforeKnown{"quorum-copies-before-known"};
// A move ends right after the copy.
inline constexpr PlantedBug kQuorumSkipsTurn{"quorum-skips-turn"};
// A move ends before enough replicas know of the turn.
inline constexpr PlantedBug kQuorumMovesUnconfirmed{"quorum-moves-unconfirmed"};
// The row that came last wins.
inline constexpr PlantedBug kQuorumKeepsLowerStamp{"quorum-keeps-lower-stamp"};
// Of equal stamps with other bytes the first stays.
inline constexpr PlantedBug kQuorumKeepsFirstOfEqual{"quorum-keeps-first-of-equal"};
// Tombstones go before all replicas have confirmed them.
inline constexpr PlantedBug kQuorumMarksByTime{"quorum-marks-by-time"};
// A row from below the mark comes back.
inline constexpr PlantedBug kQuorumTakesLateCopies{"quorum-takes-late-copies"};
// A replica that may have forgotten answers reads.
inline constexpr PlantedBug kQuorumCountsUnfilled{"quorum-counts-unfilled"};
// A replica that missed a mark keeps its rows.
inline constexpr PlantedBug kQuorumMergesStaleReplica{"quorum-merges-stale-replica"};
// An end of life passes to the next value.
inline constexpr PlantedBug kQuorumExpiryMovesOn{"quorum-expiry-moves-on"};
// A replaced row stays in the hash tree.
inline constexpr PlantedBug kQuorumTreeNotRolled{"quorum-tree-not-rolled"};
// A share is added instead of merged.
inline constexpr PlantedBug kQuorumCounterSendsSteps{"quorum-counter-sends-steps"};
// A reset also removes additions that were made after it.
inline constexpr PlantedBug kQuorumDropsShareByBirth{"quorum-drops-share-by-birth"};

}  // namespace kvstore::bugs
