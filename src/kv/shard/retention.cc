#include "kv/shard/retention.h"

#include <algorithm>

#include "base/fields.h"
#include "kv/planted_bugs.h"
#include "kv/types/lineage.h"

namespace kvstore::kv {
namespace {

constexpr Revision kNoFloor{UINT64_MAX};

Revision floor_of(const RetentionHold& pin,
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

Revision feed_floor(const cluster::ClusterView& view, ShardId id, std::uint64_t bytes) {
    const cluster::ShardRecord* const shard = view.map->find(id);
    if (shard == nullptr || planted_bug(bugs::kFeedPinIgnored)) {
        return kNoFloor;
    }
    Revision floor = kNoFloor;
    for (const std::string_view prefix : {kFeedRowPrefix, kPinRowPrefix}) {
        for (const auto& [key, value] : view.rows.with_prefix(prefix)) {
            Decoder from(value);
            RetentionHold pin;
            take_field(from, pin);
            if (from.ok() && bytes <= pin.bytes_max &&
                overlaps(pin.from, pin.to, shard->range_start, shard->range_end)) {
                floor = std::min(floor, floor_of(pin, *view.map, *shard));
            }
        }
    }
    return floor;
}

}  // namespace

Revision history_floor(const cluster::ClusterView& view, ShardId id, std::uint64_t bytes) {
    const auto floors = decode_fields<HistoryFloors>(
        view.rows.find(kHistoryFloorsKey).value_or(Bytes()), kHistoryFloorsKey);
    const Revision of_feeds = feed_floor(view, id, bytes);
    if (!floors.ok() || bytes > floors->bytes_max) {
        return of_feeds;
    }
    const auto found = std::ranges::find(floors->shards, id, &std::pair<ShardId, Revision>::first);
    return found != floors->shards.end() ? std::min(found->second, of_feeds) : Revision();
}

async::Task<void> wait_until_archived(CoreContext* core,
                                      ShardId id,
                                      Revision revision,
                                      async::Deadline deadline) {
    constexpr Duration kBetweenFloors = std::chrono::milliseconds(100);
    // A floor is one below the archived revision.
    while (revision != Revision() &&
           history_floor(*core->view(), id, 0).value() < revision.value() - 1 &&
           !deadline.has_passed(core->env().clock.now()) && !core->is_refusing()) {
        co_await core->env().clock.sleep(kBetweenFloors);
    }
}

}  // namespace kvstore::kv
