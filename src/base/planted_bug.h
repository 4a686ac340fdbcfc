// Bugs planted on purpose, one at a time, to prove that the tests and the simulator catch them.
//
// Only builds with KVSTORE_PLANTED_BUGS (Dev and the sanitizers) can plant; in a release build
// every question below is a constant false and the wrong branch is gone from the program.
//
//     if (!planted_bug(PlantedBug::kWalSkipSync)) {
//         KVSTORE_CO_TRY_OK(co_await file->sync());
//     }
//
// Adding one: an enumerator here with a line that says what goes wrong, its name in planted_bug.cc,
// the branch, and a test that plants it and fails.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace kvstore {

enum class PlantedBug : std::uint8_t {
    kNone,
    // ---- write-ahead log ----
    kWalSkipSync,            // acknowledged without reaching the device
    kWalAcknowledgeEarly,    // acknowledged when the write begins
    kWalCutDamagedMiddle,    // a damaged record that later ones continue is cut like a torn tail
    kWalAcceptStaleRecords,  // records of a recycled segment's earlier life count
    kWalIgnoreChain,         // a record need not continue the checksum of the one before
    kWalTrustPageCache,      // the tail is served after a restart without being made durable again
    kWalSkipDirectorySync,   // a segment is used before its name is durable
    kWalRetryAfterFailure,   // goes on after a failed write as if nothing had happened
    kWalReleaseTooMuch,      // recycles the segment that holds the last entry still needed
    kWalForgetsItsAge,       // sequences above 2^32 are no records where none is known before them
    // ---- snapshots ----
    kSnapshotRenameBeforeSync,   // takes its final name before its content is on the device
    kSnapshotSkipBlockCheck,     // a block's checksum is not looked at
    kSnapshotLossGoesUnnoticed,  // an older one, or none, is taken for the newest that is gone
    // ---- groups ----
    kGroupAcknowledgesBeforeDurable,  // applied and answered when appended, before the disk has it
    kGroupForgetsAppliedIndex,        // replays what the engine holds already
    kSleepersMissLeadersDeath,        // groups that sleep are not woken when their leader is gone
    // ---- engine ----
    kEngineCutShowsLaterWrites,     // a row that is replaced during a cut is left out of it
    kEngineEvictsChangedRows,       // rows leave memory before the files have them
    kEngineForgetsErasures,         // an erased row is read from the files until the next cut
    kEngineKeepsStaleLoads,         // a row that was read before a cut is kept after it
    kEngineHidesPassingWrites,      // a write passes by an older row or erasure in memory
    kEngineTakesEvictedForAbsent,   // by a reader on another core
    kMemorySnapshotMissesPreimage,  // writes during a snapshot show up in it
    kMemoryReadsTornRow,            // another core keeps a copy of a half overwritten value
    kMemoryForgetsAppliedIndex,     // opens a snapshot and applies the whole log again
    // ---- the state machine of a shard ----
    kMvccDigestNotRolled,      // an overwritten record's hash stays in the digest
    kMvccExpiryIgnoresStamp,   // nothing has ever expired
    kMvccRevisionSkipsOnNoop,  // a command that changes nothing takes a revision
    kMvccForgetAppliedIndex,   // a batch is committed as if its last entry were not in it
    // ---- whole nodes ----
    kGroupAnswersLostProposal,   // another leader's entry in its place counts as the proposal
    kGroupDeniesLostProposals,   // what a lost leader had under way is said to have done nothing
    kGroupForgetsVote,           // a restart knows the term and not for whom it voted in it
    kGroupTermNotPersisted,      // term and vote never reach the log
    kGroupRecoversUncommitted,   // a restart applies the whole log, whatever was committed
    kGroupReadsWithoutBarrier,   // a linearizable read shows what is here
    kGroupTrustsItsLeadership,   // a leader reads without asking: stale after a pause
    kGroupKeepsLeaseWhenPaused,  // a leader lease is counted in ticks alone
    kGroupAssumesLeasePromise,   // it also rests on members that run without leases
    kGroupTimeFollowsStamps,     // now is the later of the wall clock and the last stamp
    kGroupReadsBeforeApplied,    // a confirmed read does not wait until that index is applied
    kGroupDropsLastRow,          // the state for a peer lacks its last row
    kRouteRetriesUnknown,        // a forwarded command is sent again though it may be applied
    kRouteAppliesTwice,          // a forwarded command is proposed twice
    kRouteDropsConditions,       // a forwarded command is done whether or not it may be
    kKvIgnoresSession,           // what a session has seen does not matter
    kKvForgetsOwnWrites,         // what a session wrote is not noted in it
    kKvForgetsLaterFields,       // a changed keyspace loses what a later version has added
    kKvBoundedReadsAreEventual,  // however old what is here may be
    kRpcSkipsChecksum,           // damaged frames are taken
    kHostDropsOwnerless,         // a start forgets the log's entries of shards without a folder
    kNodeFoundsAgain,            // a wiped node takes part under its old number
    kMvccSkipsConditions,        // a compare-and-set always matches
    kMvccExpiresRewritten,       // what ran out is deleted though it was written anew meanwhile
    kGroupForgetsRemovals,       // members need not know after a crash who was removed before it
    kRouteIgnoresConditionKeys,  // a condition is looked at in the shard of what depends on it
    kKvScanSkipsBorderKey,       // a page that begins with a shard begins behind its first key
    kKvReadManyMixesShards,      // answers stand in the order of the shards
    kKvNotesFirstShard,          // what a session wrote is noted of the keyspace's first shard
    kRespWritesOvertakeReads,    // a read in a pipeline may see a write behind it
    kRespReusesReadBarrier,      // a read barrier also serves requests that arrived after it
    kMvccForgetsClosing,         // a shard whose keyspace was dropped goes on
    kKvShowsExpired,             // what has run out is seen until its deletion is logged
    kKvExpiresByLaterClock,      // a read hides what ran out while it waited
    // ---- replicas that catch up, move and go ----
    kNewcomerTakesNeededName,  // an empty node replaces a dead one whose disk a shard needs
    // ---- one member of a group ----
    kGroupReplaysPastItsSolitude,     // a log that began alone is replayed to its end
    kGroupCommitsBeforeEntries,       // the commit index is written before what it covers
    kGroupVotesWaitForEntries,        // votes stand behind entries that a full disk refuses
    kGroupHidesLostData,              // an engine that came back empty is believed
    kGroupTakesAnyChangeForItsOwn,    // a lost change of membership is done when another one is
    kGroupKeepsProposalsOfLostTerms,  // old proposals stand in front of new ones
    kGroupCutsLogUnderState,          // the log goes on without the peer that is being sent a state
    kLearnerVotesWithoutLog,          // a learner may vote though it needs a state to catch up
    // ---- several cores ----
    kCoreReadsTheNewest,   // a read behind a write also sees the writes behind it
    kCoreIgnoresOddWord,   // a read sees a part of a command
    kCoreForgetsRevision,  // a session does not learn the revision that it was shown
    kCoreUsesItsOwnClock,  // a key lives on that another core has shown as expired
    kCoreLogAnswersEarly,  // a shard on another core takes what home has for durable
    // ---- answers, on their way to simulated clients ----
    kAnswerShowsGarbage,     // a causal read gives what nobody wrote
    kAnswerIsForeverOld,     // an eventual read never learns of anything
    kAnswerRepeatsRevision,  // some writes tell the revision of the one before
    kAnswerIsUnknown,        // some writes are done, and answered as if nobody knew
    kAnswerNeverComes,       // some writes are done and never answered
    // ---- transactions, requests, watches and leases ----
    kTxnDecidesBeforePrepares,    // commits though a part was not prepared
    kTxnForgetsDecisionEarly,     // a decision goes while parts are still prepared
    kTxnSettlesHalf,              // a part takes in its first write alone
    kTxnRecoversByTime,           // an old part is aborted without asking
    kTxnRefusesCommitted,         // the deciding shard denies its commit
    kTxnSkipsRangeCheck,          // a range that was read always counts as unchanged
    kTxnCommitsStaleRead,         // an interactive commit forgets the keys that it read
    kTxnQueueOvertakes,           // a write passes one of its connection that waits
    kTxnLeavesReadsUnlocked,      // a prepare locks only the keys that it writes
    kTxnReadsPassLocks,           // a read shows the old value of a locked key
    kTxnSkipsSecondLook,          // keys of several shards are each of their own moment
    kTxnLatePrepareLocks,         // a prepare behind its abort is taken
    kTxnSnapshotIgnoresLocks,     // a snapshot is the revisions of a first look
    kTxnIgnoresFailedPart,        // all or nothing: commits although a prepared operation failed
    kRequestIsDoneAgain,          // a repeated request is not looked up
    kRequestForgetsAndRepeats,    // an id from before the horizon is taken
    kWatchSkipsFirstAfterResume,  // a position counts one revision too many
    kWatchMarkOvertakesEvent,     // a mark does not wait for the changes before it
    kWatchSplitsTransaction,      // each part is sent by itself
    kWatchDropsEarlyNote,         // a position lacks the parts that were sent early
    kLeaseEndsRenewedOne,         // a renewal is answered and not counted
    kLeaseSparesOtherShards,      // keys outside the home of a lease stay
    // ---- quorum keyspaces ----
    kQuorumSkipsFirstRound,     // a put stamps by its clock alone
    kQuorumSkipsWriteBack,      // a read shows a row that too few replicas have
    kQuorumCountsStandIns,      // a stand-in does for replicas at any level
    kQuorumCountsOneSet,        // a write to a moving part waits for the readers alone
    kQuorumTakesOlderEpoch,     // a replica serves a request of an older ring
    kQuorumCopiesBeforeKnown,   // a source gives rows before it knows of the move
    kQuorumSkipsTurn,           // a move ends right after the copy
    kQuorumMovesUnconfirmed,    // a move ends before enough holders know of the turn
    kQuorumKeepsLowerStamp,     // the row that came last wins
    kQuorumKeepsFirstOfEqual,   // of equal stamps with other bytes the first stays
    kQuorumMarksByTime,         // tombstones go before all replicas have confirmed them
    kQuorumTakesLateCopies,     // a row from below the mark comes back
    kQuorumCountsUnfilled,      // a replica that may have forgotten answers reads
    kQuorumMergesStaleReplica,  // a replica that missed a mark keeps its rows
    kQuorumHintOutsideBatch,    // a replay does not note hints
    kQuorumForgetsHintEarly,    // a hint goes though the row was not taken
    kQuorumExpiryMovesOn,       // an end of life passes to the next value
    kQuorumTreeNotRolled,       // a replaced row stays in the hash tree
    kQuorumStampsFall,          // a restart forgets the ceiling of its stamps
    kQuorumTrustsFarClock,      // a node stamps by its own wall clock
    kQuorumReusesCounterLife,   // a replica that may have forgotten goes on with its share
    kQuorumCounterSendsSteps,   // a share is added instead of merged
    kQuorumDropsShareByBirth,   // a reset also removes additions that were made after it
    kQuorumReadyWhileUnfilled,  // a node is ready before it has refilled its replicas
    // ---- administration ----
    kClusterCountsDeadVoter,    // a replacement is added while the dead voter still counts
    kKvPositionIgnoresCluster,  // a watch position of another history is accepted
    kKvUndoInfersExpiry,        // undo takes a deleted key for expired if its TTL has passed
    // ---- programs ----
    kPagesLackDropMarker,         // a deleted collection leaves its pages behind
    kProgramSkipsReadConditions,  // only written keys get a condition
    kProgramIgnoresPending,       // a program reads the applied state alone
    kProgramMispredicts,          // harmless: the leader expects wrong results of writes
    kProgramRetriesUnnumbered,    // a retried batch gets a new number
    kProgramReadsUnconfirmed,     // a program that only reads skips the barrier
    kPagesKeepChangeTag,          // a write to a page leaves the change tag as it is
    kBlockedPopDropsLateReply,    // an element that is popped during the timeout is not sent

