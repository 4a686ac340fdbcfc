// The bugs that tests can plant in this module.
#pragma once

#include "base/planted_bug.h"

namespace kvstore::bugs {

// Applied and answered when appended, before the disk has it.
inline constexpr PlantedBug kGroupAcknowledgesBeforeDurable{"group-acknowledges-before-durable"};
// Replays what the engine holds already.
inline constexpr PlantedBug kGroupForgetsAppliedIndex{"group-forgets-applied-index"};
// Groups that sleep are not woken when their leader is gone.
inline constexpr PlantedBug kSleepersMissLeadersDeath{"sleepers-miss-leaders-death"};
// Another leader's entry in its place counts as the proposal.
inline constexpr PlantedBug kGroupAnswersLostProposal{"group-answers-lost-proposal"};
// What a lost leader had under way is said to have done nothing.
inline constexpr PlantedBug kGroupDeniesLostProposals{"group-denies-lost-proposals"};
// A restart knows the term and not for whom it voted in it.
inline constexpr PlantedBug kGroupForgetsVote{"group-forgets-vote"};
// Term and vote never reach the log.
inline constexpr PlantedBug kGroupTermNotPersisted{"group-term-not-persisted"};
// A restart applies the whole log, whatever was committed.
inline constexpr PlantedBug kGroupRecoversUncommitted{"group-recovers-uncommitted"};
// A linearizable read shows what is here.
inline constexpr PlantedBug kGroupReadsWithoutBarrier{"group-reads-without-barrier"};
// A leader reads without asking: stale after a pause.
inline constexpr PlantedBug kGroupTrustsItsLeadership{"group-trusts-its-leadership"};
// A leader lease is counted in ticks alone.
inline constexpr PlantedBug kGroupKeepsLeaseWhenPaused{"group-keeps-lease-when-paused"};
// It also rests on members that run without leases.
inline constexpr PlantedBug kGroupAssumesLeasePromise{"group-assumes-lease-promise"};
// Now is the later of the wall clock and the last stamp.
inline constexpr PlantedBug kGroupTimeFollowsStamps{"group-time-follows-stamps"};
// A confirmed read does not wait until that index is applied.
inline constexpr PlantedBug kGroupReadsBeforeApplied{"group-reads-before-applied"};
// The state for a peer lacks its last row.
inline constexpr PlantedBug kGroupDropsLastRow{"group-drops-last-row"};
// A forwarded command is sent again though it may be applied.
inline constexpr PlantedBug kRouteRetriesUnknown{"route-retries-unknown"};
// A refused command is sent again after a later one was applied.
inline constexpr PlantedBug kRouteRetriesOvertaken{"route-retries-overtaken"};
// A forwarded command is proposed twice.
inline constexpr PlantedBug kRouteAppliesTwice{"route-applies-twice"};
// A forwarded command is done whether or not it may be.
inline constexpr PlantedBug kRouteDropsConditions{"route-drops-conditions"};
// A start forgets the log's entries of shards without a folder.
inline constexpr PlantedBug kHostDropsOwnerless{"host-drops-ownerless"};
// Members need not know after a crash who was removed before it.
inline constexpr PlantedBug kGroupForgetsRemovals{"group-forgets-removals"};
// A log that began alone is replayed to its end.
inline constexpr PlantedBug kGroupReplaysPastItsSolitude{"group-replays-past-its-solitude"};
// The commit index is written before what it covers.
inline constexpr PlantedBug kGroupCommitsBeforeEntries{"group-commits-before-entries"};
// Votes stand behind entries that a full disk refuses.
inline constexpr PlantedBug kGroupVotesWaitForEntries{"group-votes-wait-for-entries"};
// An engine that came back empty is believed.
inline constexpr PlantedBug kGroupHidesLostData{"group-hides-lost-data"};
// A lost change of membership is done when another one is.
inline constexpr PlantedBug kGroupTakesAnyChangeForItsOwn{"group-takes-any-change-for-its-own"};
// Old proposals stand in front of new ones.
inline constexpr PlantedBug kGroupKeepsProposalsOfLostTerms{"group-keeps-proposals-of-lost-terms"};
// The log goes on without the peer that is being sent a state.
inline constexpr PlantedBug kGroupCutsLogUnderState{"group-cuts-log-under-state"};
// A learner may vote though it needs a state to catch up.
inline constexpr PlantedBug kLearnerVotesWithoutLog{"learner-votes-without-log"};
// A key lives on that another core has shown as expired.
inline constexpr PlantedBug kCoreUsesItsOwnClock{"core-uses-its-own-clock"};
// A write passes one of its connection that waits.
inline constexpr PlantedBug kTxnQueueOvertakes{"txn-queue-overtakes"};
// A put stamps by its clock alone.
inline constexpr PlantedBug kQuorumSkipsFirstRound{"quorum-skips-first-round"};
// A stand-in does for replicas at any level.
inline constexpr PlantedBug kQuorumCountsStandIns{"quorum-counts-stand-ins"};
// A replay does not note hints.
inline constexpr PlantedBug kQuorumHintOutsideBatch{"quorum-hint-outside-batch"};
// A hint goes though the row was not taken.
inline constexpr PlantedBug kQuorumForgetsHintEarly{"quorum-forgets-hint-early"};
// A restart forgets the ceiling of its stamps.
inline constexpr PlantedBug kQuorumStampsFall{"quorum-stamps-fall"};
// A node stamps by its own wall clock.
inline constexpr PlantedBug kQuorumTrustsFarClock{"quorum-trusts-far-clock"};
// A replica that may have forgotten goes on with its share.
inline constexpr PlantedBug kQuorumReusesCounterLife{"quorum-reuses-counter-life"};
// A node is ready before it has refilled its replicas.
inline constexpr PlantedBug kQuorumReadyWhileUnfilled{"quorum-ready-while-unfilled"};
// A watch position of another history is accepted.
inline constexpr PlantedBug kKvPositionIgnoresCluster{"kv-position-ignores-cluster"};
// A program reads the applied state alone.
inline constexpr PlantedBug kProgramIgnoresPending{"program-ignores-pending"};
// A program that only reads skips the barrier.
inline constexpr PlantedBug kProgramReadsUnconfirmed{"program-reads-unconfirmed"};
// A child links the files before the last flush.
inline constexpr PlantedBug kSplitLinksWithoutFlush{"split-links-without-flush"};
// A child's shard file is durable before its data.
inline constexpr PlantedBug kSplitRecordsBeforeLinks{"split-records-before-links"};
// A read shares a round that began before it arrived.
inline constexpr PlantedBug kConfirmJoinsBegunRound{"confirm-joins-begun-round"};
// A leader's commit index confirms reads without a majority.
inline constexpr PlantedBug kConfirmSkipsMajority{"confirm-skips-majority"};

}  // namespace kvstore::bugs
