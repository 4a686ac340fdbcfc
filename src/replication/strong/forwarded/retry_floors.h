// Which forwarded commands must not be sent again, because a later one may have overtaken them.
//
// Commands are numbered in the order in which they were proposed. One that has a Proposal::lane is
// ordered only against the later commands of that lane, and the programs that follow that lane.
// One without a lane has a proposer that waits for it, so no later command depends on it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

namespace kvstore::replication {

// Invariants  no floor of a lane exceeds highest()
class RetryFloors {
public:
    // The command `number` may have been applied, and may depend on earlier ones of `lane`.
    void raise(std::uint16_t lane, std::uint64_t number) {
        highest_ = std::max(highest_, number);
        if (lane != 0) {
            std::uint64_t& floor = of_lanes_[lane];
            floor = std::max(floor, number);
        }
    }
    void raise_all(std::uint64_t number) {
        highest_ = std::max(highest_, number);
        of_all_ = std::max(of_all_, number);
    }
    // Requires: no command below highest() is left.
    void forget_lanes() { of_lanes_.clear(); }

    // Commands from this number on may all be retried.
    [[nodiscard]] std::uint64_t highest() const { return highest_; }
    [[nodiscard]] bool is_overtaken(std::uint16_t lane, std::uint64_t number) const {
        if (number >= highest_) {
            return false;
        }
        const auto floor = of_lanes_.find(lane);
        return number < of_all_ || (floor != of_lanes_.end() && number < floor->second);
    }

private:
    std::uint64_t highest_ = 0;
    std::uint64_t of_all_ = 0;
    std::map<std::uint16_t, std::uint64_t> of_lanes_;
};

}  // namespace kvstore::replication
