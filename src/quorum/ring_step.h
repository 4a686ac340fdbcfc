// The next ring, from the present one and from how its nodes stand: members, moves and marks.
//
// It keeps no plan, so a control loop on another node goes on where the last one was.
// docs/internals/quorum.md says why each step is safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "quorum/report.h"
#include "quorum/ring_plan.h"

namespace kvstore::quorum {

// A node that belongs to the cluster.
struct RingNode {
    enum class Role : std::uint8_t {
        kActive,
        kResting,  // keeps its partitions, and is given none
        kGuest,    // serves clients, and holds no partition
        kLeaving,
    };

    NodeId id{};
    std::string zone{};
    Role role = Role::kActive;
    Duration away{};  // for how long it has given no report of sound slices
};

struct Timeouts {
    Duration newcomer = std::chrono::seconds(3);  // then a move to it is given up
    Duration holder = std::chrono::minutes(5);    // then its partitions move
    Duration member = std::chrono::hours(24);     // then marks do not wait for it
};

// The partition at `index` one stage further, if that is safe; else as it is. Leaves its epoch alone.
[[nodiscard]] Partition advance(const Ring& ring, std::size_t index, const Reports& reports);

// Nullopt: nothing is to be done now.
[[nodiscard]] std::optional<Ring> step_ring(const Ring& ring,
                                            const std::vector<RingNode>& nodes,
                                            const Reports& reports,
                                            const Timeouts& timeouts);

}  // namespace kvstore::quorum
