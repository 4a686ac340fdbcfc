// The bugs that tests can plant in this module.
#pragma once

#include "base/planted_bug.h"

namespace kvstore::bugs {

// Damaged frames are taken.
inline constexpr PlantedBug kRpcSkipsChecksum{"rpc-skips-checksum"};

}  // namespace kvstore::bugs
