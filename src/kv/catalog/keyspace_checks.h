// The checks of the options with which a keyspace is created or changed.
#pragma once

#include <vector>

#include "kv/types/keyspace.h"
#include "kv/types/options.h"

namespace kvstore::kv {

inline constexpr std::size_t kSplitPointsMax = 255;

// Errors of all: kInvalidArgument, kUnimplemented.
Status check_options(const KeyspaceOptions& options, Level level);
Status check_split_points(const std::vector<Bytes>& split_at, const Limits& limits);
// Whether the keyspace can serve the etcd API.
Status check_may_serve_etcd(const KeyspaceInfo& info, std::size_t shard_count, Level level);
// Fills in the defaults of a quorum keyspace.
Status prepare_quorum(KeyspaceOptions& options, const std::vector<Bytes>& split_at, Level level);

}  // namespace kvstore::kv
