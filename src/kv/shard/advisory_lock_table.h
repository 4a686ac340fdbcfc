// Lets transactions that keep conflicting run one after another, wherever they run.
//
// An advisory lock is not replicated, it expires after a timeout, and it blocks only
// other requests for a lock. The conditions of each transaction still decide whether it commits.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/level.h"
#include "base/time.h"
#include "env/env.h"
#include "env/timer.h"
#include "kv/shard/shard_call.h"

namespace kvstore::kv {

inline constexpr Level kAdvisoryLockLevel{4};

// Waits for a lock on the keys. Without keys, it ends the lock of this id.
struct TakeAdvisoryLock {
    struct Response {
        bool has_waited = false;
    };
    [[nodiscard]] static ReadPolicy policy() { return {.target = ReadPolicy::Target::kLeader}; }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    std::uint64_t id = 0;
    std::vector<std::uint64_t> key_hashes{};
};

// The locks that the leaders on one core have granted or queued.
//
// Lifetime    Owned by its ShardClient. All waiting requests must complete before it is destroyed.
// Runs on     One core.
// Invariants  locks with a common key begin in the order of their requests
class AdvisoryLockTable {
public:
    static constexpr Duration kLockDurationMax = std::chrono::milliseconds(250);
    static constexpr Duration kWaitMax = std::chrono::milliseconds(800);
    // Further locks begin at once, and are not noted.
    static constexpr std::size_t kLocksMax = 256;

    explicit AdvisoryLockTable(env::Env& env) : env_(env), timer_(env.clock) {}

    // Suspends: until the earlier locks with a common key have ended, or for kWaitMax.
    // Returns:  whether there was such a lock.
    async::Task<bool> take(std::uint64_t id, std::vector<std::uint64_t> key_hashes);
    // Also ends a wait. An unknown id is ignored.
    void end(std::uint64_t id);

private:
    struct AdvisoryLock {
        std::uint64_t id = 0;
        std::vector<std::uint64_t> key_hashes;   // sorted
        async::OneShot<bool>* waiter = nullptr;  // null: it has begun
        MonotonicTime deadline;                  // of its wait, or of the lock
    };

    void grant_due_locks();

    env::Env& env_;
    std::vector<AdvisoryLock> locks_;  // in the order of their requests
    env::Timer timer_;                 // runs while one waits
};

}  // namespace kvstore::kv
