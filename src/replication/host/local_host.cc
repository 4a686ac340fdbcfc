#include "replication/host/local_host.h"

#include "replication/strong/raft_group.h"

namespace kvstore::replication {

ReplicaStanding LocalHost::standing(ShardId shard) {
    const RaftGroup* const group = find_raft_group(shard);
    if (group == nullptr) {
        return {};
    }
    return {.is_here = true,
            .is_leader = group->is_leader(),
            .is_paused = group->is_paused(),
            .term = group->term(),
            .leader = group->leader()};
}

async::Task<std::optional<std::vector<MemberProgress>>> LocalHost::progress(ShardId shard) {
    const RaftGroup* const group = find_raft_group(shard);
    if (group == nullptr || !group->is_leader()) {
        co_return std::nullopt;
    }
    std::vector<MemberProgress> members;
    if (const auto status = group->raft_status()) {
        for (const raft::PeerStatus& peer : status->peers) {
            members.push_back({.is_leader = peer.id == status->id, .held = peer.match});
        }
    }
    co_return members;
}

async::Task<void> LocalHost::pause(ShardId shard) {
    if (RaftGroup* const group = find_raft_group(shard)) {
        group->pause();
    }
    co_return;
}

async::Task<void> LocalHost::resume(ShardId shard) {
    if (RaftGroup* const group = find_raft_group(shard)) {
        group->resume();
    }
    co_return;
}

}  // namespace kvstore::replication
