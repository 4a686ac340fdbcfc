// The data directory as a whole: whose it is, and that only one server uses it.
//
//     LOCK      held while a server runs
//     kvstore   what this directory is: level, whose, of which cluster; text with a checksum.
//               It stands twice (env/twin_file.h), as kvstore-copy too
//     members   who else belongs to the cluster (members_file.h)
//     keys      of an encrypted directory (encryption/keys_file.h)
//     tls       the keys of the cluster's certificate authorities (node_tls.h)
//     hold      why no server may start on it, if so (start_hold.h)
//     leases    the node last ran with leader leases (lease_mark.h)
//     removed-DATE/  what the directory held before its node was removed (server/startup/rejoin.h)
//     wal/      shards/
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "async/task.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "env/disk.h"

namespace kvstore::server {

inline constexpr std::string_view kLockFile = "LOCK";
inline constexpr std::string_view kRemovedFolderPrefix = "removed-";

struct DataDirectory {
    std::unique_ptr<env::FileLock> lock;
    std::string node_id;       // the name: --id
    std::string cluster_id{};  // 16 hexadecimal digits; all zeros: of none yet
    NodeId number{};           // in the cluster; 0: not given yet
    // Drawn when the directory was made: whoever lost it comes back with another.
    std::uint64_t store = 0;
    // Until the cluster has records: who founds it (meeting.h).
    std::string founding{};
    // This node's replica of the system shard has been made. That happens once.
    bool has_begun = false;
    // Rises with each change of the file `kvstore`.
    std::uint64_t generation = 0;
    // Why save_identity() has to make a copy of that file anew; ok: both are whole.
    Status repair{};
    // No program opens the directory that does not understand this level.
    Level level = kFirstLevel;
    bool is_encrypted = false;
};

// What a directory that is made now gets.
struct FreshIdentity {
    std::uint64_t cluster_id = 0;
    NodeId number{};
    std::uint64_t store = 0;
    std::string founding{};
    Level level = kFirstLevel;
};

// Locks the directory and checks, or writes for an empty one, what it is.
// One copy of the file `kvstore` is enough; what opens a directory of one copy is read as it is.
// Errors: kConflict: another server runs on it, or it belongs to another node id. kInvalidArgument:
//         not empty and no data directory of kvstore (it is left untouched), or written by a newer
//         version. kCorruption: both copies are damaged, or lost while there are data; the message
//         says how the node comes back. kIoError, kDiskFull.
async::Task<Result<DataDirectory>> open_data_directory(env::Disk* disk,
                                                       std::string node_id,
                                                       FreshIdentity fresh);
// Locks an existing directory for an offline command, even if it is on hold.
// Errors: kNotFound: it is no data directory. Otherwise as open_data_directory().
async::Task<Result<DataDirectory>> lock_data_directory(env::Disk* disk);
// Reads the directory's identity without a lock; nullopt: it has no file `kvstore`.
// Errors: as open_data_directory().
async::Task<Result<std::optional<DataDirectory>>> find_identity(env::Disk* disk);
// Writes down what has become known: the cluster, the number. Durable when it returns.
// Errors: kIoError, kDiskFull.
async::Task<Status> save_identity(env::Disk* disk, DataDirectory* directory);

// Of 16 digits, as DataDirectory has it.
[[nodiscard]] std::string cluster_id_text(std::uint64_t cluster_id);
// 0 for anything that is no such text.
[[nodiscard]] std::uint64_t cluster_id_of(std::string_view text);

}  // namespace kvstore::server
