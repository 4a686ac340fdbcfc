#include "kv/types/lineage.h"

#include <algorithm>
#include <set>
#include <utility>

namespace kvstore::kv {

namespace {

std::vector<cluster::ShardParent> parents_within(const KeyspaceShard& shard,
                                                 ByteView from,
                                                 ByteView to) {
    std::vector<cluster::ShardParent> parents = shard.resharding().parents;
    std::erase_if(parents, [from, to](const cluster::ShardParent& parent) {
        return !overlaps(from, to, parent.range_start, parent.range_end);
    });
    return parents;
}

// Goes from the open shards of a range to their parents, as long as `needs_parents` says so.
template <typename NeedsParents>
Result<std::vector<ShardHandle>> walk_back(const Keyspace& keyspace,
                                           ByteView from,
                                           ByteView to,
                                           NeedsParents needs_parents) {
    std::vector<ShardHandle> left = keyspace.overlapping(from, to);
    std::vector<ShardHandle> found;
    std::set<ShardId> visited;
    while (!left.empty()) {
        ShardHandle shard = std::move(left.back());
        left.pop_back();
        if (shard->resharding().parents.empty() || !needs_parents(*shard)) {
            found.push_back(std::move(shard));
            continue;
        }
        for (const cluster::ShardParent& parent : parents_within(*shard, from, to)) {
            ShardHandle closed = keyspace.find_closed(parent.id);
            if (closed == nullptr) {
                return parent_removed_status();
            }
            if (visited.insert(parent.id).second) {
                left.push_back(std::move(closed));
            }
        }
    }
    std::ranges::sort(
        found, {}, [](const ShardHandle& shard) { return ByteView(shard->range_start()); });
    return found;
}

const Position::Place* find_place_of(const Position& position, ShardId shard) {
    const auto found = std::ranges::find(position.places, shard, &Position::Place::shard);
    return found != position.places.end() ? &*found : nullptr;
}

}  // namespace

Result<std::vector<ShardAt>> shards_at(const Keyspace& keyspace,
                                       const Position& position,
                                       ByteView from,
                                       ByteView to,
                                       const Options& options) {
    if (keyspace.may_have_split()) {
        const Status origin = position.place_of(keyspace, ShardId(), options).status();
        KVSTORE_TRY_OK(origin.code() == Code::kCompacted ? origin : Status());
        for (const Position::Place& place : position.places) {
            KVSTORE_TRY_OK(keyspace.is_too_new(place.shard) ? mvcc::moved_status() : Status());
        }
    }
    const auto is_at_start = [&](const KeyspaceShard& shard) {
        const std::vector<cluster::ShardParent> parents = parents_within(shard, from, to);
        return !parents.empty() && std::ranges::all_of(parents, [&](const auto& parent) {
            const Position::Place* const place = find_place_of(position, parent.id);
            return place != nullptr && place->revision == parent.last;
        });
    };
    KVSTORE_TRY(std::vector<ShardHandle> shards,
                walk_back(keyspace, from, to, [&](const KeyspaceShard& shard) {
                    return find_place_of(position, shard.id()) == nullptr && !is_at_start(shard);
                }));
    std::vector<ShardAt> found;
    for (ShardHandle& shard : shards) {
        if (!found.empty() && found.back().shard->range_end() != shard->range_start()) {
            return Status(Code::kInvalidArgument,
                          "the position was taken for another range of keys");
        }
        const auto named = position.place_of(keyspace, shard->id(), options);
        Result<Position::Place> place =
            named.ok() ? Result<Position::Place>(**named) : named.status();
        if (!named.ok() && is_at_start(*shard)) {
            place = Position::Place{.shard = shard->id(),
                                    .revision = shard->resharding().first_revision()};
        }
        found.push_back({.shard = std::move(shard), .place = std::move(place)});
    }
    return found;
}

Result<std::vector<ShardHandle>> shards_at_time(const Keyspace& keyspace,
                                                ByteView from,
                                                ByteView to,
                                                std::uint64_t date_ms) {
    return walk_back(keyspace, from, to, [date_ms](const KeyspaceShard& shard) {
        return date_ms < shard.resharding().born_ms;
    });
}

Result<ShardHandle> shard_at_revision(const Keyspace& keyspace, ByteView key, Revision* revision) {
    ShardHandle shard = keyspace.shard_of(key);
    while (*revision != Revision() && *revision < shard->resharding().first_revision()) {
        const cluster::ShardParent parent = parents_within(*shard, key, Bytes(key) + '\0').at(0);
        // The other parent of a merge was further. This one's keys stayed as they were.
        if (*revision >= parent.last) {
            *revision = shard->resharding().first_revision();
            break;
        }
        shard = keyspace.find_closed(parent.id);
        if (shard == nullptr) {
            return parent_removed_status();
        }
    }
    return shard;
}

}  // namespace kvstore::kv
