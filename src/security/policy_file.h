// The file `policy` of the data directory: the newest rules that this node has seen, so that a
// restart never opens it. It stands twice (env/twin_file.h).
//
//     varint  format, 1
//     rows: length-prefixed key, length-prefixed value, ...
//     CRC-32C of every byte before it (4 bytes)
#pragma once

#include <string_view>

#include "async/task.h"
#include "base/status.h"
#include "env/disk.h"
#include "security/policy.h"

namespace kvstore::security {

// An empty file that exists once logins are required for good. The program looks for it before it
// can read the others.
inline constexpr std::string_view kSecuredFile = "secured";

[[nodiscard]] Bytes encode_policy_file(const Policy& policy);
// Errors: kCorruption.
Result<Policy> decode_policy_file(ByteView bytes);

// Also makes or removes kSecuredFile. Errors: kDiskFull, kIoError.
async::Task<Status> write_policy_file(env::Disk* disk, const Policy* policy);
// Returns: no rules when there is no such file.
// Errors: kCorruption: both copies are damaged; kIoError.
async::Task<Result<Policy>> read_policy_file(env::Disk* disk);

}  // namespace kvstore::security
