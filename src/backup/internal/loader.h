// Fills one shard of a keyspace that is being restored.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "backup/internal/backup_catalog.h"
#include "backup/internal/merge.h"

namespace kvstore::backup {

// Lifetime  Within what it is given. It keeps its progress in the job's record.
class Loader {
public:
    struct Goal {
        kv::KeyspaceHandle keyspace;
        ShardId shard;
        std::map<std::uint64_t, ErasedKeys> erased;  // for each shard of the plan's data objects
        std::int64_t clock_ahead_ms = 0;             // of the shard that was archived
        // The shard's share of a cache limit that may be newer than the restore point; 0: none.
        std::uint64_t uncertain_cache_bytes_max = 0;
    };

    Loader(kv::Kv& kv, StepRunner& steps, JobRecord& record, Goal goal);

    // Steps that the record counts as done are merged again, and not sent. If rows are then
    // missing, it resets that count and returns ok without counting the shard as done.
    // Errors: kCorruption: the backup or the new shard has a wrong digest. kDiskFull, kMemoryFull.
    //         kUnimplemented: it holds a collection, and the cluster is below level 3.
    async::Task<Status> fill(Merge* merge);

private:
    // Runs off the core while earlier commands complete, so it must not use `failure_`.
    void take(const mvcc::PackedRow& row, const ErasedKeys& erased);
    [[nodiscard]] Status check_level() const;
    async::Task<Status> send_all(Merge* merge);
    async::Task<void> send_in_turn(Bytes batch, std::multiset<std::uint64_t>::iterator step);
    async::Task<Status> send(Bytes batch);
    async::Task<Status> put_leaderless(const std::vector<mvcc::Operation>* writes);
    async::Task<Status> compare_digest();
    async::Task<Status> remove_later_cache_limit();

    kv::Kv& kv_;
    StepRunner& steps_;
    JobRecord& record_;
    const Goal goal_;
    const Bytes prefix_;
    const std::int64_t later_ms_;  // by so much the ends of keys move
    Version began_;

    std::vector<Bytes> batches_;  // packed rows, each for one command
    std::size_t batch_rows_ = 0;
    std::uint64_t digest_ = 0;
    std::uint64_t key_count_ = 0;    // without pages
    std::uint64_t cache_bytes_ = 0;  // without index entries
    bool has_collections_ = false;
    bool has_level_4_header_ = false;
    async::Semaphore sending_;
    std::multiset<std::uint64_t> unsent_steps_;  // of the merge, once for each command under way
    Status failure_;
};

}  // namespace kvstore::backup
