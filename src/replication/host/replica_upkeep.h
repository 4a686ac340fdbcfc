// The periodic work on each replica of a core, and its pace: idle replicas get it less often.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/containers/id_map.h"
#include "cluster/idle_pace.h"
#include "replication/host.h"
#include "replication/strong/maintenance.h"
#include "replication/strong/raft_group.h"

namespace kvstore::replication {

struct Replica {
    ShardDescription description;
    std::unique_ptr<RaftGroup> group;
    std::unique_ptr<Maintenance> maintenance;
    Index ticked_at{};  // what it had applied at its last tick while active
};

// What NodeWatch needs to know of the groups.
struct Sleepers {
    std::vector<NodeId> with;  // the nodes with which groups sleep; each once
    std::uint64_t withdrawals = 0;

    void add(NodeId node) {
        if (std::ranges::find(with, node) == with.end()) {
            with.push_back(node);
        }
    }
};

// Lifetime    Owned by the core's ReplicaSet, which calls it from its loops.
// Runs on     One core. No call suspends.
// Invariants  GroupShared::idle_slowdown is at least 1
class ReplicaUpkeep {
public:
    struct Ticked {
        bool includes_idle = false;
        bool has_active = false;
    };

    ReplicaUpkeep(GroupShared& shared,
                  const HostSettings& settings,
                  IdMap<ShardId, Replica>& replicas)
        : shared_(shared), settings_(settings), replicas_(replicas) {}

    Ticked tick();
    // For a second, idle replicas get every tick.
    void tick_at_full_pace();
    // Copies GroupShared::withdrawals to sleepers(). Returns: whether it has changed.
    bool update_withdrawals();
    // These three are as of the last tick.
    [[nodiscard]] const Sleepers& sleepers() const { return sleepers_; }
    [[nodiscard]] std::int64_t asleep_count() const { return asleep_count_; }
    [[nodiscard]] bool has_bulk_traffic(NodeId peer) const {
        return std::ranges::find(busy_peers_, peer) != busy_peers_.end();
    }

    // Starts a round of the slower work. Returns: whether release_logs() and tend_replicas() are due.
    bool begin_round() { return upkeep_pace_.is_due_with(shared_.idle_slowdown); }
    // Makes them due in the next rounds.
    void note_change() { upkeep_pace_.note_change(); }
    void release_logs();
    // Returns: their history files.
    std::vector<storage::ChangeLog*> tend_replicas();

private:
    void excuse_busy_peers();
    void tick_replica(Replica& replica);
    void tick_all_replicas();

    GroupShared& shared_;
    const HostSettings& settings_;
    IdMap<ShardId, Replica>& replicas_;
    Sleepers sleepers_;
    std::int64_t asleep_count_ = 0;
    std::vector<NodeId> busy_peers_;
    std::uint64_t busy_ticks_ = 0;
    std::uint64_t tick_count_ = 0;
    MonotonicTime full_pace_until_;
    cluster::IdlePace upkeep_pace_;
};

}  // namespace kvstore::replication
