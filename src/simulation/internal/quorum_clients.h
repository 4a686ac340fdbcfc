// The clients of a quorum keyspace, and the judgement of what they were told.
//
// Registers are used at `quorum` and `all`, and must be linearizable. Counters must hold every
// acknowledged addition once. Other keys are written once at `one`: their session must see them, and
// they must be there in the end. Then the ring must settle, with equal parts and no hint left.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "simulation/internal/keyspaces.h"
#include "simulation/internal/own_clients.h"

namespace kvstore::simulation::internal {

class QuorumClients final : public OwnClients {
public:
    QuorumClients(sim::World& world, Fleet& fleet, std::uint64_t seed);

    void start() override;
    [[nodiscard]] bool has_begun() const override { return keyspace_.are_made(); }
    // Waits for the ring to settle and reads every key.
    void finish() override { caller_.spawn(read_the_end()); }
    [[nodiscard]] std::string judge() const override;

private:
    struct Counter {
        std::int64_t done = 0;
        std::int64_t possible = 0;
    };

    async::Task<void> act();
    async::Task<void> use_register(Bytes key, history::OperationKind kind);
    async::Task<void> use_counter(Bytes key, bool adds);
    async::Task<void> write_weakly();
    async::Task<void> read_the_end();

    Keyspaces keyspace_;
    history::History registers_;
    std::map<Bytes, Counter> counters_;
    std::vector<Bytes> weak_keys_;
    std::uint64_t write_count_ = 0;
    std::string unsettled_ = "the ring was not seen";
};

}  // namespace kvstore::simulation::internal
