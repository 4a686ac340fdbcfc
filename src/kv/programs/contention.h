// What a core remembers of conflicts between programs across shards, and the advisory locks that it takes to
// avoid more (kv/shard/advisory_lock_table.h).
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"
#include "kv/shard/shard_client.h"

namespace kvstore::kv {

// Equal on all nodes.
[[nodiscard]] std::uint64_t hash_of_key(const Keyspace& keyspace, ByteView key);

// What an attempt does before it reads. Each includes the one before it.
enum class Precaution : std::uint8_t {
    kNone,
    kAdvisoryLock,  // against other programs across shards
    kReadLock,      // against all writers
};

// The keys that have had conflicts recently. A key may push out another.
//
// Runs on  One core.
class ContendedKeys {
public:
    static constexpr Duration kAdvisoryLockMemory = std::chrono::seconds(1);
    // Nothing shows that a read lock is still needed, so it is soon tried without.
    static constexpr Duration kReadLockMemory = std::chrono::milliseconds(100);

    void note(std::span<const std::uint64_t> hashes, Precaution needed, MonotonicTime now);
    [[nodiscard]] Precaution needed_for(std::uint64_t hash, MonotonicTime now) const;

    // The leader that gives advisory locks has failed to respond, so none is asked for until then.
    MonotonicTime advisory_locks_paused_until;

private:
    struct Entry {
        std::uint64_t hash = 0;
        MonotonicTime advisory_lock_until;
        MonotonicTime read_lock_until;
    };

    std::array<Entry, 256> entries_{};  // by hash
};

// One advisory lock, from the leader of a keyspace's first shard. Its destruction ends the advisory lock.
//
// Lifetime  Inside the gate of its core.
class AdvisoryLock {
public:
    explicit AdvisoryLock(ShardClient& client) : client_(client) {}
    AdvisoryLock(const AdvisoryLock&) = delete;
    AdvisoryLock& operator=(const AdvisoryLock&) = delete;
    ~AdvisoryLock();

    // Returns without an advisory lock if none can be had. Requires: the keyspace is not dropped; one call.
    async::Task<void> take(const Keyspace* keyspace,
                           std::vector<std::uint64_t> hashes,
                           ContendedKeys* contended);

private:
    ShardClient& client_;
    ShardId shard_;  // 0: it has not asked
    std::uint64_t id_ = 0;
};

}  // namespace kvstore::kv
