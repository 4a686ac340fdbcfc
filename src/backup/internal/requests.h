// What operators ask for. Each request checks its words and changes the desk; the work follows.
// backup/base/types.h has the contracts.
#pragma once

#include "backup/internal/desk.h"

namespace kvstore::backup {

async::Task<Result<std::string>> init_repository(Desk* desk,
                                                 Work* work,
                                                 RepositoryPlace place,
                                                 bool is_node_encrypted);
async::Task<Result<std::string>> rotate_keys(Desk* desk, Work* work, RepositoryPlace place);
async::Task<Status> change_schedule(Desk* desk, Work* work, std::optional<BackupSchedule> schedule);
async::Task<Result<BackupStatus>> load_status(Desk* desk, Work* work);
async::Task<Result<BackupListing>> load_listing(Desk* desk, Work* work, RepositoryPlace place);
async::Task<Result<BackupJob>> add_job(Desk* desk, Work* work, BackupOrder order);
async::Task<Status> cancel_job(Desk* desk, Work* work, std::uint64_t job);
async::Task<Result<bool>> add_erasure(
    Desk* desk, Work* work, std::string keyspace, Bytes prefix, const kv::Position* erased);

}  // namespace kvstore::backup
