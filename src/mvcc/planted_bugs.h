// The bugs that tests can plant in this module.
#pragma once

#include "base/planted_bug.h"

namespace kvstore::bugs {

// An overwritten record's hash stays in the digest.
inline constexpr PlantedBug kMvccDigestNotRolled{"mvcc-digest-not-rolled"};
// Nothing has ever expired.
inline constexpr PlantedBug kMvccExpiryIgnoresStamp{"mvcc-expiry-ignores-stamp"};
// A command that changes nothing takes a revision.
inline constexpr PlantedBug kMvccRevisionSkipsOnNoop{"mvcc-revision-skips-on-noop"};
// A batch is committed as if its last entry were not in it.
inline constexpr PlantedBug kMvccForgetAppliedIndex{"mvcc-forget-applied-index"};
// A compare-and-set always matches.
inline constexpr PlantedBug kMvccSkipsConditions{"mvcc-skips-conditions"};
// What ran out is deleted though it was written again meanwhile.
inline constexpr PlantedBug kMvccExpiresRewritten{"mvcc-expires-rewritten"};
// A shard whose keyspace was dropped goes on.
inline constexpr PlantedBug kMvccForgetsClosing{"mvcc-forgets-closing"};
// A read sees a part of a command.
inline constexpr PlantedBug kCoreIgnoresOddWord{"core-ignores-odd-word"};
// A session does not learn the revision that it was shown.
inline constexpr PlantedBug kCoreForgetsRevision{"core-forgets-revision"};
// A decision goes while parts are still prepared.
inline constexpr PlantedBug kTxnForgetsDecisionEarly{"txn-forgets-decision-early"};
// A part takes in its first write alone.
inline constexpr PlantedBug kTxnSettlesHalf{"txn-settles-half"};
// The deciding shard denies its commit.
inline constexpr PlantedBug kTxnRefusesCommitted{"txn-refuses-committed"};
// A range that was read always counts as unchanged.
inline constexpr PlantedBug kTxnSkipsRangeCheck{"txn-skips-range-check"};
// A prepare locks only the keys that it writes.
inline constexpr PlantedBug kTxnLeavesReadsUnlocked{"txn-leaves-reads-unlocked"};
// A prepare behind its abort is taken.
inline constexpr PlantedBug kTxnLatePrepareLocks{"txn-late-prepare-locks"};
// A repeated request is not looked up.
inline constexpr PlantedBug kRequestIsDoneAgain{"request-is-done-again"};
// An id from before the horizon is taken.
inline constexpr PlantedBug kRequestForgetsAndRepeats{"request-forgets-and-repeats"};
// A renewal is answered and not counted.
inline constexpr PlantedBug kLeaseEndsRenewedOne{"lease-ends-renewed-one"};
// A deleted collection leaves its pages behind.
inline constexpr PlantedBug kPagesLackDropMarker{"pages-lack-drop-marker"};
// Only written keys get a condition.
inline constexpr PlantedBug kProgramSkipsReadConditions{"program-skips-read-conditions"};
// Harmless: the leader expects wrong results of writes.
inline constexpr PlantedBug kProgramMispredicts{"program-mispredicts"};
// A write to a page leaves the change tag as it is.
inline constexpr PlantedBug kPagesKeepChangeTag{"pages-keep-change-tag"};
// The sums of a split miss the writes after its announcement.
inline constexpr PlantedBug kSplitSumsSkipWrites{"split-sums-skip-writes"};
// A shard closes while a transaction is prepared there.
inline constexpr PlantedBug kSplitClosesOverPart{"split-closes-over-part"};
// Children begin without request ids.
inline constexpr PlantedBug kSplitDropsRequests{"split-drops-requests"};
// Both children are the home of a lease.
inline constexpr PlantedBug kSplitLeaseHasTwoHomes{"split-lease-has-two-homes"};
// A closed parent applies commands.
inline constexpr PlantedBug kSplitParentTakesWrites{"split-parent-takes-writes"};
// A close may name an earlier announcement.
inline constexpr PlantedBug kSplitClosesWithOldSums{"split-closes-with-old-sums"};
// A merged shard continues the revisions of its first parent.
inline constexpr PlantedBug kMergeTakesOneRevision{"merge-takes-one-revision"};
// A local write may be stamped below the one that it replaces.
inline constexpr PlantedBug kLinkStampNotRaised{"link-stamp-not-raised"};
// A write that replaces a record adds no index entry.
inline constexpr PlantedBug kIndexOmitsNewEntry{"index-omits-new-entry"};
// The child of a merge trusts an index that one parent lacks.
inline constexpr PlantedBug kIndexMergeKeepsReady{"index-merge-keeps-ready"};
// A query reads rows that changed after it began.
inline constexpr PlantedBug kQueryIgnoresChanges{"query-ignores-changes"};

}  // namespace kvstore::bugs
