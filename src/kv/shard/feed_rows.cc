#include "kv/shard/feed_rows.h"

#include <algorithm>

#include "base/fields.h"
#include "kv/planted_bugs.h"
#include "kv/types/lineage.h"

namespace kvstore::kv {
namespace {

constexpr Revision kNoFloor{UINT64_MAX};

Revision floor_of(const HistoryPin& pin,
                  const cluster::ShardMap& map,
                  const cluster::ShardRecord& shard) {
    Revision floor = kNoFloor;
    for (const auto& [id, revision] : pin.places) {
        if (id == shard.id) {
            floor = std::min(floor, Revision(std::max<std::uint64_t>(revision.value(), 1) - 1));
            continue;
        }
        // Of two shards with a key in common, the one with the higher id is the descendant.
        const cluster::ShardRecord* const older = id < shard.id ? map.find(id) : nullptr;
        if (older != nullptr && older->keyspace == shard.keyspace &&
            overlaps(older->range_start, older->range_end, shard.range_start, shard.range_end)) {
            return {};
        }
    }
    return floor;
}

}  // namespace

Revision feed_floor(const cluster::ClusterView& view, ShardId id, std::uint64_t bytes) {
    const cluster::ShardRecord* const shard = view.map->find(id);
    if (shard == nullptr || planted_bug(bugs::kFeedPinIgnored)) {
        return kNoFloor;
    }
    Revision floor = kNoFloor;
    const auto& rows = view.rows.rows;
    for (const std::string_view prefix : {kFeedRowPrefix, kPinRowPrefix}) {
        auto row = std::ranges::lower_bound(
            rows, prefix, {}, [](const auto& each) { return ByteView(each.first); });
        for (; row != rows.end() && row->first.starts_with(prefix); ++row) {
            Decoder from(row->second);
            HistoryPin pin;
            take_field(from, pin);
            if (from.ok() && bytes <= pin.bytes_max &&
                overlaps(pin.from, pin.to, shard->range_start, shard->range_end)) {
                floor = std::min(floor, floor_of(pin, *view.map, *shard));
            }
        }
    }
    return floor;
}

}  // namespace kvstore::kv
