// The bugs that tests can plant in this module.
#pragma once

#include "base/planted_bug.h"

namespace kvstore::bugs {

// An empty node replaces a dead one whose disk a shard needs.
inline constexpr PlantedBug kNewcomerTakesNeededName{"newcomer-takes-needed-name"};
// A replacement is added while the dead voter still counts.
inline constexpr PlantedBug kClusterCountsDeadVoter{"cluster-counts-dead-voter"};

}  // namespace kvstore::bugs
