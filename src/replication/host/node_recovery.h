// How the hosts of a node start: shard folders, then the log, then the groups.
//
// The cores take each step at the same time, and the next begins when all have ended it.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "async/task.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/status.h"
#include "env/env.h"
#include "replication/host/core_recovery.h"
#include "replication/host/replica_set.h"
#include "replication/shard_folder.h"

namespace kvstore::replication {

// Lifetime  In the frame of the coroutine that awaits run().
// Runs on   The main core.
class HostRecovery {
public:
    // As LocalHost::open(), or as open_as_survivor().
    static async::Task<Result<std::unique_ptr<LocalHost>>> open_one_core(env::Env* env,
                                                                         HostOptions options,
                                                                         bool is_survivor);

    // `hosts`: home's alone, or one for each core. `core_of` gives home for a shard without a folder.
    HostRecovery(std::vector<ReplicaSet*> hosts, Callback<env::CoreId(ShardId)> core_of);

    // Errors: as LocalHost::open(). The hosts are to be stopped then.
    async::Task<Status> run(ShardFolders folders);

private:
    using Step = Callback<async::Task<Status>(std::size_t core)>;

    // Errors: of the first core that has one.
    async::Task<Status> on_all(Step step);
    async::Task<bool> is_true_of_any(bool (*holds)(const ReplicaSet& host));
    async::Task<Status> open_shards(ShardFolders folders);
    async::Task<Status> read_log();
    async::Task<Status> begin_new_log(Status why);
    async::Task<Status> hand_out_log();
    async::Task<Status> begin();

    const std::vector<ReplicaSet*> hosts_;
    ReplicaSet& home_;
    Callback<env::CoreId(ShardId)> core_of_;
    std::vector<std::unique_ptr<CoreRecovery>> cores_;
};

}  // namespace kvstore::replication
