// The parts of the rows of feeds and links that kv reads. The module `feeds` writes them.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/id.h"
#include "cluster/directory.h"

namespace kvstore::kv {

// The value of such a row of the system shard begins with the fields of a HistoryPin.
inline constexpr std::string_view kFeedRowPrefix = "feed/";
// So does that of a snapshot's pin (kv/tables/pins.h).
inline constexpr std::string_view kPinRowPrefix = "pin/";
// With a keyspace's name, this row exists while the keyspace has a link.
inline constexpr std::string_view kLinkedRowPrefix = "linked/";
// With a keyspace's name, this row has its mvcc::RecordedRanges, from cluster version 4 on.
inline constexpr std::string_view kRecordedRowPrefix = "recorded/";

// Keeps the history of a range from being compacted. A place also covers its shard's descendants.
struct HistoryPin {
    Bytes from{};
    Bytes to{};
    std::uint64_t bytes_max = 0;  // a shard with a larger history ignores the pin
    std::vector<std::pair<ShardId, Revision>> places{};  // the changes after these are needed

    static auto fields(auto& it) { return field_list(it.from, it.to, it.bytes_max, it.places); }
};

// The revision up to which feeds and pins let a shard's history of so many bytes be compacted. It is one
// below their places, as the floor of an archive is.
[[nodiscard]] Revision feed_floor(const cluster::ClusterView& view,
                                  ShardId id,
                                  std::uint64_t bytes);

}  // namespace kvstore::kv
