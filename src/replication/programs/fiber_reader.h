// Reads a replica from a fiber, which waits for the disk and yields to other work.
#pragma once

#include <cstdint>
#include <optional>

#include "async/fiber.h"
#include "base/callback.h"
#include "base/status.h"
#include "env/env.h"
#include "mvcc/programs/leaf_read_ahead.h"
#include "replication/local_replica.h"

namespace kvstore::replication {

// A function that answers false, kMustWait or nullopt has set failure().
//
// Runs on  The replica's core, on the fiber.
class FiberReader {
public:
    // `check` is called after each wait, and says whether the replica may still be used.
    FiberReader(env::Env& env,
                LocalReplica& replica,
                async::Fiber& fiber,
                Callback<Status()> check);
    FiberReader(const FiberReader&) = delete;
    FiberReader& operator=(const FiberReader&) = delete;
    ~FiberReader();

    [[nodiscard]] LocalReplica& replica() const { return replica_; }
    [[nodiscard]] const Status& failure() const { return failure_; }
    // Keeps the first failure. Returns: whether there is none.
    bool note(const Status& status);
    void forget_failure() { failure_ = {}; }

    // Yields once in a while. All readers of a core share the steps of one turn.
    bool keep_running(std::uint64_t steps);
    [[nodiscard]] std::uint64_t yield_count() const { return yield_count_; }
    bool await(async::Task<void> task);
    bool await(async::Task<Status> task);
    // Fails with `late` after `timeout`.
    bool wait_while(Callback<bool()> holds, Duration timeout, const Status& late);
    // Until the replica is not in the middle of a long command.
    bool wait_for_whole_state();

    // The newest record, even if it has expired or is locked. It lasts until the next call.
    storage::Lookup find(ByteView key, mvcc::Record& record);
    std::optional<mvcc::ScanPage> scan(const mvcc::ScanRequest& request);

private:
    bool resume(const Status& status);
    storage::Lookup find_in_memory(ByteView key, mvcc::Record& record);
    storage::Lookup load(ByteView key, mvcc::Record& record);

    env::Env& env_;
    LocalReplica& replica_;
    async::Fiber& fiber_;
    Callback<Status()> check_;
    Status failure_;
    std::uint64_t steps_ = 0;  // since it has last yielded
    std::uint64_t yield_count_ = 0;
    Bytes loaded_;
    mvcc::LeafReadAhead read_ahead_;
};

}  // namespace kvstore::replication
