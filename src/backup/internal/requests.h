// The calls of operators. Each call checks its arguments and changes the backup catalog.
// backup/base/types.h has the contracts.
#pragma once

#include "backup/internal/backup_catalog.h"

namespace kvstore::backup {

async::Task<Result<std::string>> init_repository(BackupCatalog* backup_catalog,
                                                 StepRunner* steps,
                                                 RepositoryLocation location,
                                                 bool is_node_encrypted);
async::Task<Result<std::string>> rotate_keys(BackupCatalog* backup_catalog,
                                             StepRunner* steps,
                                             RepositoryLocation location);
async::Task<Status> change_schedule(BackupCatalog* backup_catalog,
                                    StepRunner* steps,
                                    std::optional<BackupSchedule> schedule);
async::Task<Result<BackupStatus>> load_status(BackupCatalog* backup_catalog, StepRunner* steps);
async::Task<Result<BackupListing>> load_listing(BackupCatalog* backup_catalog,
                                                StepRunner* steps,
                                                RepositoryLocation location);
async::Task<Result<BackupJob>> add_job(BackupCatalog* backup_catalog,
                                       StepRunner* steps,
                                       BackupRequest request);
async::Task<Status> cancel_job(BackupCatalog* backup_catalog, StepRunner* steps, std::uint64_t job);
async::Task<Result<bool>> add_erasure(BackupCatalog* backup_catalog,
                                      StepRunner* steps,
                                      std::string keyspace,
                                      Bytes prefix,
                                      const kv::Position* erased);

}  // namespace kvstore::backup
