// A simulated cluster with default settings and pinned leaders, whose work can be counted.
//
// All delays are fixed, and a thousand times shorter than real ones. So the counts do not depend on
// random numbers, and a request almost always ends before any timer causes background traffic.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "sim/world.h"
#include "simulation/internal/fleet.h"
#include "simulation/internal/keyspaces.h"

namespace kvstore::storm {

// Lifetime  Its nodes never stop, so it must be buried (sim/morgue.h).
class MeteredCluster {
public:
    // Followers and other cores finish their part within this time after the last reply.
    static constexpr Duration kTrailingTime = std::chrono::microseconds(20);

    struct Options {
        std::uint32_t nodes = 3;
        std::uint32_t cores = 1;
        std::size_t shards = 1;  // of the database 1, which is split at "b", "c" and so on
        std::uint64_t seed = 1;
        bool last_node_leads = false;  // all shards; otherwise the nodes take turns
        void (*adjust)(server::NodeOptions& settings) = nullptr;
    };

    explicit MeteredCluster(const Options& options);

    [[nodiscard]] sim::World& world() { return world_; }
    // A machine without a node.
    [[nodiscard]] sim::Host& client() { return client_; }
    // The first node's Redis port.
    [[nodiscard]] env::Address first_address();

    // These two are sums over all nodes.
    [[nodiscard]] std::uint64_t sum(std::string_view metric);
    [[nodiscard]] std::uint64_t core_posts();

private:
    void start_nodes(const Options& options);
    void pin_leaders(const Options& options);

    sim::World world_;
    simulation::internal::Fleet fleet_;
    simulation::internal::Keyspaces keyspace_;
    sim::Host& client_ = world_.add_host("client");
};

}  // namespace kvstore::storm
