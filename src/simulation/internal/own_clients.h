// Clients with a keyspace and checks of their own. They run beside the plain ones, or instead.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "simulation/internal/transactions/caller.h"

namespace kvstore::simulation::internal {

// Lifetime  Of one run; ends before its world.
// Runs on   Outside all hosts; the clients run on a machine of their own.
class OwnClients {
public:
    // The arguments are those of the Caller.
    OwnClients(sim::World& world,
               Fleet& fleet,
               std::uint64_t seed,
               std::uint32_t shards,
               std::string_view keyspace)
        : caller_(world, fleet, seed, shards, keyspace) {}
    virtual ~OwnClients() = default;

    // Makes the keyspace, and starts the clients when it exists.
    virtual void start() = 0;
    [[nodiscard]] virtual bool has_begun() const = 0;
    void stop() { caller_.stop(); }
    [[nodiscard]] bool is_idle() const { return caller_.is_idle(); }
    // Begins the last reads; is_idle() tells their end.
    virtual void finish() = 0;
    // What did not hold, for people; empty: nothing.
    [[nodiscard]] virtual std::string judge() const = 0;
    [[nodiscard]] virtual const history::History& calls() const { return caller_.calls(); }

protected:
    transactions::Caller caller_;
};

}  // namespace kvstore::simulation::internal
