// Compares what the replicas of a shard hold: at equal applied indexes they have equal digests; and
// in the end there are as many as there should be.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/id.h"
#include "replication/local_group.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation::internal {

// Lifetime  Of one run.
class ReplicaWatch {
public:
    // Looks at every replica as it stands between two turns. Returns: what differs, or takes no
    // part though its disk never had a fault; empty: nothing.
    std::string look(Fleet& fleet);
    // Whether every replica that a node has is one that its shard's leader counts, takes part, and
    // has the same applied index as that; and whether each shard has all its copies.
    // Returns: one that is not so, for people; empty: there is none.
    [[nodiscard]] static std::string find_unsettled(Fleet& fleet);
    // What a node's engines hold passes their own check.
    static std::string verify(Fleet& fleet);
    // Checks each working replica on each core. Returns: the first finding; empty: there is none.
    using Check = std::string (*)(const std::string& name, replication::LocalGroup& group);
    static std::string find_in_replicas(Fleet& fleet, Check check);

    [[nodiscard]] std::uint64_t compared_count() const { return compared_count_; }

private:
    struct Seen {
        mvcc::ShardState state;
        std::string node;
    };

    // Of each shard, by applied index; the oldest leave first.
    std::map<ShardId, std::map<Index, Seen>> seen_;
    std::uint64_t compared_count_ = 0;
};

}  // namespace kvstore::simulation::internal
