// Runs seeds, each in a process of its own. The memory of crashed nodes is freed with the process
// (sim/morgue.h), and a failed assertion or a crash can count like any other violation.
#pragma once

#include <cstdint>
#include <optional>

#include "base/callback.h"
#include "simulation/options.h"

namespace kvstore::storm {

// Runs a seed. Returns: whether it kept every guarantee.
using SeedRun = Callback<bool(std::uint64_t seed)>;

// Runs whole simulated clusters.
SeedRun cluster_run(simulation::Options options);

// What it means when the process of a seed crashes or fails an assertion.
enum class Crash : std::uint8_t { kIsViolation, kEndsTheTests };

// The first of `count` seeds from `first` on that fails; nullopt if none does.
std::optional<std::uint64_t> first_that_fails(std::uint64_t first,
                                              std::uint64_t count,
                                              SeedRun run,
                                              Crash crash = Crash::kIsViolation);

}  // namespace kvstore::storm
