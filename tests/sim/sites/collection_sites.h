// A job queue on one simulated cluster, and its copies behind one or two one-way links, under faults.
//
// Checked during the run, on each copy that has finished its first copy:
//   an atomic read finds every job exactly once, and every other collection whole (job_queue.h)
//   the copy never goes back to an earlier state
// Checked after the last fault:
//   all sites have the same keys, values and deadlines, and every shard's pages are in order
//   no link has rejoined, since nothing in the run is a reason for that
//   in some runs, a reader of a feed of element changes has rebuilt the collections of one site
// In some runs the source is destroyed. Its copy then drops the link and takes over the queue.
#pragma once

#include "sim/storm.h"

namespace kvstore::storm {

// What crashed nodes held stays in memory until this process ends.
[[nodiscard]] StormReport run_collection_sites(std::uint64_t seed);

}  // namespace kvstore::storm
