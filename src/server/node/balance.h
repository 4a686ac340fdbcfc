// Decides which core serves a connection, from how busy the cores are.
//
// A request that crosses cores costs more, and a sleeping core has to be woken for it. So a node
// with little to do keeps all connections on the main core.
//
// Crossing also gains nothing without a free CPU, as beside a busy client. A core without work
// therefore gets connections only while a CPU is idle. If the cores begin to wait for CPUs, one after
// the other *rests*: it serves no connections for a while, which doubles each time.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "config/placement.h"
#include "env/cores.h"

namespace kvstore::server {

// Runs on   Any core; a state machine without a clock.
class Balance {
public:
    // Loads are in cores. The gap between the first two keeps work from going back and forth.
    static constexpr double kBusyLoad = 0.5;
    static constexpr double kCalmLoad = 0.3;
    static constexpr std::uint32_t kCalmLooksMin = 10;
    // Below this a core only runs its timers.
    static constexpr double kIdleLoad = 0.0005;
    // The idle time, in CPUs, from which one more core is put to work.
    static constexpr double kIdleCpusMin = 0.85;

    struct Move {
        env::CoreId from;
        env::CoreId to;
        double share = 0;  // of the connections of `from` that are in use

        friend bool operator==(const Move&, const Move&) = default;
    };

    // Requires: at least one core.
    Balance(std::uint32_t core_count, config::Placement placement);

    // Returns: the core for a new connection.
    env::CoreId place();
    // Takes the share of time, from 0 to 1, that each core was busy since the last look.
    // `waited`: how long all of them together waited for a CPU, in the same unit.
    std::optional<Move> look(std::vector<double> loads, double waited = 0);
    // Whether the last look found enough load to use several cores.
    [[nodiscard]] bool is_busy() const { return is_busy_; }
    // How many CPUs of the machine were idle lately. Until it is told, it assumes enough.
    void note_idle_cpus(double count);
    // While all cores run on one thread, connections belong on the main core.
    void note_one_thread(bool has_one) { has_one_thread_ = has_one; }

private:
    env::CoreId next_in_turn();
    [[nodiscard]] bool takes_connections(std::uint32_t core) const;
    [[nodiscard]] env::CoreId idlest() const;   // of those that do
    [[nodiscard]] env::CoreId busiest() const;  // of those that do not rest
    void note_crowding(bool is_crowded);
    // Connections that were in the middle of a request are still on a core that rests.
    std::optional<Move> find_move_from_rest();
    std::optional<Move> find_move_from_guest();

    // In looks.
    struct Rest {
        std::uint32_t left = 0;
        std::uint32_t taken = 0;
        std::uint32_t length = 0;   // of the last one
        std::uint32_t awake = 0;    // since that
        std::uint32_t refused = 0;  // its shards keep it busy, so it takes none for so long
    };

    const config::Placement placement_;
    std::vector<double> loads_;  // by core, with a guess for the connections placed since
    std::vector<Rest> rests_;
    std::uint32_t crowded_looks_ = 0;
    std::uint32_t look_count_ = 0;
    bool is_busy_ = false;
    bool has_idle_cpu_ = true;
    bool has_one_thread_ = false;
    std::uint32_t calm_looks_ = 0;
    std::uint32_t turn_ = 0;
};

}  // namespace kvstore::server
