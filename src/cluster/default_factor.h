// The etcd keyspace gets five replicas by default. Unlike a factor that an operator has chosen, that
// default lets the cluster shrink to three nodes. A row of the system shard tells the two apart.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/level.h"
#include "metadata/store.h"

namespace kvstore::cluster {

inline constexpr Level kDefaultFactorLevel{4};

// The row holds the default in decimal, since a restore may bring another factor.
[[nodiscard]] inline Bytes default_factor_key(std::string_view keyspace) {
    return "default_factor/" + Bytes(keyspace);
}

// The part of a keyspace's replication factor that the removal of nodes must preserve.
[[nodiscard]] inline std::uint32_t factor_to_keep(const metadata::SystemRows& rows,
                                                  std::string_view keyspace,
                                                  std::uint32_t factor) {
    constexpr std::uint32_t kDefaultKept = 3;
    const bool is_default = rows.find(default_factor_key(keyspace)) == std::to_string(factor);
    return is_default ? std::min(factor, kDefaultKept) : factor;
}

}  // namespace kvstore::cluster
