// Which shards of this node can be neither written nor read by everybody now, because too few of
// their voters can be reached.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "base/callback.h"
#include "base/id.h"
#include "base/status.h"
#include "base/time.h"
#include "replication/host.h"

namespace kvstore::server {

// Lifetime  Owned by the node.
// Runs on   One core.
class LeaderWatch {
public:
    // An election takes less; a shard that never had a leader since the start is told at once.
    static constexpr Duration kTimeout = std::chrono::seconds(4);

    using IsReachable = Callback<bool(NodeId node)>;
    using NameOf = Callback<std::string(NodeId node)>;

    // Names a shard whose replica here is fenced and whose leader has not answered; 0: none.
    void set_unanswered(ShardId shard) { unanswered_ = shard; }

    // Requires: called every now and then, and before status().
    void look(MonotonicTime now,
              const std::vector<replication::ShardStatistics>& shards,
              IsReachable is_reachable);

    // At the last look.
    [[nodiscard]] std::size_t without_leader() const { return missing_.size(); }
    // Errors: kUnavailable: shards have had none for longer than an election takes; says which, and
    //         whose voters are missed.
    [[nodiscard]] Status status(MonotonicTime now, NameOf name_of) const;

private:
    struct Missing {
        MonotonicTime since;
        std::string keyspace;
        std::size_t voters = 0;  // 0: the replica here is fenced
        std::vector<NodeId> unreachable;
    };

    std::map<ShardId, Missing> missing_;
    ShardId unanswered_;
    bool has_looked_ = false;
};

}  // namespace kvstore::server
