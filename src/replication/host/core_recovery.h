// Replays the log into the groups of one core.
#pragma once

#include <map>
#include <set>

#include "base/id.h"
#include "base/status.h"
#include "replication/host/replica_set.h"
#include "storage/wal/wal.h"

namespace kvstore::replication {

// Runs on   The core of its host.
class CoreRecovery final : public storage::WalVisitor {
public:
    explicit CoreRecovery(ReplicaSet& host) : host_(host) {}

    // None of these fails: see failed().
    Status on_entry(const storage::LogEntry& entry) override;
    Status on_state(const storage::LogState& state) override;
    Status on_start(GroupId id, Term term, Index index) override;
    Status on_released(GroupId id, Index last) override;
    Status on_drop(GroupId id) override;
    async::Task<void> catch_up() override;

    // Groups in the log whose folders hold nothing: they were dropped, and a crash came before the
    // log's note of it, or there was no log then; or the folder is lost, or its volume not mounted.
    [[nodiscard]] const std::set<GroupId>& ownerless() const { return ownerless_; }
    // Groups that the log does not continue, or whose entries are damaged. To be asked at the end.
    [[nodiscard]] const std::map<GroupId, Status>& failed() {
        failed_.merge(missing_);
        return failed_;
    }

private:
    // Null when what the log has for the group is passed over.
    RaftGroup* find(GroupId group);
    void tell_slice(GroupId group, Index gap);
    void note(GroupId group, const Status& replayed);

    ReplicaSet& host_;
    std::set<GroupId> ownerless_;
    std::set<GroupId> stalled_;  // they apply nothing more until catch_up()
    std::map<GroupId, Status> failed_;
    std::map<GroupId, Status> missing_;  // unless it turns out that they were replaced
};

}  // namespace kvstore::replication
