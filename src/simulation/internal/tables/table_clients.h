// Redis clients that write into a table while its indexes are built and dropped, and queries that
// check it:
//
//     an index equals a scan   a row that a scan finds before and after an indexed query, unchanged,
//                              is in the result of that query once
//     writes are seen          a query finds the keys of a transaction that was acknowledged
//     the schema holds         no row breaks it, although clients try
//
// ReplicaWatch::verify() computes the entries of every replica again at the end.
#pragma once

#include <cstdint>
#include <string>

#include "simulation/internal/keyspaces.h"
#include "simulation/internal/own_clients.h"
#include "simulation/internal/programs/redis_client.h"

namespace kvstore::simulation::internal::tables {

class TableClients final : public OwnClients {
public:
    TableClients(sim::World& world, Fleet& fleet, std::uint64_t seed);

    void start() override;
    [[nodiscard]] bool has_begun() const override { return has_table_; }
    void finish() override { caller_.spawn(compare_final_state()); }
    [[nodiscard]] std::string judge() const override;
    [[nodiscard]] const history::History& calls() const override { return calls_; }

private:
    async::Task<void> change_indexes();
    async::Task<void> write();
    async::Task<void> read();
    async::Task<void> find_own_writes(programs::RedisClient* client);
    // Returns: whether all three queries have succeeded.
    async::Task<bool> compare(std::string sql, bool requires_index);
    async::Task<void> compare_final_state();

    [[nodiscard]] RespCommand choose_write();
    [[nodiscard]] Bytes choose_key();
    [[nodiscard]] Bytes next_value();

    Keyspaces keyspace_;
    const bool has_flushes_;
    history::History calls_;
    std::uint64_t value_count_ = 0;
    bool has_table_ = false;
    bool has_compared_final_state_ = false;
};

}  // namespace kvstore::simulation::internal::tables
