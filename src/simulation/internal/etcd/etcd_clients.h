// The clients of the etcd API, and the check of their responses.
//
// Registers must be linearizable. A range that a transaction reads must equal a later read at its
// revision. The holder of a lock must own its oldest key. watcher.h has the rules for watches.
#pragma once

#include <cstdint>
#include <memory>

#include "sim/world.h"
#include "simulation/internal/fleet.h"
#include "simulation/internal/own_clients.h"

namespace kvstore::simulation::internal::etcd {

[[nodiscard]] std::unique_ptr<OwnClients> make_clients(sim::World& world,
                                                       Fleet& fleet,
                                                       std::uint64_t seed);

}  // namespace kvstore::simulation::internal::etcd
