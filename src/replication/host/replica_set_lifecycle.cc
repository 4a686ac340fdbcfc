// How replicas enter and leave a ReplicaSet: they are opened, created, dropped and fenced.
#include <algorithm>
#include <utility>

#include "base/landmark.h"
#include "base/log.h"
#include "replication/host/replica_set.h"
#include "replication/host/status_tasks.h"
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
        ShardPolicy* const rules = policy();
        return rules != nullptr ? rules->find_compression(description) : std::nullopt;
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
    upkeep_.note_change();
    auto maintenance = std::make_unique<Maintenance>(
        env_,
        *group,
        MaintenanceOptions{.snapshot_interval = options_.snapshot_interval},
        [this, id] {
            if (ShardPolicy* const rules = policy()) {
                rules->tend_ledger(id);
            }
        },
        [this, id](std::uint64_t bytes, Revision expired) {
            ShardPolicy* const rules = policy();
            // While the node starts or stops, it does not know what the archive needs.
            return rules != nullptr ? rules->compaction_limit(id, bytes, expired) : Revision();
        },
        [this, id] {
            ShardPolicy* const rules = policy();
            return rules != nullptr ? rules->cache_options(id) : mvcc::CacheOptions();
        });
    replicas_.try_emplace(id,
                          Replica{.description = std::move(description),
                                  .group = std::move(group),
                                  .maintenance = std::move(maintenance)});
}

// ---- shards come and go ----

async::Task<Result<Group*>> ReplicaSet::create_shard(ShardDescription description) {
    const async::GateGuard guard(worker_.gate());
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    KVSTORE_CO_TRY_OK(retired_);
    KVSTORE_CO_TRY_OK(shared_.log_health());
    const ShardId id = description.id;
    if (replicas_.contains(id) || fenced_.contains(id)) {
        co_return Status(Code::kAlreadyExists,
                         "shard " + std::to_string(id.value()) + " exists already");
    }
    if (half_made_.contains(id)) {
        // It never took part, so no promise is forgotten with it.
        KVSTORE_CO_TRY_OK(co_await remove_shard_folder(&env_.disk, id));
        half_made_.erase(id);
    }
    const Status made = co_await create_shard_folder(&env_.disk, description);
    const bool is_first_leader = description.is_first_leader;
    if (!made.ok()) {
        // A seed that is missing went with such a folder. Removing the next one too would never end.
        if (made.code() != Code::kAlreadyExists &&
            (made.code() != Code::kNotFound || !description.is_seeded)) {
            half_made_.insert(id);
        }
        co_return made;
    }
    auto opened = co_await open_group(description);
    if (!opened.ok()) {
        half_made_.insert(id);
        co_return opened.status();
    }
    RaftGroup* const raw = opened->get();
    KVSTORE_ASSERT(!replicas_.contains(id));
    add(std::move(description), *std::move(opened));
    Status begun = retired_;
    if (begun.ok()) {
        begun = co_await raw->begin();
    }
    if (begun.ok()) {
        routes_.attach(id, raw);
        begun = co_await raw->wait_caught_up();
    }
    if (!begun.ok()) {
        co_await give_up_creating(id);
        co_return begun;
    }
    replicas_.at(id).maintenance->start();
    if (is_first_leader) {
        worker_.spawn(campaign_until_led(id));
    }
    co_return &routes_.route(id);
}

async::Task<void> ReplicaSet::give_up_creating(ShardId shard) {
    // It leaves the list first, so that it is not also fenced while its engine closes.
    auto node = replicas_.extract(shard);
    if (node.empty()) {
        co_return;  // it was fenced already
    }
    Replica replica = std::move(node.mapped());
    routes_.detach(shard);
    (void)co_await abandon(&replica);
    if (!replica.group->has_begun()) {
        half_made_.insert(shard);
    }
    // What it appended may still be on its way, and the log calls back.
    closed_.push_back(std::move(replica));
}

