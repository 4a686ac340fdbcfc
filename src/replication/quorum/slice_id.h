// A slice is the rows of one quorum keyspace on one node whose tokens begin with the slice's number.
// It has a shard's id, folder and group in the log: slice 3 of keyspace 17 is shards/1000001703.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/id.h"
#include "env/cores.h"

namespace kvstore::replication::slices {

inline constexpr std::uint64_t kFirstSliceId = 1'000'000'000;
inline constexpr std::uint64_t kIdsOfKeyspace = 100;

[[nodiscard]] constexpr bool is_slice(ShardId id) {
    return id.value() >= kFirstSliceId;
}
[[nodiscard]] constexpr ShardId slice_id(ShardId keyspace, std::size_t number) {
    return ShardId(kFirstSliceId + (keyspace.value() * kIdsOfKeyspace) + number);
}
[[nodiscard]] constexpr ShardId keyspace_of(ShardId slice) {
    return ShardId((slice.value() - kFirstSliceId) / kIdsOfKeyspace);
}
[[nodiscard]] constexpr std::size_t number_of(ShardId slice) {
    return slice.value() % kIdsOfKeyspace;
}
[[nodiscard]] constexpr env::CoreId core_of(ShardId slice, std::size_t core_count) {
    return env::CoreId(static_cast<std::uint32_t>(number_of(slice) % core_count));
}

}  // namespace kvstore::replication::slices
