// What operators ask for. Each request checks its words and changes the desk; the work follows.
// backup/types.h has the contracts.
#pragma once

#include "backup/internal/desk.h"

namespace kvstore::backup {

async::Task<Result<std::string>> init_repository(Desk* desk,
                                                 StepRunner* steps,
                                                 RepositoryPlace place,
                                                 bool is_node_encrypted);
async::Task<Result<std::string>> rotate_keys(Desk* desk, StepRunner* steps, RepositoryPlace place);
async::Task<Status> change_schedule(Desk* desk,
                                    StepRunner* steps,
                                    std::optional<BackupSchedule> schedule);
async::Task<Result<BackupStatus>> load_status(Desk* desk, StepRunner* steps);
async::Task<Result<BackupListing>> load_listing(Desk* desk,
                                                StepRunner* steps,
                                                RepositoryPlace place);
async::Task<Result<BackupJob>> add_job(Desk* desk, StepRunner* steps, BackupOrder order);
async::Task<Status> cancel_job(Desk* desk, StepRunner* steps, std::uint64_t job);
async::Task<Result<bool>> add_erasure(
    Desk* desk, StepRunner* steps, std::string keyspace, Bytes prefix, const kv::Position* erased);

}  // namespace kvstore::backup
