// A small file that stands twice, as NAME and NAME-copy: what a node cannot start without does not
// hang on one sector.
//
// Each copy is whole by itself and tells how new it is. The second one is written first, so a crash
// leaves either the newest state twice, or it and the one before.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"
#include "env/disk.h"

namespace kvstore::env {

[[nodiscard]] std::string twin_name(const std::string& name);

// How new a copy is. Errors: kCorruption: it is damaged; others: it cannot be used.
using JudgeCopy = Result<std::uint64_t> (*)(ByteView content);

struct TwinFile {
    Bytes content;  // of the newest copy that is whole; of the first where both are as new
    // Why both have to be written again: one is damaged (kCorruption), missing (kNotFound) or older
    // (kConflict).
    Status repair;
};

// Changes nothing. Returns: nullopt when there is neither copy.
// Errors: of the first copy, when none can be used, with its path; that of the second behind it.
async::Task<Result<std::optional<TwinFile>>> read_twin_file(Disk* disk,
                                                            std::string name,
                                                            std::uint64_t size_max,
                                                            JudgeCopy judge);

// Replaces both copies, durable when it returns. Errors: as write_file_atomically(); what was there
// may stand in one of them.
async::Task<Status> write_twin_file(Disk* disk, std::string name, Bytes content);

}  // namespace kvstore::env
