// Finds a restore point in a repository, and the objects that restore it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "backup/internal/repository.h"

namespace kvstore::backup {

// A restore to a time takes no restore point that is more than this before it.
inline constexpr std::uint64_t kReachBackMs = 60'000;

struct MomentWish {
    RestorePointNumber restore_point{};  // exactly this one, or
    std::uint64_t time_ms = 0;  // the last at or before it that has all keyspaces; 0: the newest
    std::string keyspace{};     // empty: all that existed
};

struct Moment {
    RestorePoint restore_point{};
    std::vector<Standing> keyspaces{};  // each has a full backup in the index
    ObjectRef rules{};
};

// Errors: kNotFound that says what can be restored instead. Those of the repository.
async::Task<Result<Moment>> find_moment(Repository* repository,
                                        const ArchiveIndex* index,
                                        MomentWish wish);

struct ShardPlan {
    std::string name{};  // for messages
    kv::ShardPoint point{};
    // Changes, newest first; then the full backup. Those of its ancestors follow in the same way.
    std::vector<DataObject> data_objects{};

    struct Range {
        Bytes from{};
        Bytes to{};  // exclusive; empty: to the last key

        [[nodiscard]] bool contains(ByteView key) const {
            return key >= from && (to.empty() || key < to);
        }
        [[nodiscard]] bool contains(const Range& other) const {
            return from <= other.from && (to.empty() || (!other.to.empty() && other.to <= to));
        }
    };
    Range range{};
    std::map<std::uint64_t, Range> ancestors{};  // by their places in the change stream

    [[nodiscard]] std::uint64_t bytes() const;
};

// Returns: one for each shard that was open, in the order of their keys.
// Errors:  kCorruption: changes are missing. Those of the repository.
async::Task<Result<std::vector<ShardPlan>>> plan_shards(Repository* repository,
                                                        const ArchiveIndex* index,
                                                        const FullBackup* full_backup,
                                                        const Standing* standing);

}  // namespace kvstore::backup
