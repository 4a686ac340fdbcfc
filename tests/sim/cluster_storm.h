// Runs seeds, each in a process of its own. The memory of crashed nodes is freed with the process
// (sim/morgue.h), and a failed assertion of the product counts like any other violation.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "simulation/options.h"

namespace kvstore::storm {

// Runs a seed. Returns: whether it kept every guarantee.
using SeedRun = std::function<bool(std::uint64_t seed)>;

// Runs whole simulated clusters.
SeedRun cluster_run(simulation::Options options);

// The first of `count` seeds from `first` on that fails; nullopt if none does.
std::optional<std::uint64_t> first_that_fails(std::uint64_t first,
                                              std::uint64_t count,
                                              const SeedRun& run);

}  // namespace kvstore::storm