// The other founders make their replicas at about the same time, and drop messages until then.
async::Task<void> ReplicaSet::campaign_until_led(ShardId shard) {
    constexpr Duration kCampaignPause = std::chrono::milliseconds(5);
    const MonotonicTime end =
        env_.clock.now() + (options_.timing.tick * options_.timing.election_ticks);
    while (!worker_.is_stopping() && env_.clock.now() < end) {
        RaftGroup* const group = find_raft_group(shard);
        if (group == nullptr || group->leader() != NodeId()) {
            break;
        }
        group->campaign();
        co_await env_.clock.sleep(kCampaignPause);
    }
}

void ReplicaSet::retire(const Status& why) {
    retired_ = why;
    slices_.retire(why);
    for (const ShardId shard : shard_ids()) {
        replicas_.at(shard).group->retire(why);
    }
}

async::Task<Status> ReplicaSet::drop_shard(ShardId shard) {
    const async::GateGuard guard(worker_.gate());
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    KVSTORE_CO_TRY_OK(shared_.contradiction);
    if (fenced_.contains(shard)) {
        co_return co_await drop_fenced(shard);
    }
    auto node = replicas_.extract(shard);
    if (node.empty()) {
        co_return Status(Code::kNotFound, "no shard " + std::to_string(shard.value()));
    }
    Replica replica = std::move(node.mapped());
    routes_.detach(shard);
    replica.maintenance->request_stop();
    const Status closed = co_await abandon(&replica);
    if (!closed.ok()) {
        log_warning("closing a dropped shard failed", {{"reason", closed.to_string()}});
    }
    co_await replica.maintenance->stop();
    Status removed = co_await remove_dropped(shard);
    if (!removed.ok()) {
        closed_.push_back(std::move(replica));
    }
    co_return removed;
}

async::Task<Status> ReplicaSet::abandon(Replica* replica) {
    const ShardId shard = replica->description.id;
    // What is sent holds the group's gate.
    if (exchange_) {
        exchange_->cancel(shard);
    }
    Status closed = co_await replica->group->abandon();
    if (exchange_) {
        co_await exchange_->end(shard);
    }
    co_return closed;
}

// In an order in which a crash leaves the folder with all that the log has for it, or a folder that
// counts for nothing. Entries without a folder would be those of a replica that was lost.
async::Task<Status> ReplicaSet::remove_dropped(ShardId shard) {
    KVSTORE_CO_TRY_OK(co_await mark_shard_folder_dropped(&env_.disk, shard));
    if (shared_.wal != nullptr) {
        KVSTORE_CO_TRY_OK(shared_.wal->drop(GroupId(shard.value())));
        co_await settle_log();
    }
    const Status removed = co_await remove_shard_folder(&env_.disk, shard);
    if (!removed.ok()) {
        // Another replica of the shard must not find what is left of this one.
        half_made_.insert(shard);
        log_warning("the directory of a dropped shard could not be removed; the next start retries",
                    {{"shard", shard.value()}, {"reason", removed.to_string()}});
    }
    co_return Status();
}

async::Task<void> ReplicaSet::settle_log() {
    constexpr Duration kPatience = std::chrono::seconds(1);
    if (shared_.wal == nullptr || options_.wal.durability != storage::Durability::kAlways) {
        co_return;
    }
    const std::uint64_t write = shared_.wal->gathering_write();
    const MonotonicTime end = env_.clock.now() + kPatience;
    while (shared_.wal->durable_write() < write && !shared_.wal->is_stalled() &&
           env_.clock.now() < end) {
        co_await env_.clock.sleep(std::chrono::milliseconds(1));
    }
}

// ---- damaged replicas: fenced_replicas.h says why this is safe ----

std::vector<DamagedReplica> ReplicaSet::damaged() const {
    std::vector<DamagedReplica> all = fenced_.list();
    for (const auto& [id, replica] : replicas_) {
        if (replica.group->is_quarantined()) {
            all.push_back({.shard = id, .why = replica.group->health()});
        }
    }
    std::ranges::sort(all, {}, &DamagedReplica::shard);
    return all;
}

