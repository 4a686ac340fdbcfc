// Which nodes should hold each part.
//
// A holder keeps its part. A free place goes to the zone with the fewest of the part's replicas,
// then to the emptiest node, then by a hash of part and node. Last, parts go from the fullest nodes
// to the emptiest until they differ by one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "quorum/ring.h"

namespace kvstore::quorum {

// A node that counts towards the number of replicas.
struct Seat {
    enum class Use : std::uint8_t {
        kTakes,
        kKeeps,  // is given nothing for now
        kDead,   // keeps only what no other node can take
    };

    NodeId id{};
    std::string zone{};
    Use use = Use::kTakes;
};

// Returns: the nodes for each part. A part that moves gets its next holders. A holder without a
//          seat stays until a seat can take its place.
[[nodiscard]] std::vector<std::vector<NodeId>> plan_holders(const Ring& ring,
                                                            const std::vector<Seat>& seats);

// How many parts give each of so many nodes its virtual nodes.
[[nodiscard]] std::size_t parts_for(const Ring& ring, std::size_t node_count);
// Halves every part. No key changes its holders.
void double_parts(Ring& ring);

// Adds parts and members to a ring that has its keyspace, factor and settings.
// Requires: a seat takes parts.
[[nodiscard]] Ring first_ring(Ring ring, const std::vector<Seat>& seats);

}  // namespace kvstore::quorum
