// Finds the shards that held a keyspace's keys in the past, through the parents of today's shards.
//
// In a keyspace that has never split, each of these is the same as Keyspace::overlapping().
// All require a keyspace that is not dropped. An empty `to` means: to the last key.
#pragma once

#include <cstdint>
#include <vector>

#include "kv/types/keyspace.h"
#include "kv/types/position.h"

namespace kvstore::kv {

struct ShardAt {
    ShardHandle shard;
    Result<Position::Place> place;  // or the error of Position::place_of()
};

// The shards of a range that a position names, in the order of their keys. Where it stands at the
// last revision of a parent, the children stand for that parent.
// Errors: kCompacted: one was removed. kMoved: it names shards that this core does not know yet.
//         kInvalidArgument: it was taken for another range.
Result<std::vector<ShardAt>> shards_at(const Keyspace& keyspace,
                                       const Position& position,
                                       ByteView from,
                                       ByteView to,
                                       const Options& options);

// The shards of a range that were open at a date, in the order of their keys.
// Errors: kCompacted: one was removed.
Result<std::vector<ShardHandle>> shards_at_time(const Keyspace& keyspace,
                                                ByteView from,
                                                ByteView to,
                                                std::uint64_t date_ms);

// The shard that shows `key` as of `*revision`; 0 is the newest. After a merge, it may raise the
// revision to a later one at which the key was the same.
// Errors: kCompacted: the shard was removed.
Result<ShardHandle> shard_at_revision(const Keyspace& keyspace, ByteView key, Revision* revision);

[[nodiscard]] inline bool overlaps(ByteView from,
                                   ByteView to,
                                   ByteView other_from,
                                   ByteView other_to) {
    return (to.empty() || other_from < to) && (other_to.empty() || from < other_to);
}

// The answer for a past whose shard was removed.
[[nodiscard]] inline Status parent_removed_status() {
    return {Code::kCompacted,
            "the history from before a split or merge is no longer retained; read the keys again"};
}

}  // namespace kvstore::kv
