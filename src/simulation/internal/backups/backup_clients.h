// A keyspace of four shards that is written and archived, and an operator of its backups.
//
// During the faults the operator makes, verifies, rewrites and restores backups. In the end it
// restores every restore point that the repository keeps. Each copy must be one moment of the
// writers.
#pragma once

#include <cstdint>
#include <string>

#include "backup/base/types.h"
#include "simulation/internal/backups/far_store.h"
#include "simulation/internal/backups/writers.h"
#include "simulation/internal/keyspaces.h"
#include "simulation/internal/own_clients.h"
#include "simulation/internal/plan.h"

namespace kvstore::simulation::internal::backups {

class BackupClients final : public OwnClients {
public:
    BackupClients(sim::World& world, Fleet& fleet, const Plan& plan, std::uint64_t seed);

    void start() override;
    [[nodiscard]] bool has_begun() const override { return has_begun_; }
    void finish() override { caller_.spawn(restore_every_cut()); }
    [[nodiscard]] std::string judge() const override;

private:
    async::Task<void> operate();
    async::Task<void> end_writes();
    async::Task<void> do_any_job();
    async::Task<void> restore_every_cut();

    // Suspends: until the job has ended. A failure other than `excused` ends the run.
    async::Task<backup::BackupJob> do_job(backup::BackupRequest request, Code excused = Code::kOk);
    // Returns: the time of the restore point; 0: there is none.
    async::Task<std::uint64_t> restore(backup::BackupRequest request, MonotonicTime earliest);
    async::Task<void> create_and_restore();

    const Plan& plan_;
    Keyspaces keyspace_;
    FarStore store_;
    Writers writers_;
    std::string key_;  // empty: the repository is not encrypted
    std::uint64_t name_count_ = 0;
    bool has_begun_ = false;
    std::string awaited_;  // for people
};

}  // namespace kvstore::simulation::internal::backups
