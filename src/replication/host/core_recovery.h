// One core's steps of a start. node_recovery.h puts them in order.
#pragma once

#include <map>
#include <set>
#include <span>
#include <vector>

#include "base/id.h"
#include "base/status.h"
#include "replication/host/replica_set.h"
#include "storage/wal/wal.h"

namespace kvstore::replication {

// Lifetime  One start.
// Runs on   The core of its host.
class CoreRecovery final : public storage::WalVisitor {
public:
    explicit CoreRecovery(ReplicaSet& host) : host_(host) {}

    async::Task<Status> open_shards(ShardFolders folders);

    // The replay of the log. None of these fails: see fence_failed().
    Status on_entry(const storage::LogEntry& entry) override;
    Status on_state(const storage::LogState& state) override;
    Status on_start(GroupId id, Term term, Index index) override;
    Status on_released(GroupId id, Index last) override;
    Status on_drop(GroupId id) override;
    async::Task<void> catch_up() override;

    // `why` says what happened to the log.
    async::Task<Status> fence_for_lost_log(Status why);
    // Fences the groups that the log does not continue, or whose entries are damaged.
    async::Task<Status> fence_failed();
    async::Task<Status> settle_ownerless(std::vector<ShardId> dropped);
    async::Task<Status> begin_groups();
    async::Task<Status> begin_serving(std::vector<slices::SliceHost*> slice_hosts);

private:
    // Takes shards from the front of `*waiting` until it is empty. A failure empties it.
    async::Task<Status> open_waiting(std::span<const ShardDescription>* waiting);
    async::Task<Status> keep_ownerless(ShardId shard);
    // Null when what the log has for the group is passed over.
    RaftGroup* find(GroupId group);
    void tell_slice(GroupId group, Index gap);
    void note(GroupId group, const Status& replayed);

    ReplicaSet& host_;
    // Groups in the log whose folders hold nothing: they were dropped, and a crash came before the
    // log's note of it, or there was no log then; or the folder is lost, or its volume not mounted.
    std::set<GroupId> ownerless_;
    std::set<GroupId> stalled_;  // they apply nothing more until catch_up()
    std::map<GroupId, Status> failed_;
    std::map<GroupId, Status> missing_;  // unless it turns out that they were replaced
};

}  // namespace kvstore::replication
