// Keeps a shard of a cache within its limit. Every replica counts its bytes. The leader also evicts
// keys, and makes writes wait or fail when that is not enough. docs/internals/cache.md has the design.
#pragma once

#include <cstdint>
#include <memory>

#include "async/task.h"
#include "base/callback.h"
#include "base/status.h"
#include "base/time.h"
#include "env/worker.h"
#include "mvcc/cache/shard_cache.h"
#include "replication/local_group.h"
#include "replication/replica/lock_queue.h"

namespace kvstore::replication {

// It has no timer, and does nothing for a shard that is not a cache.
//
// Lifetime  Owned beside its group, which applies nothing after the keeper has ended. stop()
//           before destruction.
// Runs on   The core of its group.
class CacheKeeper {
public:
    CacheKeeper(env::Env& env, LocalGroup& group, LockQueue& writes, Callback<bool()> is_leader);
    CacheKeeper(const CacheKeeper&) = delete;
    CacheKeeper& operator=(const CacheKeeper&) = delete;
    ~CacheKeeper();

    // Follows the shard's options and its leadership. To be called several times a second.
    void tick(mvcc::CacheOptions options);
    void request_stop() { worker_.request_stop(); }
    // Suspends: until its work has ended.
    async::Task<void> stop() { return worker_.stop(); }

private:
    struct Search;
    using CachePtr = std::shared_ptr<mvcc::ShardCache>;
    using SearchPtr = std::shared_ptr<Search>;

    void on_usage_change();
    void update_room();
    // How much to evict now; 0: nothing.
    [[nodiscard]] std::uint64_t excess_bytes() const;
    [[nodiscard]] bool has_work();

    async::Task<void> work();
    async::Task<Result<mvcc::CacheRows>> read_rows(mvcc::CacheRowKind kind, Bytes from);
    async::Task<Status> count_slice(CachePtr cache);
    async::Task<Status> search_and_evict(CachePtr cache, SearchPtr search);
    void pick_victims(mvcc::CacheRows slice, Search& search);
    async::Task<Status> evict(SearchPtr search);

    env::Env& env_;
    LocalGroup& group_;
    LockQueue& writes_;
    Callback<bool()> is_leader_;
    env::Worker worker_;

    CachePtr cache_;    // null: the shard is not a cache
    SearchPtr search_;  // null: it does not lead, or its policy evicts nothing
    // Writes wait above it. It is 110 % of the limit, unless the shard was found larger than that.
    std::uint64_t ceiling_bytes_ = UINT64_MAX;
    MonotonicTime paused_until_;
    bool is_working_ = false;
};

}  // namespace kvstore::replication
