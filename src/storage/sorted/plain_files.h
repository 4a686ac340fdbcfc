// Sorted files for a disk that only env::Disk reaches: the simulator's, where RocksDB cannot run.
//
// Each flush writes all rows as one snapshot, and a copy of them stays in memory for reads.
#pragma once

#include <memory>
#include <string>

#include "env/env.h"
#include "storage/sorted/sorted_files.h"

namespace kvstore::storage::sorted {

// Errors: as load_newest_snapshot().
async::Task<Result<std::unique_ptr<SortedFiles>>> open_plain_files(env::Env* env,
                                                                   std::string directory,
                                                                   ShardId shard,
                                                                   bool must_exist);

}  // namespace kvstore::storage::sorted
