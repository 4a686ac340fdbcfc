#include "replication/host/core_recovery.h"

#include <string>

#include "replication/planted_bugs.h"

namespace kvstore::replication {
namespace {

Status missing_entries(GroupId group, Index held, Index last) {
    return {Code::kCorruption,
            "shard " + std::to_string(group.value()) +
                ": data is missing. The shard's files hold everything up to index " +
                std::to_string(held.value()) + ", and the log begins after index " +
                std::to_string(last.value()) +
                "; put the missing files of the shard or of wal/ back, or restore the data "
                "directory from a backup"};
}

}  // namespace

Status CoreRecovery::on_entry(const storage::LogEntry& entry) {
    if (slices::is_slice(ShardId(entry.group.value()))) {
        host_.slices_.replay(entry);
    } else if (RaftGroup* const group = find(entry.group)) {
        if (!missing_.empty() && entry.index <= group->shard().applied_index().next()) {
            missing_.erase(entry.group);  // it replaced what the log lacks
        }
        note(entry.group, group->replay_entry(entry));
        if (group->shard().is_in_command() || group->shard().is_batch_full()) {
            stalled_.insert(entry.group);
        }
    }
    return {};
}

Status CoreRecovery::on_state(const storage::LogState& state) {
    if (RaftGroup* const group = find(state.group)) {
        note(state.group, group->replay_state(state));
    }
    return {};
}

Status CoreRecovery::on_start(GroupId id, Term term, Index index) {
    tell_slice(id, index);
    if (RaftGroup* const group = find(id)) {
        note(id, group->replay_start(term, index));
    }
    return {};
}

// The log lets entries go once the engine has them on the disk. So either the engine has lost
// some of its files, or the log its oldest.
Status CoreRecovery::on_released(GroupId id, Index last) {
    tell_slice(id, last);
    RaftGroup* const group = find(id);
    const Index held = group != nullptr ? group->shard().applied_index() : last;
    if (held < last && !planted_bug(bugs::kGroupHidesLostData)) {
        missing_.emplace(id, missing_entries(id, held, last));
    }
    return {};
}

// What came before was of an earlier life of the replica.
Status CoreRecovery::on_drop(GroupId id) {
    tell_slice(id, Index());
    missing_.erase(id);
    ownerless_.erase(id);
    failed_.erase(id);
    if (RaftGroup* const group = host_.find_raft_group(ShardId(id.value()))) {
        group->replay_drop();
    }
    return {};
}

async::Task<void> CoreRecovery::catch_up() {
    co_await host_.slices_.catch_up();
    while (!stalled_.empty()) {
        const GroupId id = stalled_.extract(stalled_.begin()).value();
        if (RaftGroup* const group = find(id)) {
            const Status caught_up = co_await group->catch_up();
            note(id, caught_up);
        }
    }
}

RaftGroup* CoreRecovery::find(GroupId group) {
    const ShardId shard(group.value());
    if (slices::is_slice(shard) || failed_.contains(group) || host_.fenced_.contains(shard)) {
        return nullptr;
    }
    RaftGroup* const found = host_.find_raft_group(shard);
    if (found == nullptr) {
        ownerless_.insert(group);
    }
    return found;
}

void CoreRecovery::tell_slice(GroupId group, Index gap) {
    if (const ShardId id(group.value()); slices::is_slice(id)) {
        host_.slices_.replay_gap(id, gap);
    }
}

void CoreRecovery::note(GroupId group, const Status& replayed) {
    if (!replayed.ok()) {
        failed_.emplace(group, replayed);
    }
}

}  // namespace kvstore::replication
