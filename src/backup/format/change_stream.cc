// The shards of a change stream, through splits and merges.
//
// Of two shards with a key in common, the later one is a descendant of the other.
#include <algorithm>
#include <map>
#include <utility>

#include "backup/format/index.h"
#include "kv/types/lineage.h"

namespace kvstore::backup {

bool ChangeStream::add_children(const kv::Keyspace& newest) {
    std::vector<kv::ShardHandle> children = newest.all_shards();
    const ShardId known = std::ranges::max(shards, {}, &Shard::id).id;
    std::erase_if(children, [known](const kv::ShardHandle& shard) { return shard->id() <= known; });
    std::ranges::sort(children, {}, &kv::KeyspaceShard::id);
    std::vector<Shard> grown = shards;
    for (const kv::ShardHandle& child : children) {
        for (const cluster::ShardParent& parent : child->resharding().parents) {
            const auto closed = std::ranges::find(grown, parent.id, &Shard::id);
            if (closed == grown.end() || closed->archived > parent.last) {
                return false;
            }
            if (!closed->is_closed()) {
                closed->lineage.last = parent.last;
                closed->lineage.first_child = grown.size();
            }
        }
        const Revision first = child->resharding().first_revision();
        grown.push_back({.id = child->id(),
                         .range_start = child->range_start(),
                         .archived = first,
                         .lineage = {.range_end = child->range_end(), .first = first}});
    }
    shards = std::move(grown);
    return true;
}

std::vector<std::size_t> ChangeStream::open_places(std::size_t count) const {
    std::vector<std::size_t> places;
    for (std::size_t place = 0; place < count; ++place) {
        if (!shards[place].is_closed() || shards[place].lineage.first_child >= count) {
            places.push_back(place);
        }
    }
    std::ranges::sort(
        places, {}, [this](std::size_t place) { return ByteView(shards[place].range_start); });
    return places;
}

std::vector<std::size_t> ChangeStream::ancestry_of(std::size_t place) const {
    const Shard& own = shards[place];
    std::vector<std::size_t> places{place};
    while (place-- > 0) {
        const Shard& other = shards[place];
        if (other.is_closed() && kv::overlaps(own.range_start,
                                              own.lineage.range_end,
                                              other.range_start,
                                              other.lineage.range_end)) {
            places.push_back(place);
        }
    }
    return places;
}

std::vector<kv::ShardPoint> ChangeStream::arrange(const std::vector<ShardId>& ids,
                                                  const std::vector<kv::ShardPoint>& points) const {
    std::map<ShardId, std::size_t> places;
    for (const Shard& shard : shards) {
        places.emplace(shard.id, places.size());
    }
    std::vector<kv::ShardPoint> arranged;
    for (std::size_t i = 0; i < points.size(); ++i) {
        const auto found = places.find(ids[i]);
        if (found == places.end()) {
            return {};
        }
        arranged.resize(std::max(arranged.size(), found->second + 1));
        arranged[found->second] = points[i];
    }
    return open_places(arranged.size()).size() == points.size() ? arranged
                                                                : std::vector<kv::ShardPoint>();
}

}  // namespace kvstore::backup
