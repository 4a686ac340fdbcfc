// A ClusterHealth in the forms of the HTTP API. Their size is bounded for large clusters.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include <boost/json/object.hpp>

#include "admin/monitor/cluster_health.h"
#include "base/callback.h"

namespace kvstore::admin {

[[nodiscard]] boost::json::object health_body(const ClusterHealth& health);

enum class ShardOrder : std::uint8_t { kCondition, kKey, kSize, kLoad, kLag };

struct ShardListQuery {
    std::string keyspace{};  // empty: all
    NodeId node{};           // 0: all
    bool only_problems = false;
    ShardOrder order = ShardOrder::kCondition;
    std::size_t offset = 0;
    std::size_t limit = 100;
};

// Whether the caller may see a bound of a shard, which is a key.
using MaySeeKey = Callback<bool(const std::string& keyspace, ByteView key)>;

[[nodiscard]] boost::json::object shard_list_body(const ClusterHealth& health,
                                                  const ShardListQuery& query,
                                                  MaySeeKey may_see);

enum class ShardMeasure : std::uint8_t { kNone, kLoad, kSize, kLeader };

[[nodiscard]] boost::json::object shard_map_body(const ClusterHealth& health, ShardMeasure measure);

}  // namespace kvstore::admin
