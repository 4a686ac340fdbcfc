// The bugs that tests can plant in this module.
#pragma once

#include "base/planted_bug.h"

namespace kvstore::bugs {

// Undo takes a deleted key for expired if its TTL has passed.
inline constexpr PlantedBug kKvUndoInfersExpiry{"kv-undo-infers-expiry"};

}  // namespace kvstore::bugs
