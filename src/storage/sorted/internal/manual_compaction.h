// A compaction of all files that an operator has asked for.
//
// It may wait for a long time behind the compactions of other databases, and notices a cancellation
// only when it runs. The caller then gets its answer without it.
#pragma once

#include <atomic>

#include "async/sync.h"
#include "async/task.h"
#include "base/status.h"
#include "env/env.h"
#include "storage/sorted/internal/database.h"

namespace kvstore::storage::sorted {

// Lifetime  Owned by the database's owner. stop() before the database closes.
// Runs on   The engine's core.
class ManualCompaction {
public:
    ManualCompaction(env::Env& env, Database& database)
        : env_(env), database_(database), call_(env.scheduler) {}

    // Requires: no other run() is under way.
    // Errors:   kDiskFull, kCorruption, kIoError; kUnavailable: it was cancelled.
    async::Task<Status> run(Rewrite rewrite);
    void cancel();
    // Requires: run() has returned.
    async::Task<void> stop();

private:
    async::Task<void> call(Rewrite rewrite);
    async::Task<Status> wait_for_call();

    env::Env& env_;
    Database& database_;
    bool is_cancelled_ = false;
    std::atomic<bool> is_call_cancelled_{false};  // RocksDB reads it
    Status outcome_;                              // of the last call
    async::Gate call_;
};

}  // namespace kvstore::storage::sorted
