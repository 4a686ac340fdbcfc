// The bugs that tests can plant in this module.
#pragma once

#include "base/planted_bug.h"

namespace kvstore::bugs {

// A restore gives a child all rows of its parent.
inline constexpr PlantedBug kSplitRestoreIgnoresRange{"split-restore-ignores-range"};

}  // namespace kvstore::bugs
