// What a replica knows about its shard as a cache. None of it is logged or stored, and none of it
// decides what a command does.
#pragma once

#include <cstdint>
#include <span>

#include "base/callback.h"
#include "mvcc/cache/cache_options.h"
#include "mvcc/cache/cache_usage.h"
#include "mvcc/cache/read_table.h"

namespace kvstore::mvcc {

// Runs on  The core of its shard.
struct ShardCache {
    CacheOptions options;  // with this shard's share of the limit
    CacheUsage usage;
    ReadTable reads;  // filled while the replica leads
    std::uint64_t evicted_count = 0;
    bool is_full = false;  // it leads, is above the limit, and has no key to evict
    // Called after each change of `usage`, in the middle of a command.
    Callback<void()> on_usage_change;

    void note_reads(std::span<const std::uint64_t> key_hashes,
                    std::uint64_t now_ms,
                    std::uint64_t key_count) {
        if (options.tracks_reads()) {
            using Keep = ReadTable::Keep;
            const Keep keep = is_lfu(options.policy) ? Keep::kFrequent : Keep::kRecent;
            reads.add(key_hashes, now_ms, key_count, keep);
        }
    }
};

}  // namespace kvstore::mvcc
