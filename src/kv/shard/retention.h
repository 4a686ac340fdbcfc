// How feeds, pins and backups keep history from being compacted. They store these records in the
// system shard, so a read lock applies from a node's start on, before the service that wrote it runs.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/id.h"
#include "cluster/directory.h"
#include "kv/context/core_context.h"

namespace kvstore::kv {

// The value of such a row of the system shard begins with the fields of a RetentionHold.
inline constexpr std::string_view kFeedRowPrefix = "feed/";
// So does that of a snapshot's pin (kv/tables/pins.h).
inline constexpr std::string_view kPinRowPrefix = "pin/";

// Keeps the history of a range from being compacted. A place also covers its shard's descendants.
struct RetentionHold {
    Bytes from{};
    Bytes to{};
    std::uint64_t bytes_max = 0;  // a shard with a larger history ignores the pin
    std::vector<std::pair<ShardId, Revision>> places{};  // the changes after these are needed

    static auto fields(auto& it) { return field_list(it.from, it.to, it.bytes_max, it.places); }
};

// While this row is in the system shard, history waits for the archive.
inline constexpr std::string_view kHistoryFloorsKey = "backup/floors";
struct HistoryFloors {
    std::uint64_t bytes_max = 0;  // a larger history does not wait
    // How far each may be compacted. Other shards keep everything.
    std::vector<std::pair<ShardId, Revision>> shards{};

    static auto fields(auto& it) { return field_list(it.bytes_max, it.shards); }
};

// The revision up to which all of them let a shard's history of so many bytes be compacted. It is
// one below the first revision that they need.
[[nodiscard]] Revision history_floor(const cluster::ClusterView& view,
                                     ShardId id,
                                     std::uint64_t bytes);

// Suspends: while history waits for the archive or a feed to take `revision`, until `deadline` at
// most.
async::Task<void> wait_until_archived(CoreContext* core,
                                      ShardId id,
                                      Revision revision,
                                      async::Deadline deadline);

}  // namespace kvstore::kv
