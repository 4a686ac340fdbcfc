// The operating system as one RocksDB sees it: as usual, but for its pause after a failed job.
//
// RocksDB sleeps for a second on the thread of a flush or a compaction that failed, and all engines
// of a process share these threads. On a full disk each shard would cost every other a second.
#pragma once

#include <atomic>

#include <rocksdb/env.h>

namespace kvstore::storage::lsm {

// Lifetime  Longer than the database that uses it.
// Runs on   Any thread.
class RocksEnv final : public rocksdb::EnvWrapper {
public:
    RocksEnv();

    // The calling thread does flushes, and makes no pause: RocksDB does not repeat a flush by
    // itself. It repeats a compaction, so that pause stays.
    static void note_flush_thread();
    // Ends the pause that is under way, and all later ones.
    void end_pauses() { has_ended_.store(true); }

    void SleepForMicroseconds(int microseconds) override;

private:
    std::atomic<bool> has_ended_{false};
};

}  // namespace kvstore::storage::lsm
