// The facts of one core's replicas, copied for the main core.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <vector>

#include "base/id.h"
#include "base/status.h"
#include "cluster/shard_actor.h"
#include "replication/host/replica_set.h"

namespace kvstore::replication {

// Immutable.
struct ReplicaReport {
    ShardStatistics statistics;
    ReplicaStanding standing;
    std::optional<cluster::LedShard> led;
};

// Each field is what the function of its name says on that core.
struct CoreReport {
    std::vector<std::shared_ptr<const ReplicaReport>> replicas;  // by shard
    std::vector<DamagedReplica> damaged;
    Status log_health;
    Status one_history;
    cluster::DiskState disk = cluster::DiskState::kFine;
    std::uint64_t memory_bytes = 0;
    Sleepers sleepers;

    // Null: the core has no replica of the shard.
    [[nodiscard]] const ReplicaReport* find(ShardId shard) const;
};

// Makes a core's reports. The part of an idle replica is recreated once a second, since an engine's
// statistics are not free and a core may have a thousand.
//
// Runs on   The core of its host.
class CoreReporter {
public:
    CoreReporter(const env::Clock& clock, ReplicaSet& host) : clock_(clock), host_(host) {}

    [[nodiscard]] CoreReport make();

private:
    // Applied and durable index, term, leader, health, whether it is paused, and its count of reads.
    using Mark = std::tuple<Index, Index, Term, NodeId, Code, bool, std::uint64_t>;
    struct Kept {
        std::shared_ptr<const ReplicaReport> report;
        Mark mark;
        MonotonicTime due;
    };

    const env::Clock& clock_;
    ReplicaSet& host_;
    std::map<ShardId, Kept> kept_;
};

}  // namespace kvstore::replication
