// What keeps a cluster from serving, seen from outside: nodes that are down or paused, disks and
// links with a fault. It looks at the world and not at the list of planned faults, so that whatever
// is planned counts as long as it lasts, and not longer.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "history/checks/answers.h"
#include "sim/world.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation::internal {

// Lifetime  Of one run; ends before its world.
// Runs on   Outside all hosts.
class Disturbances {
public:
    Disturbances(sim::World& world, Fleet& fleet) : world_(world), fleet_(fleet) {}

    // Called every Fleet::kLookInterval.
    // `other` names a disturbance that the world does not show; empty: none.
    void look(const std::string& other = {});

    // In order; the last one may go on.
    [[nodiscard]] const std::vector<history::Fault>& all() const { return all_; }
    // Since when there has been none; the end of time while there is one.
    [[nodiscard]] MonotonicTime calm_since() const;

    // Whether the node runs, with a disk that does as it should.
    [[nodiscard]] bool is_sound(const Member& member) const;
    // Both ways, without loss or delay.
    [[nodiscard]] bool are_connected(const Member& one, const Member& other);

private:
    // For people; empty: nothing.
    [[nodiscard]] std::string find();
    // Since the last call, however short that took.
    bool has_begun_again(const Member& member);

    sim::World& world_;
    Fleet& fleet_;
    std::vector<history::Fault> all_;
    std::size_t node_count_ = 0;
    std::map<std::string, std::uint64_t> lives_;  // of hosts of nodes that had been up
    bool is_disturbed_ = false;
    MonotonicTime calm_since_;
};

}  // namespace kvstore::simulation::internal
