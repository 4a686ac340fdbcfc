// The bugs that tests can plant in this module.
#pragma once

#include "base/planted_bug.h"

namespace kvstore::bugs {

// Acknowledged without reaching the device.
inline constexpr PlantedBug kWalSkipSync{"wal-skip-sync"};
// Acknowledged when the write begins.
inline constexpr PlantedBug kWalAcknowledgeEarly{"wal-acknowledge-early"};
// A damaged record that later ones continue is cut like a torn tail.
inline constexpr PlantedBug kWalCutDamagedMiddle{"wal-cut-damaged-middle"};
// Records of a recycled segment's earlier life count.
inline constexpr PlantedBug kWalAcceptStaleRecords{"wal-accept-stale-records"};
// A record need not continue the checksum of the one before.
inline constexpr PlantedBug kWalIgnoreChain{"wal-ignore-chain"};
// The tail is served after a restart without being made durable again.
inline constexpr PlantedBug kWalTrustPageCache{"wal-trust-page-cache"};
// A segment is used before its name is durable.
inline constexpr PlantedBug kWalSkipDirectorySync{"wal-skip-directory-sync"};
// Goes on after a failed write as if nothing had happened.
inline constexpr PlantedBug kWalRetryAfterFailure{"wal-retry-after-failure"};
// Recycles the segment that holds the last entry still needed.
inline constexpr PlantedBug kWalReleaseTooMuch{"wal-release-too-much"};
// Sequences above 2^32 are no records where none is known before them.
inline constexpr PlantedBug kWalForgetsItsAge{"wal-forgets-its-age"};
// Takes its final name before its content is on the device.
inline constexpr PlantedBug kSnapshotRenameBeforeSync{"snapshot-rename-before-sync"};
// A block's checksum is not looked at.
inline constexpr PlantedBug kSnapshotSkipBlockCheck{"snapshot-skip-block-check"};
// An older one, or none, is taken for the newest that is gone.
inline constexpr PlantedBug kSnapshotLossGoesUnnoticed{"snapshot-loss-goes-unnoticed"};
// A row that is replaced during a cut is left out of it.
inline constexpr PlantedBug kEngineCutShowsLaterWrites{"engine-cut-shows-later-writes"};
// Rows leave memory before the files have them.
inline constexpr PlantedBug kEngineEvictsChangedRows{"engine-evicts-changed-rows"};
// An erased row is read from the files until the next cut.
inline constexpr PlantedBug kEngineForgetsErasures{"engine-forgets-erasures"};
// A row that was read before a cut is kept after it.
inline constexpr PlantedBug kEngineKeepsStaleLoads{"engine-keeps-stale-loads"};
// A write passes by an older row or erasure in memory.
inline constexpr PlantedBug kEngineHidesPassingWrites{"engine-hides-passing-writes"};
// By a reader on another core.
inline constexpr PlantedBug kEngineTakesEvictedForAbsent{"engine-takes-evicted-for-absent"};
// Writes during a snapshot show up in it.
inline constexpr PlantedBug kMemorySnapshotMissesPreimage{"memory-snapshot-misses-preimage"};
// Another core keeps a copy of a half overwritten value.
inline constexpr PlantedBug kMemoryReadsTornRow{"memory-reads-torn-row"};
// Opens a snapshot and applies the whole log again.
inline constexpr PlantedBug kMemoryForgetsAppliedIndex{"memory-forgets-applied-index"};
// A patch in the history is built on a record from before the patch before it.
inline constexpr PlantedBug kHistorySkipsPatch{"history-skips-patch"};
// A shard on another core takes what the main core has for durable.
inline constexpr PlantedBug kCoreLogAnswersEarly{"core-log-answers-early"};
// A child shows its sibling's rows.
inline constexpr PlantedBug kSplitCursorIgnoresBounds{"split-cursor-ignores-bounds"};
// An erasure leaves the erased rows in the files of a sibling.
inline constexpr PlantedBug kSplitErasureSkipsSibling{"split-erasure-skips-sibling"};

}  // namespace kvstore::bugs
