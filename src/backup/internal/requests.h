// The calls of operators. Each call checks its arguments and changes the backup catalog.
// backup/base/types.h has the contracts.
#pragma once

#include "backup/internal/backup_catalog.h"

namespace kvstore::backup {

// Lifetime  Within the backup catalog and the step runner.
// Runs on   The main core.
class Requests {
public:
    Requests(BackupCatalog& backup_catalog, StepRunner& steps)
        : backup_catalog_(backup_catalog), steps_(steps) {}

    async::Task<Result<std::string>> init(RepositoryLocation location, bool is_node_encrypted);
    async::Task<Result<std::string>> rotate_keys(RepositoryLocation location);
    async::Task<Status> change_schedule(std::optional<BackupSchedule> schedule);
    async::Task<Result<BackupStatus>> load_status();
    async::Task<Result<BackupListing>> load_listing(RepositoryLocation location);
    async::Task<Result<BackupJob>> add_job(BackupRequest request);
    async::Task<Status> cancel_job(std::uint64_t job);
    async::Task<Result<bool>> add_erasure(std::string keyspace,
                                          Bytes prefix,
                                          const kv::Position* erased);

private:
    BackupCatalog& backup_catalog_;
    StepRunner& steps_;
};

}  // namespace kvstore::backup
