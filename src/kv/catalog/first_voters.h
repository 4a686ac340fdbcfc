// Where the shards of a new keyspace get their replicas.
#pragma once

#include <vector>

#include "kv/context/core_context.h"

namespace kvstore::kv {

// The voters of each of `count` shards, as many as the factor asks for. It prefers usable nodes,
// then those that are not draining, then the zone with the fewest of the shard's replicas, then the
// node with the fewest of all. It chooses this node alone when none is known.
[[nodiscard]] std::vector<std::vector<NodeId>> choose_voters(CoreContext& core,
                                                             std::uint32_t replication_factor,
                                                             std::size_t count);

}  // namespace kvstore::kv
