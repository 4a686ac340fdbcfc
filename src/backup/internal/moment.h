// Finds a cut in a repository, and the objects that restore it.
#pragma once

#include <string>
#include <vector>

#include "backup/internal/repository.h"

namespace kvstore::backup {

// A restore to a time takes no cut that is more than this before it.
inline constexpr std::uint64_t kReachBackMs = 60'000;

struct MomentWish {
    CutNumber cut{};            // exactly this one, or
    std::uint64_t time_ms = 0;  // the last at or before it that has all keyspaces; 0: the newest
    std::string keyspace{};     // empty: all that existed
};

struct Moment {
    Cut cut{};
    std::vector<Standing> keyspaces{};  // each has a base in the index
    ObjectRef rules{};
};

// Errors: kNotFound that says what can be restored instead. Those of the repository.
async::Task<Result<Moment>> find_moment(Repository* repository,
                                        const ArchiveIndex* index,
                                        MomentWish wish);

struct ShardPlan {
    std::string name{};  // for messages
    kv::ShardPoint point{};
    std::vector<Piece> pieces{};  // changes, newest first; then the base

    [[nodiscard]] std::uint64_t bytes() const;
};

// Returns: one for each shard. Errors: kCorruption: changes are missing. Those of the repository.
async::Task<Result<std::vector<ShardPlan>>> plan_shards(Repository* repository,
                                                        const ArchiveIndex* index,
                                                        const Base* base,
                                                        const Standing* standing);

}  // namespace kvstore::backup
