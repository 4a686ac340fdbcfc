// One core's steps of a start. node_recovery.h puts them in order.
#include <algorithm>
#include <utility>

#include "async/all_of.h"
#include "base/log.h"
#include "replication/host/replica_set.h"
#include "replication/planted_bugs.h"
#include "replication/shard_folder.h"

namespace kvstore::replication {
async::Task<Result<std::unique_ptr<storage::Engine>>> ReplicaSet::open_engine(
    ShardDescription description, std::string folder) {
    // A state that is received is made anew, beside the engine.
    bool must_hold_data = false;
    if (folder == shard_engine_folder(description.id)) {
        KVSTORE_CO_TRY(must_hold_data, co_await has_made_engine(&env_.disk, description.id));
    }
    const auto find_compression = std::make_shared<storage::CompressionFinder>([this, description] {
        AskServer* const server = routes_.ask_server();
        return server != nullptr ? server->find_compression(description) : std::nullopt;
    });
    const storage::EngineOptions options{.shard = description.id,
                                         .evicts = description.engine == EngineKind::kLsm,
                                         .must_hold_data = must_hold_data,
                                         .level = std::max(options_.directory_level, shared_.level),
                                         .compression = options_.compression,
                                         .find_compression = find_compression,
                                         .memory = ties_.memory,
                                         .cuts = options_.cuts,
                                         .history = options_.history};
    co_return co_await storage::open_engine(&env_, folder, options);
}

async::Task<Result<std::unique_ptr<RaftGroup>>> ReplicaSet::open_group(
    ShardDescription description) {
    const std::string folder = shard_engine_folder(description.id);
    KVSTORE_CO_TRY_OK(co_await settle_received_state(&env_.disk, description.id));
    auto opened = co_await open_engine(description, folder);
    if (!opened.ok()) {
        co_return opened.status().with_context(folder);
    }
    std::unique_ptr<storage::Engine> engine = *std::move(opened);
    co_await note_engine(description, engine->durable_index());
    std::vector<NodeId> founders = description.founders;
    if (founders.empty() && !description.is_newcomer) {
        founders.push_back(options_.self);
    }
    auto group = co_await RaftGroup::open(&shared_,
                                          GroupId(description.id.value()),
                                          std::move(engine),
                                          std::move(founders),
                                          description.history_ms);
    if (!group.ok()) {
        co_return group.status().with_context(folder);
    }
    co_return group;
}

// Only the kind `lsm` has a file before its first cut, and only on a real disk.
async::Task<void> ReplicaSet::note_engine(ShardDescription description, Index durable) {
    if (durable == Index() &&
        (description.engine == EngineKind::kMemory || env_.disk.native_path("").empty())) {
        co_return;
    }
    const auto made = co_await has_made_engine(&env_.disk, description.id);
    if (made.ok() && *made) {
        co_return;
    }
    const Status noted = co_await mark_engine_made(&env_.disk, description.id);
    if (!noted.ok()) {
        // The next start tries again.
        log_warning(
            "a shard's directory could not be marked as initialized; the next start retries",
            {{"shard", description.id.value()}, {"reason", noted.to_string()}});
    }
}

void ReplicaSet::add(ShardDescription description, std::unique_ptr<RaftGroup> group) {
    const ShardId id = description.id;
    if (description.engine == EngineKind::kMemory) {
        std::erase_if(memory_shards_, [this](ShardId old) { return !replicas_.contains(old); });
        memory_shards_.insert(id);
    }
    upkeep_pace_.note_change();
    auto maintenance = std::make_unique<Maintenance>(
        env_,
        *group,
        MaintenanceOptions{.snapshot_interval = options_.snapshot_interval},
        [this, id] {
            if (AskServer* const server = routes_.ask_server()) {
                server->tend_ledger(id);
            }
        },
        [this, id](std::uint64_t bytes, Revision expired) {
            AskServer* const server = routes_.ask_server();
            // While the node starts or stops, it does not know what the archive needs.
            return server != nullptr ? server->compaction_limit(id, bytes, expired) : Revision();
        },
        [this, id] {
            AskServer* const server = routes_.ask_server();
            return server != nullptr ? server->cache_options(id) : mvcc::CacheOptions();
        });
    replicas_.emplace(id,
                      Replica{.description = std::move(description),
                              .group = std::move(group),
                              .maintenance = std::move(maintenance)});
}

async::Task<Status> ReplicaSet::begin_serving(std::vector<slices::SliceHost*> slice_hosts) {
    co_await slices_.begin(std::move(slice_hosts));
    is_recovered_ = true;
    count_damaged();
    if (is_needed_) {
        start_loops();
    }
    // All of them elect themselves with one write of the log.
    for (const ShardId id : shard_ids()) {
        const auto found = replicas_.find(id);
        if (found == replicas_.end()) {
            continue;  // fenced meanwhile
        }
        Replica& replica = found->second;
        const Status caught_up = co_await replica.group->wait_caught_up();
        if (!caught_up.ok() && !(options_.has_others && is_damage(caught_up))) {
            co_return caught_up;
        }
        replica.maintenance->start();
    }
    co_return Status();
}

bool ReplicaSet::leads_at_once() const {
    return std::ranges::any_of(
        replicas_, [](const auto& entry) { return entry.second.group->is_only_voter(); });
}

// A shard's only replica leads at once. It would take a clock that is ahead for time that has
// passed, and end keys by it.
async::Task<void> ReplicaSet::hear_another_clock() {
    if (!options_.has_others || !clocks_ || !options_.reach_others) {
        co_return;
    }
    options_.reach_others();
    const MonotonicTime until = env_.clock.now() + NodeClock::kFirstWords;
    for (clocks_->tick(); clock_.earliest_ms() == 0 && env_.clock.now() < until; clocks_->tick()) {
        co_await env_.clock.sleep(std::chrono::milliseconds(10));
    }
}

async::Task<Status> ReplicaSet::open_shards(ShardFolders folders) {
    co_await slices_.open(&folders);
    for (DamagedReplica& damaged : folders.damaged) {
        KVSTORE_CO_TRY_OK(co_await fence_or_fail(damaged.shard, std::move(damaged.why)));
    }
    for (const ShardDescription& description : folders.whole) {
        if (std::ranges::find(folders.to_repair, description.id) != folders.to_repair.end()) {
            const Status repaired = co_await write_shard_file(&env_.disk, description);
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
    for (const Status& opened : co_await async::all_of(&env_.scheduler, std::move(openers))) {
        KVSTORE_CO_TRY_OK(opened);
    }
    co_return Status();
}

async::Task<Status> ReplicaSet::open_waiting(std::span<const ShardDescription>* waiting) {
    while (!waiting->empty()) {
        const ShardDescription& description = waiting->front();
        *waiting = waiting->subspan(1);
        auto opened = co_await open_group(description);
        if (opened.ok()) {
            add(description, *std::move(opened));
            continue;
        }
        const Status why = co_await fence_or_fail(description.id, opened.status());
        if (!why.ok()) {
            *waiting = {};
            const std::string help =
                "; no other node has it: restore the data directory from a backup";
            co_return is_damage(why) ? why.with_message(std::string(why.message()) + help) : why;
        }
    }
    co_return Status();
}

// `dropped`: the shards whose folders say that their drop was begun.
async::Task<Status> ReplicaSet::settle_ownerless(std::set<GroupId> groups,
                                                 std::vector<ShardId> dropped) {
    bool has_told_log = false;
    for (const GroupId group : groups) {
        const ShardId shard(group.value());
        if (std::ranges::find(dropped, shard) == dropped.end()) {
            KVSTORE_CO_TRY_OK(co_await keep_ownerless(shard));
        } else if (shared_.wal != nullptr) {
            KVSTORE_CO_TRY_OK(shared_.wal->drop(group));
            has_told_log = true;
        }
    }
    if (has_told_log) {
        co_await settle_log();  // before the folders go
    }
    co_return Status();
}

// Gone, or lost? The records say: what they do not list is dropped, and only then the log lets its
// entries go.
async::Task<Status> ReplicaSet::keep_ownerless(ShardId shard) {
    if (planted_bug(bugs::kHostDropsOwnerless) && shared_.wal != nullptr) {
        co_return shared_.wal->drop(GroupId(shard.value()));
    }
    if (!options_.has_others) {
        fenced_.add_unclaimed(shard);
        co_return Status();
    }
    const std::string why = shard_folder(shard) + " is missing, though the log has entries of it";
    co_return co_await fenced_.add(shard, Status(Code::kCorruption, why));
}

async::Task<Status> ReplicaSet::begin_groups() {
    for (const ShardId id : shard_ids()) {
        RaftGroup* const group = replicas_.at(id).group.get();
        const Status begun = co_await group->begin();
        if (begun.ok()) {
            routes_.attach(id, group);
        } else {
            KVSTORE_CO_TRY_OK(co_await fence_or_fail(id, begun));
        }
    }
    co_return Status();
}

}  // namespace kvstore::replication
