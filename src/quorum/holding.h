// How much of a partition a node has.
#pragma once

#include <cstdint>
#include <span>

#include "quorum/planted_bugs.h"
#include "quorum/ring.h"

namespace kvstore::quorum {

enum class Holding : std::uint8_t {
    kNone,
    kEmptying,  // its rows from below the mark may have been deleted elsewhere
    kFilling,   // it takes writes, and may lack any row
    kDoubted,   // it takes writes, and may lack its last ones
    kFull,
};

[[nodiscard]] constexpr bool takes_rows(Holding holding) {
    return holding >= Holding::kFilling;
}

[[nodiscard]] inline bool answers_reads(Holding holding) {
    return holding == Holding::kFull ||
           (takes_rows(holding) && planted_bug(bugs::kQuorumCountsUnfilled));
}

// Whether a write that `node` has taken counts towards a quorum. A replica that is not full may also
// have forgotten which ring it knew.
[[nodiscard]] inline bool counts_for_writes(const Partition& partition,
                                            NodeId node,
                                            Holding holding) {
    return answers_reads(holding) ||
           (partition.stage == Stage::kCopy && !partition.replicas.contains(node));
}

// The holding of `node` under a new ring. `confirmed_ms` is the last mark that it has confirmed.
[[nodiscard]] Holding follow(Holding before,
                             const Ring& ring,
                             const Partition& partition,
                             NodeId node,
                             std::uint64_t confirmed_ms);

// A replica whose rows a node has taken in at the partition's present epoch.
struct Source {
    NodeId node;
    Holding holding = Holding::kNone;
};

// Whether `sources`, the node itself among them, have every row that a read could show.
[[nodiscard]] bool is_filled(const Ring& ring,
                             const Partition& partition,
                             std::span<const Source> sources);

// Whether `sources` are all the replicas that are left, whatever these have lost.
[[nodiscard]] bool are_all_left(const Ring& ring,
                                const Partition& partition,
                                std::span<const Source> sources);

}  // namespace kvstore::quorum