    // ---- splits and merges ----
    kSplitLinksWithoutFlush,    // a child links the files before the last flush
    kSplitCursorIgnoresBounds,  // a child shows its sibling's rows
    kSplitSumsSkipWrites,       // the sums of a split miss the writes after its announcement
    kSplitClosesOverPart,       // a shard closes while a transaction is prepared there
    kSplitParentServesReads,    // a closed parent answers reads of the present
    kSplitDropsRequests,        // children begin without request ids
    kSplitLeaseHasTwoHomes,     // both children are the home of a lease
    kSplitRetiresEarly,         // a parent is removed before its children are founded
    kSplitIgnoresSession,       // a node with an old map ignores a session's newer shards
    kSplitReordersPipeline,     // a connection's write overtakes one that is retried
    kSplitWatchSkipsParent,     // a watch enters the children before it has read the parent
    kSplitWatchIgnoresChild,    // a watch sends a transaction without its part in a child
    kSplitRestoreIgnoresRange,  // a restore gives a child all rows of its parent
    kSplitPublishesEarly,       // the children get their records before the close
    kSplitPublishesTwice,       // a parent that has children gets further ones
    kSplitParentTakesWrites,    // a closed parent applies commands
    kSplitClosesWithOldSums,    // a close may name an earlier announcement
    kSplitRecordsBeforeLinks,   // a child's shard file is durable before its data
    kSplitRetiresUnsettled,     // a parent is removed while a transaction needs its decision
    kSplitLinksAtEachStart,     // a child is made again from its parent when its node starts
    kSplitErasureSkipsSibling,  // an erasure leaves the erased rows in the files of a sibling
    kMergeTakesOneRevision,     // a merged shard continues the revisions of its first parent
    kMergeWaitsForPartner,      // a closed shard gets no child if the other close fails
    kMergeWatchEntersEarly,     // a watch enters the child after one of its parents
    kFeedPinIgnored,            // history that a feed needs is compacted
    kLinkStampNotRaised,        // a local write may be stamped below the one that it replaces
    kLinkDropsTombstones,       // a tombstone is removed at once
    kLinkOmitsAnswer,           // a put that loses against a tombstone is not answered
    kLinkSkipsRejoin,           // a link that is too far behind continues with its old changes
    kLinkRejoinKeepsRecords,    // a rejoin keeps records that the remote site has deleted
    kIndexOmitsNewEntry,        // a write that replaces a record adds no index entry
    kIndexMergeKeepsReady,      // the child of a merge trusts an index that one parent lacks
    kQueryIgnoresChanges,       // a query reads rows that changed after it began
    kCount,
};

// The name in kebab case, "wal-skip-sync"; for reports and the command line.
[[nodiscard]] std::string_view planted_bug_name(PlantedBug bug) noexcept;
[[nodiscard]] std::optional<PlantedBug> find_planted_bug(std::string_view name) noexcept;

#ifdef KVSTORE_PLANTED_BUGS

// Plants `bug` and takes away the one before; kNone takes it away.
void plant_bug(PlantedBug bug) noexcept;
[[nodiscard]] bool planted_bug(PlantedBug bug) noexcept;

// Plants a bug for the length of a scope.
class ScopedPlantedBug {
public:
    explicit ScopedPlantedBug(PlantedBug bug) noexcept { plant_bug(bug); }
    ScopedPlantedBug(const ScopedPlantedBug&) = delete;
    ScopedPlantedBug& operator=(const ScopedPlantedBug&) = delete;
    ~ScopedPlantedBug() { plant_bug(PlantedBug::kNone); }
};

#else

[[nodiscard]] constexpr bool planted_bug(PlantedBug) noexcept {
    return false;
}

#endif

}  // namespace kvstore
