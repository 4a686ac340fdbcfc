// How much of a part a node has.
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

// Whether a write that `node` has taken counts towards a quorum. A holder that is not full may also
// have forgotten which ring it knew.
[[nodiscard]] inline bool counts_for_writes(const Part& part, NodeId node, Holding holding) {
    return answers_reads(holding) || (part.stage == Stage::kCopy && !part.holders.contains(node));
}

// The holding of `node` under a new ring. `confirmed_ms` is the last mark that it has confirmed.
[[nodiscard]] Holding follow(
    Holding before, const Ring& ring, const Part& part, NodeId node, std::uint64_t confirmed_ms);

// A holder whose rows a node has taken in at the part's present epoch.
struct Source {
    NodeId node;
    Holding holding = Holding::kNone;
};

// Whether `sources`, the node itself among them, have every row that a read could show.
[[nodiscard]] bool is_filled(const Ring& ring, const Part& part, std::span<const Source> sources);

// Whether `sources` are all the holders that are left, whatever these have lost.
[[nodiscard]] bool are_all_left(const Ring& ring,
                                const Part& part,
                                std::span<const Source> sources);

}  // namespace kvstore::quorum