async::Task<Status> ReplicaSet::fence_missing(ShardId shard, std::string why) {
    if (replicas_.contains(shard) || fenced_.contains(shard)) {
        co_return Status(Code::kAlreadyExists,
                         "shard " + std::to_string(shard.value()) + " is here");
    }
    Status damage(Code::kCorruption, std::move(why));
    routes_.set_damage(shard, damage);
    Status marked;
    if (has_lost_log_) {
        marked = co_await fenced_.add(shard, std::move(damage));
    } else {
        marked = co_await fenced_.add_missing(shard, std::move(damage));
    }
    count_damaged();
    co_return marked;
}

async::Task<Status> ReplicaSet::fence_or_fail(ShardId shard, Status why) {
    if (!options_.has_others || !is_damage(why)) {
        co_return why;
    }
    co_return co_await fence(shard, std::move(why));
}

async::Task<Status> ReplicaSet::fence(ShardId shard, Status why) {
    reach(Landmark::kReplicaFenced);
    auto node = replicas_.extract(shard);
    routes_.set_damage(shard, why);
    if (node.empty()) {
        co_return co_await fenced_.add(shard, std::move(why));
    }
    routes_.detach(shard);
    closing_.insert(shard);
    Replica& replica = fenced_groups_[shard];
    replica = std::move(node.mapped());
    replica.maintenance->request_stop();
    Status marked = co_await fenced_.add(shard, std::move(why));
    const Status closed = co_await abandon(&replica);
    if (!closed.ok()) {
        log_warning("closing a damaged replica failed", {{"reason", closed.to_string()}});
    }
    co_await replica.maintenance->stop();
    closing_.erase(shard);
    count_damaged();
    co_return marked;
}

async::Task<void> ReplicaSet::fence_and_report(ShardId shard, Status why) {
    const Status fenced = co_await fence(shard, std::move(why));
    if (!fenced.ok()) {
        log_error(
            "a damaged replica could not be marked on disk; avoid restarting this node until the "
            "replica is rebuilt",
            {{"shard", shard.value()}, {"reason", fenced.to_string()}});
    }
}

// Whoever asks for the shard from now on is sent to other nodes.
void ReplicaSet::on_quarantine(RaftGroup& group) {
    has_quarantined_ = true;
    if (options_.has_others && is_recovered_ && !group.is_only_voter()) {
        routes_.detach(ShardId(group.id().value()));
    }
}

// A replica that is nowhere else stays, to say why.
void ReplicaSet::fence_quarantined() {
    if (!has_quarantined_ || !options_.has_others || worker_.is_stopping()) {
        return;
    }
    has_quarantined_ = false;
    for (const ShardId id : shard_ids()) {
        const RaftGroup& group = *replicas_.at(id).group;
        if (group.is_quarantined() && !group.is_only_voter()) {
            worker_.spawn(fence_and_report(id, group.health()));
        }
    }
}

async::Task<Status> ReplicaSet::drop_fenced(ShardId shard) {
    if (closing_.contains(shard)) {
        co_return Status(Code::kUnavailable, "the damaged replica is being closed");
    }
    KVSTORE_CO_TRY_OK(co_await remove_dropped(shard));
    fenced_groups_.erase(shard);
    fenced_.remove(shard);
    routes_.set_damage(shard, Status());
    count_damaged();
    co_return Status();
}

void ReplicaSet::count_damaged() {
    if (damaged_count_ != nullptr) {
        damaged_count_->set(static_cast<std::int64_t>(damaged().size()));
    }
}

// With the entries goes what it had promised, so it must not come back.
async::Task<Status> ReplicaSet::forget_fenced(ShardId shard) {
    if (!closing_.insert(shard).second) {
        co_return Status(Code::kUnavailable, "the damaged replica is being closed");
    }
    const Status marked = co_await fenced_.mark(shard);
    closing_.erase(shard);
    co_return marked.ok() ? shared_.wal->drop(GroupId(shard.value())) : marked;
}

}  // namespace kvstore::replication
