// Which nodes should hold each partition.
//
// A replica keeps its partition. A free place goes to the zone with the fewest of the partition's replicas,
// then to the emptiest node, then by a hash of partition and node. Last, partitions go from the fullest nodes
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

// Returns: the nodes for each partition. A partition that moves gets its next replicas. A replica without a
//          seat stays until a seat can take its place.
[[nodiscard]] std::vector<std::vector<NodeId>> plan_replicas(const Ring& ring,
                                                             const std::vector<Seat>& seats);

// How many partitions give each of so many nodes its virtual nodes.
[[nodiscard]] std::size_t partitions_for(const Ring& ring, std::size_t node_count);
// Halves every partition. No key changes its replicas.
void double_partitions(Ring& ring);

// Adds partitions and members to a ring that has its keyspace, factor and settings.
// Requires: a seat takes parts.
[[nodiscard]] Ring first_ring(Ring ring, const std::vector<Seat>& seats);

}  // namespace kvstore::quorum
