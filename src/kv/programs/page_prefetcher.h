// Reads ahead the pages of collections that a program across shards goes through.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "async/task.h"
#include "base/bytes.h"
#include "kv/shard/shard_client.h"

namespace kvstore::kv {

// Pages are numbered in the order of their creation, so a block of numbers is mostly in use.
//
// Lifetime  One attempt of a program. The condition on each header validates its pages.
// Runs on   One core.
class PagePrefetcher {
public:
    PagePrefetcher(ShardClient& reader, const CallContext& context, const Keyspace& keyspace)
        : reader_(reader), context_(context), keyspace_(keyspace) {}

    // Returns: the page, if it was read ahead or its block is worth reading now. Otherwise, and
    //          after any error, the caller reads it alone.
    async::Task<std::optional<OwnedRecord>> take(ByteView page_key);

private:
    struct Collection {
        std::size_t miss_count = 0;
        std::uint64_t block_pages = kBlockPagesMax;
    };

    static constexpr std::uint64_t kBlockPagesMax = 256;

    async::Task<void> read_block(ByteView page_key);

    ShardClient& reader_;
    const CallContext& context_;
    const Keyspace& keyspace_;
    std::map<std::uint64_t, Collection> collections_;  // by id
    std::map<Bytes, OwnedRecord, std::less<>> pages_;  // that are not taken yet
    std::size_t bytes_ = 0;                            // of those
    std::size_t hit_count_ = 0;
};

}  // namespace kvstore::kv
