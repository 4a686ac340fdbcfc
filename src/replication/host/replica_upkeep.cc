#include "replication/host/replica_upkeep.h"

#include <set>
#include <utility>

#include "base/assert.h"

namespace kvstore::replication {
namespace {

void add_members(const RaftGroup& group, NodeId self, Sleepers& sleepers) {
    const raft::ConfState& members = group.configuration();
    for (const auto* const some : {&members.voters, &members.learners}) {
        for (const NodeId node : *some) {
            if (node != self) {
                sleepers.add(node);
            }
        }
    }
}

}  // namespace

// Heartbeats wait behind large values, so timeouts run slower for a peer with such traffic. They
// still run: the peer may hang.
void ReplicaUpkeep::excuse_busy_peers() {
    constexpr std::uint64_t kSlowdown = 5;
    if (settings_.transport == nullptr) {
        return;
    }
    busy_peers_.clear();
    for (const rpc::PeerStatus& peer : settings_.transport->peers()) {
        if (peer.is_connected && peer.has_bulk_traffic) {
            busy_peers_.push_back(peer.id);
        }
    }
    if (!busy_peers_.empty() && ++busy_ticks_ % kSlowdown != 0) {
        for (auto& [id, replica] : replicas_) {
            replica.group->wait_longer_for(busy_peers_);
        }
    }
}

// All groups in one turn, so that what they say to a node leaves in one message.
ReplicaUpkeep::Ticked ReplicaUpkeep::tick() {
    excuse_busy_peers();
    if (shared_.env.clock.now() >= full_pace_until_) {
        shared_.idle_slowdown =
            std::max(settings_.timing.idle_slowdown_min,
                     cluster::idle_slowdown(replicas_.size() * shared_.env.cores.count()));
    }
    KVSTORE_ASSERT(shared_.idle_slowdown > 0);
    const bool includes_idle = ++tick_count_ % shared_.idle_slowdown == 0;
    const std::set<GroupId> active = std::exchange(shared_.active, {});
    if (includes_idle) {
        tick_all_replicas();
    } else {
        for (const GroupId id : active) {
            if (const auto found = replicas_.find(ShardId(id.value())); found != replicas_.end()) {
                tick_replica(found->second);
            }
        }
    }
    return {.includes_idle = includes_idle, .has_active = !active.empty()};
}

bool ReplicaUpkeep::update_withdrawals() {
    return std::exchange(sleepers_.withdrawals, shared_.withdrawals) != shared_.withdrawals;
}

// Another core's copy of the catalogue may change a moment later, so one look would not do.
void ReplicaUpkeep::tick_at_full_pace() {
    full_pace_until_ = shared_.env.clock.now() + std::chrono::seconds(1);
    shared_.idle_slowdown = 1;
    for (auto& [id, replica] : replicas_) {
        replica.maintenance->notice_activity();
    }
}

void ReplicaUpkeep::tick_replica(Replica& replica) {
    if (replica.group->activity().is_active()) {
        replica.maintenance->notice_activity();
        const Index applied = replica.group->shard().applied_index();
        if (std::exchange(replica.ticked_at, applied) != applied) {
            upkeep_pace_.note_change();
        }
    }
    replica.group->tick();
    if (replica.group->is_asleep()) {
        add_members(*replica.group, settings_.self, sleepers_);
    }
}

void ReplicaUpkeep::tick_all_replicas() {
    sleepers_.with.clear();
    asleep_count_ = 0;
    for (auto& [id, replica] : replicas_) {
        tick_replica(replica);
        asleep_count_ += replica.group->is_asleep() ? 1 : 0;
    }
}

void ReplicaUpkeep::release_logs() {
    for (auto& [id, replica] : replicas_) {
        replica.group->release_log();
        if (replica.group->is_leader()) {
            // What is refused now is asked for again.
            static_cast<void>(replica.group->rise_to(shared_.level));
        }
    }
}

std::vector<storage::ChangeLog*> ReplicaUpkeep::tend_replicas() {
    std::vector<storage::ChangeLog*> logs;
    for (auto& [id, replica] : replicas_) {
        if (storage::ChangeLog* const log = replica.group->tend()) {
            logs.push_back(log);
        }
    }
    return logs;
}

}  // namespace kvstore::replication
