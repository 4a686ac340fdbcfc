// Three simulated clusters with two-way links, one-way links and a feed, under faults.
//
// Checked after the last fault:
//   all sites have the same keys, by their scans and by `link verify`
//   a key that was never deleted has a value that no writer has seen and replaced
//   where tombstones last for the whole run, that holds for every key, and a write that was lost is
//   listed as a conflict by its site
//   the feed has delivered every acknowledged write, in order for each key, and was never lost
#pragma once

#include "sim/storm.h"

namespace kvstore::storm {

// What crashed nodes held stays in memory until this process ends.
[[nodiscard]] StormReport run_sites(std::uint64_t seed);

}  // namespace kvstore::storm
