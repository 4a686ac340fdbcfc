// The bugs that tests can plant in this module.
#pragma once

#include "base/planted_bug.h"

namespace kvstore::bugs {

// A wiped node takes part under its old number.
inline constexpr PlantedBug kNodeFoundsAgain{"node-founds-again"};

}  // namespace kvstore::bugs
