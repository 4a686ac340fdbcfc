#include "replication/host/core_recovery.h"

#include <algorithm>
#include <string>
#include <utility>

#include "async/all_of.h"
#include "base/log.h"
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
        note(entry.group, group->replayer().replay_entry(entry));
        if (group->shard().is_in_command() || group->shard().is_batch_full()) {
            stalled_.insert(entry.group);
        }
    }
    return {};
}

Status CoreRecovery::on_state(const storage::LogState& state) {
    if (RaftGroup* const group = find(state.group)) {
        note(state.group, group->replayer().replay_state(state));
    }
    return {};
}

Status CoreRecovery::on_start(GroupId id, Term term, Index index) {
    tell_slice(id, index);
    if (RaftGroup* const group = find(id)) {
        note(id, group->replayer().replay_start(term, index));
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
        group->replayer().replay_drop();
    }
    return {};
}

async::Task<void> CoreRecovery::catch_up() {
    co_await host_.slices_.catch_up();
    while (!stalled_.empty()) {
        const GroupId id = stalled_.extract(stalled_.begin()).value();
        if (RaftGroup* const group = find(id)) {
            const Status caught_up = co_await group->replayer().catch_up();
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

// ---- the other steps ----

async::Task<Status> CoreRecovery::open_shards(ShardFolders folders) {
    co_await host_.slices_.open(&folders);
    for (DamagedReplica& damaged : folders.damaged) {
        KVSTORE_CO_TRY_OK(co_await host_.fence_or_fail(damaged.shard, std::move(damaged.why)));
    }
    for (const ShardDescription& description : folders.whole) {
        if (std::ranges::find(folders.to_repair, description.id) != folders.to_repair.end()) {
            const Status repaired = co_await write_shard_file(&host_.env_.disk, description);
            log_info("rewriting both copies of a shard's file",
                     {{"shard", description.id.value()}, {"outcome", repaired.to_string()}});
        }
    }
    // Opening a shard mostly waits for the disk, so many shards are opened several at a time.
    constexpr std::size_t kShardsPerOpener = 32;
    constexpr std::size_t kOpenersMax = 8;
    std::span<const ShardDescription> waiting = folders.whole;
    if (waiting.size() < 2 * kShardsPerOpener) {
        co_return co_await open_waiting(&waiting);
    }
    std::vector<async::Task<Status>> openers;
    while (openers.size() < std::min(kOpenersMax, waiting.size() / kShardsPerOpener)) {
        openers.push_back(open_waiting(&waiting));
    }
    const auto outcomes = co_await async::all_of(&host_.env_.scheduler, std::move(openers));
    for (const Status& opened : outcomes) {
        KVSTORE_CO_TRY_OK(opened);
    }
    co_return Status();
}

async::Task<Status> CoreRecovery::open_waiting(std::span<const ShardDescription>* waiting) {
    while (!waiting->empty()) {
        const ShardDescription& description = waiting->front();
        *waiting = waiting->subspan(1);
        auto opened = co_await host_.open_group(description);
        if (opened.ok()) {
            host_.add(description, *std::move(opened));
            continue;
        }
        const Status why = co_await host_.fence_or_fail(description.id, opened.status());
        if (!why.ok()) {
            *waiting = {};
            const std::string help =
                "; no other node has it: restore the data directory from a backup";
            co_return is_damage(why) ? why.with_message(std::string(why.message()) + help) : why;
        }
    }
    co_return Status();
}

async::Task<Status> CoreRecovery::fence_failed() {
    failed_.merge(missing_);
    for (const auto& [group, why] : failed_) {
        const ShardId shard(group.value());
        if (!host_.is_fenced(shard)) {
            KVSTORE_CO_TRY_OK(co_await host_.fence_or_fail(shard, why));
        }
    }
    co_return Status();
}

async::Task<Status> CoreRecovery::fence_for_lost_log(Status why) {
    host_.has_lost_log_ = true;
    const std::string reason = "the write-ahead log, with its votes and entries, is lost: ";
    for (const ShardId id : host_.shard_ids()) {
        const Status lost(Code::kCorruption, reason + std::string(why.message()));
        KVSTORE_CO_TRY_OK(co_await host_.fence(id, lost));
    }
    co_return co_await host_.slices_.note_lost_log();
}

// `dropped`: the shards whose folders say that their drop was begun.
async::Task<Status> CoreRecovery::settle_ownerless(std::vector<ShardId> dropped) {
    bool has_told_log = false;
    for (const GroupId group : ownerless_) {
        const ShardId shard(group.value());
        if (std::ranges::find(dropped, shard) == dropped.end()) {
            KVSTORE_CO_TRY_OK(co_await keep_ownerless(shard));
        } else if (host_.shared_.wal != nullptr) {
            KVSTORE_CO_TRY_OK(host_.shared_.wal->drop(group));
            has_told_log = true;
        }
    }
    if (has_told_log) {
        co_await host_.settle_log();  // before the folders go
    }
    co_return Status();
}

// Gone, or lost? The records say: what they do not list is dropped, and only then the log lets its
// entries go.
async::Task<Status> CoreRecovery::keep_ownerless(ShardId shard) {
    if (planted_bug(bugs::kHostDropsOwnerless) && host_.shared_.wal != nullptr) {
        co_return host_.shared_.wal->drop(GroupId(shard.value()));
    }
    if (!host_.options_.has_others) {
        host_.fenced_.add_unclaimed(shard);
        co_return Status();
    }
    const std::string why = shard_folder(shard) + " is missing, though the log has entries of it";
    co_return co_await host_.fenced_.add(shard, Status(Code::kCorruption, why));
}

async::Task<Status> CoreRecovery::begin_groups() {
    for (const ShardId id : host_.shard_ids()) {
        RaftGroup* const group = host_.replicas_.at(id).group.get();
        const Status begun = co_await group->begin();
        if (begun.ok()) {
            host_.routes_.attach(id, group);
        } else {
            KVSTORE_CO_TRY_OK(co_await host_.fence_or_fail(id, begun));
        }
    }
    co_return Status();
}

async::Task<Status> CoreRecovery::begin_serving(std::vector<slices::SliceHost*> slice_hosts) {
    co_await host_.slices_.begin(std::move(slice_hosts));
    host_.is_recovered_ = true;
    host_.count_damaged();
    if (host_.is_needed_) {
        host_.start_loops();
    }
    // All of them elect themselves with one write of the log.
    for (const ShardId id : host_.shard_ids()) {
        const auto found = host_.replicas_.find(id);
        if (found == host_.replicas_.end()) {
            continue;  // fenced meanwhile
        }
        Replica& replica = found->second;
        const Status caught_up = co_await replica.group->wait_caught_up();
        if (!caught_up.ok() && !(host_.options_.has_others && is_damage(caught_up))) {
            co_return caught_up;
        }
        replica.maintenance->start();
    }
    co_return Status();
}

}  // namespace kvstore::replication
