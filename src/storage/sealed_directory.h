// Work on all files of a data directory: sealing plain ones, and bringing sealed ones to a new epoch.
#pragma once

#include <cstdint>

#include "async/task.h"
#include "base/status.h"
#include "env/disk.h"
#include "storage/sealed/sealed_env.h"

namespace kvstore::storage {

// Whether there is a log, a shard, or another file of a kind that is sealed.
async::Task<Result<bool>> holds_sealable_files(env::Disk* disk);

// Errors: kConflict: there are folders of damaged files, which cannot be sealed. kCorruption: the
//         log cannot be read.
async::Task<Status> check_can_be_sealed(env::Env* plain);

// Replaces every plain file by a sealed one. After a crash or an error the call is made again, and
// nothing else may use the directory until it has succeeded.
// Requires: the directory is locked, and no node runs on it.
// Errors:   kCorruption, kDiskFull, kIoError.
async::Task<Status> seal_directory(SealedEnv* sealed);

struct RewrapProgress {
    std::uint64_t file_count = 0;  // whose header was written
    bool is_cancelled = false;     // set by the caller
};

// Wraps the key of every file under the keyring's highest epoch, while the node serves. When it has
// succeeded, no file needs an older epoch, also after a crash.
// Requires: one call at a time, on the main core.
// Errors:   kCorruption: a header cannot be opened. kUnavailable: it was cancelled. kDiskFull,
//           kIoError. The call can be made again.
async::Task<Status> rewrap_directory(SealedEnv* sealed, RewrapProgress* progress);

}  // namespace kvstore::storage
