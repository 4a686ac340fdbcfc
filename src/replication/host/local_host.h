// A host whose replicas live on the caller's core, so that it can hand them out.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "async/task.h"
#include "base/id.h"
#include "base/status.h"
#include "env/env.h"
#include "replication/host.h"
#include "replication/local_group.h"

namespace kvstore::replication {

class RaftGroup;

// For replication itself, and for the code that puts a node together. Other modules get a Host.
class LocalHost : public Host {
public:
    // Opens every shard folder, recovers the log into them, and is ready.
    // With HostSettings::has_others, a replica whose files or log are damaged or gone is fenced
    // (damaged()), and a log that cannot be read is moved aside, to wal-damaged-<n>/.
    // Errors: kCorruption with the place and the command that helps, also where there are shards
    //         and no log; kIoError, kDiskFull, ...
    static async::Task<Result<std::unique_ptr<LocalHost>>> open(env::Env* env, HostOptions options);

    [[nodiscard]] LocalGroup& route(ShardId shard) override = 0;
    [[nodiscard]] LocalGroup* find_group(ShardId shard) override = 0;
    // The replica itself (strong/raft_group.h); null when there is none.
    [[nodiscard]] virtual RaftGroup* find_raft_group(ShardId shard) = 0;
    // Whether a write of the log has not ended for seconds. It may yet.
    [[nodiscard]] virtual bool is_log_hung() const = 0;
    // Whether any group says so.
    [[nodiscard]] virtual bool gave_up_for_slow_log() const = 0;

    [[nodiscard]] ReplicaStanding standing(ShardId shard) final;
    async::Task<std::optional<std::vector<MemberProgress>>> progress(ShardId shard) final;
    async::Task<void> pause(ShardId shard) final;
    async::Task<void> resume(ShardId shard) final;
};

}  // namespace kvstore::replication
