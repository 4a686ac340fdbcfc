// The file `members` of the data directory: the nodes and the system shard's place as they were
// known last, for a start that has no replica of the system shard. It stands twice
// (env/twin_file.h).
//
//     varint  format, 1
//     rows of the system shard: length-prefixed key, length-prefixed value, ...
//     a last row "~seal": generation (8 bytes), CRC-32C of every byte before the checksum (4 bytes)
//
// Programs of the time before the seal wrote none, and pass over it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"
#include "cluster/directory.h"
#include "env/disk.h"

namespace kvstore::server {

// Without a seal: what is compared to see whether there is something new.
[[nodiscard]] Bytes encode_members(const cluster::ClusterView& view);

// Errors: kDiskFull, kIoError.
async::Task<Status> write_members(env::Disk* disk, Bytes members, std::uint64_t generation);

struct KnownMembers {
    metadata::SystemRows rows;
    std::uint64_t generation = 0;
};
// Returns: nullopt when there is no such file.
// Errors: kCorruption: both copies are damaged; kIoError.
async::Task<Result<std::optional<KnownMembers>>> read_members(env::Disk* disk);

// Advice for the node `node_id` whose directory does not say any more who it was: where its
// data are too, and how it comes back. Never fails.
async::Task<std::string> explain_rejoining(env::Disk* disk, std::string node_id);

}  // namespace kvstore::server
