// Faults that strike one node one after another: some states are reached in one order only, and
// single faults come to it too seldom.
#pragma once

#include <cstdint>
#include <span>

#include "simulation/fault_kind.h"

namespace kvstore::simulation::internal {

enum class Blow : std::uint8_t {
    kCut,         // from all other nodes; clients still reach it
    kJoin,        // it reaches them again
    kFill,        // its disk has next to no room
    kMakeRoom,    // and has again
    kKill,        // and is held down
    kStart,       // no longer
    kMoveLeader,  // of any shard, as operators ask
    kMoveShard,
    kLead,        // it is to lead every shard
    kKillLeader,  // another node that leads; it is back after some seconds
};

struct Step {
    Blow blow{};
    // The pause before it.
    std::uint32_t least_ms = 0;
    std::uint32_t most_ms = 0;
};

// Empty: the kind is no chain. What a chain has begun, its last steps end.
[[nodiscard]] std::span<const Step> chain_of(FaultKind kind) noexcept;

}  // namespace kvstore::simulation::internal
