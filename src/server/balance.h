// Decides which core serves a connection, from how busy the cores are.
//
// A request that crosses cores costs more, and a sleeping core has to be woken for it. So a node
// with little to do keeps all connections on the home core.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "env/cores.h"

namespace kvstore::server {

enum class Placement : std::uint8_t {
    kLoad,     // by the load of the cores
    kSpread,   // on each core in turn, where they stay
    kShuffle,  // the same, and they keep moving: for tests
};

// Runs on   Any core; a state machine without a clock.
class Balance {
public:
    struct Move {
        env::CoreId from;
        env::CoreId to;
        double share = 0;  // of the connections of `from` that are in use

        friend bool operator==(const Move&, const Move&) = default;
    };

    // Requires: at least one core.
    Balance(std::uint32_t core_count, Placement placement);

    // Returns: the core for a new connection.
    env::CoreId place();
    // Takes the share of time, from 0 to 1, that each core was busy since the last look.
    std::optional<Move> look(std::vector<double> loads);

private:
    env::CoreId next_in_turn();
    [[nodiscard]] env::CoreId idlest() const;

    const Placement placement_;
    std::vector<double> loads_;  // by core, with a guess for the connections placed since
    bool is_busy_ = false;
    std::uint32_t calm_looks_ = 0;
    std::uint32_t turn_ = 0;
};

}  // namespace kvstore::server
