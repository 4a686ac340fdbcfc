// The bugs that tests can plant in this module.
#pragma once

#include "base/planted_bug.h"

namespace kvstore::bugs {

// A tombstone is removed at once.
inline constexpr PlantedBug kLinkDropsTombstones{"link-drops-tombstones"};
// A put that loses against a tombstone is not answered.
inline constexpr PlantedBug kLinkOmitsAnswer{"link-omits-answer"};
// A link that is too far behind continues with its old changes.
inline constexpr PlantedBug kLinkSkipsRejoin{"link-skips-rejoin"};
// A rejoin keeps records that the remote site has deleted.
inline constexpr PlantedBug kLinkRejoinKeepsRecords{"link-rejoin-keeps-records"};
// The copy of an ordered link applies a chunk key by key.
inline constexpr PlantedBug kLinkTearsMove{"link-tears-move"};

}  // namespace kvstore::bugs
