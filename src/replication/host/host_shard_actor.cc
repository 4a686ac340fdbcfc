#include "replication/host/host_shard_actor.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "replication/planted_bugs.h"
#include "replication/strong/raft_group.h"

namespace kvstore::replication {
namespace {

void add_all(std::vector<NodeId>& to, const std::vector<NodeId>& from) {
    to.insert(to.end(), from.begin(), from.end());
}

void make_set(std::vector<NodeId>& nodes) {
    std::ranges::sort(nodes);
    const auto repeated = std::ranges::unique(nodes);
    nodes.erase(repeated.begin(), repeated.end());
}

bool has(const std::vector<NodeId>& nodes, NodeId node) {
    return std::ranges::find(nodes, node) != nodes.end();
}

// Whether a learner's vote would hold nothing up: it lacks no more than `near` entries, and all of
// them are on their way. Those that the leader has yet to read back, or that are no longer in its
// log, take as long as a state does, however few they are.
bool has_caught_up(const raft::PeerStatus& peer, Index last, std::uint64_t near) {
    const bool lacks_little =
        peer.match > Index() && peer.recently_active && peer.match.value() + near >= last.value();
    const bool is_on_its_way =
        peer.state == raft::ProgressState::kReplicate && peer.next > last && !peer.inflight_full;
    return lacks_little && (is_on_its_way || planted_bug(bugs::kLearnerVotesWithoutLog));
}

cluster::LedShard led_shard(ShardId id, const raft::NodeStatus& status, std::uint64_t near) {
    cluster::LedShard shard;
    shard.id = id;
    shard.term = status.hard.term;
    add_all(shard.voters, status.conf.voters);
    add_all(shard.voters, status.conf.voters_outgoing);
    make_set(shard.voters);
    add_all(shard.learners, status.conf.learners);
    for (const NodeId next : status.conf.learners_next) {
        if (!has(shard.voters, next)) {
            shard.learners.push_back(next);
        }
    }
    make_set(shard.learners);
    for (const raft::PeerStatus& peer : status.peers) {
        if (has(shard.learners, peer.id) && has_caught_up(peer, status.last_index, near)) {
            shard.caught_up.push_back(peer.id);
        }
    }
    make_set(shard.caught_up);
    shard.is_changing = !status.conf.voters_outgoing.empty() || status.heir != NodeId() ||
                        status.pending_conf_index > status.applied;
    return shard;
}

std::optional<raft::ConfOperation> operation_of(cluster::ActionKind kind) {
    switch (kind) {
        case cluster::ActionKind::kAddLearner: return raft::ConfOperation::kAddLearner;
        case cluster::ActionKind::kPromoteLearner: return raft::ConfOperation::kAddVoter;
        case cluster::ActionKind::kRemoveVoter:
        case cluster::ActionKind::kRemoveLearner: return raft::ConfOperation::kRemove;
        case cluster::ActionKind::kTransferLeader: return std::nullopt;
    }
    return std::nullopt;
}

enum class Due : std::uint8_t { kNow, kNothing, kNever };

// What a step comes to, for a shard as it stands.
Due due(cluster::ActionKind kind, const cluster::LedShard& shard, NodeId node, NodeId self) {
    const bool votes = has(shard.voters, node);
    const bool learns = has(shard.learners, node);
    switch (kind) {
        case cluster::ActionKind::kAddLearner:
            return votes ? Due::kNever : learns ? Due::kNothing : Due::kNow;
        case cluster::ActionKind::kPromoteLearner:
            return votes ? Due::kNothing : has(shard.caught_up, node) ? Due::kNow : Due::kNever;
        case cluster::ActionKind::kRemoveVoter:
            return votes ? Due::kNow : learns ? Due::kNever : Due::kNothing;
        case cluster::ActionKind::kRemoveLearner:
            return votes ? Due::kNever : learns ? Due::kNow : Due::kNothing;
        case cluster::ActionKind::kTransferLeader:
            return node == self ? Due::kNothing : votes ? Due::kNow : Due::kNever;
    }
    return Due::kNever;
}

async::Task<Status> change(RaftGroup* group, raft::ConfOperation operation, NodeId node) {
    raft::ConfChange change;
    change.steps.push_back({.operation = operation, .node = node});
    co_return co_await group->change_membership(std::move(change));
}

}  // namespace

std::optional<cluster::LedShard> HostShardActor::find_led(ShardId shard) const {
    const RaftGroup* const group = host_.find_raft_group(shard);
    if (group == nullptr || !group->is_leader()) {
        return std::nullopt;
    }
    const std::optional<raft::NodeStatus> status = group->raft_status();
    if (!status.has_value()) {
        return std::nullopt;
    }
    cluster::LedShard led = led_shard(shard, *status, host_.thresholds().caught_up_entries);
    led.is_catching_up = group->has_dependent_peer();
    return led;
}

std::vector<cluster::LedShard> HostShardActor::led_shards() const {
    std::vector<cluster::LedShard> all;
    for (const ShardDescription& description : host_.shards()) {
        if (std::optional<cluster::LedShard> led = find_led(description.id)) {
            all.push_back(*std::move(led));
        }
    }
    return all;
}

std::vector<ShardId> shards_of_damaged(const std::vector<DamagedReplica>& damaged) {
    std::vector<ShardId> shards;
    shards.reserve(damaged.size());
    for (const DamagedReplica& replica : damaged) {
        shards.push_back(replica.shard);
    }
    return shards;
}

std::vector<ShardId> HostShardActor::damaged_shards() const {
    return shards_of_damaged(host_.damaged());
}

std::vector<cluster::ReplicaLevel> HostShardActor::levels() const {
    std::vector<cluster::ReplicaLevel> levels;
    for (const ShardDescription& description : host_.shards()) {
        if (RaftGroup* const group = host_.find_raft_group(description.id)) {
            levels.push_back({.shard = description.id, .level = group->shard().state().level});
        }
    }
    return levels;
}

cluster::DiskState HostShardActor::disk() const {
    const Code log = host_.log_health().code();
    if (log == Code::kDiskFull) {
        return cluster::DiskState::kFull;
    }
    if (log != Code::kOk) {
        return cluster::DiskState::kFailed;
    }
    if (host_.is_log_hung()) {
        return cluster::DiskState::kHung;
    }
    if (host_.gave_up_for_slow_log()) {
        return cluster::DiskState::kSlow;
    }
    return host_.clock().is_far() ? cluster::DiskState::kWrongClock : cluster::DiskState::kFine;
}

async::Task<Status> HostShardActor::act(cluster::ActionKind kind,
                                        ShardId shard,
                                        NodeId node,
                                        async::Deadline deadline) {
    RaftGroup* const group = host_.find_raft_group(shard);
    if (group == nullptr || !group->is_leader()) {
        co_return Status(Code::kNotLeader, "this node does not lead the shard");
    }
    const std::optional<raft::NodeStatus> status = group->raft_status();
    if (!status.has_value()) {
        co_return Status(Code::kUnavailable, "the shard is not ready");
    }
    const std::uint64_t near = host_.thresholds().caught_up_entries;
    const Due step = due(kind, led_shard(shard, *status, near), node, status->id);
    if (step == Due::kNever) {
        co_return Status(Code::kConflict,
                         "the shard's members have changed since the step was planned");
    }
    const std::optional<raft::ConfOperation> operation = operation_of(kind);
    Status done;
    if (step == Due::kNothing) {
        done = co_await group->confirm_reads(deadline, /*fails_if_superseded=*/false);
    } else if (operation.has_value()) {
        done = co_await change(group, *operation, node);
    } else {
        co_return group->transfer_leader(node);
    }
    const bool may_go =
        kind == cluster::ActionKind::kRemoveVoter || kind == cluster::ActionKind::kRemoveLearner;
    RaftGroup* const after = host_.find_raft_group(shard);
    if (!done.ok() || !may_go || after == nullptr || planted_bug(bugs::kGroupForgetsRemovals)) {
        co_return done;
    }
    co_return co_await after->settle_membership();
}

}  // namespace kvstore::replication
