#include "replication/host/replica_set.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "cluster/records.h"
#include "replication/host.h"
#include "replication/shard_folder.h"
#include "wire/raft_messages.h"

namespace kvstore::replication {
namespace {

std::uint64_t lag_of(const raft::NodeStatus& status) {
    Index slowest = status.last_index;
    for (const raft::PeerStatus& peer : status.peers) {
        if (peer.id != status.id && status.soft.role == raft::Role::kLeader) {
            slowest = std::min(slowest, peer.match);
        }
    }
    return status.last_index.value() - slowest.value();
}

}  // namespace

ReplicaSet::ReplicaSet(env::Env& env, HostOptions options, HostTies ties)
    : env_(env),
      options_(std::move(options)),
      clock_(env.clock),
      notices_(env.clock, *this),
      shared_{.env = env,
              .clock = clock_,
              .self = options_.self,
              .timing = options_.timing,
              .link = options_.transport != nullptr ? this : nullptr,
              .durability = options_.wal.durability,
              .proposal_bytes_max = options_.proposal_bytes_max,
              .log_bytes_max = options_.log_bytes_max,
              .kept = {.bytes_max = options_.kept_log_bytes_max,
                       .unwritten_max = options_.kept_log_memory_max},
              .first_index = options_.first_index,
              .first_term = options_.first_term,
              .first_revision = options_.first_revision,
              .command_bytes_max = options_.command_bytes_max},
      ties_(std::move(ties)),
      routes_(RouteShared{.env = env,
                          .clock = clock_,
                          .transport = options_.transport,
                          .self = options_.self,
                          .locate = std::move(options_.locate),
                          .is_memory_full = [this](ShardId shard) { return is_memory_full(shard); },
                          .bytes_max = options_.proposal_bytes_max,
                          .tracer = options_.tracer,
                          .confirmer = &confirmer_}),
      fenced_(env.disk),
      gate_(env.scheduler),
      compacting_(env.scheduler, 1),
      tick_gate_(env.scheduler),
      is_needed_(is_home()) {
    if (NodeSums* const sums = ties_.sums) {
        shared_.proposal_bytes.share(&sums->proposal_bytes, shared_.proposal_bytes_max);
        shared_.kept.bytes.share(&sums->kept_bytes, shared_.kept.bytes_max);
        shared_.kept.unwritten.share(&sums->unwritten_kept_bytes, shared_.kept.unwritten_max);
        routes_.share_bytes(&sums->forward_bytes);
    }
    if (ties_.memory == nullptr) {
        ties_.memory = storage::make_shared_memory(options_.engine_memory_bytes, options_.tuning);
    }
    if (options_.transport != nullptr) {
        StateOwner& owner = *this;
        exchange_.emplace(env, owner, *options_.transport, options_.self, ties_.sums);
        digests_.emplace(
            env, *options_.transport, options_.self, options_.registry, [this](ShardId shard) {
                return find_raft_group(shard);
            });
        options_.transport->add_service(wire::kRaftTopic, this);
    }
    if (options_.transport != nullptr && is_home()) {
        WatchedNodes& watched = *this;
        watch_.emplace(*options_.transport, watched, options_.timing.election_ticks);
        clocks_.emplace(env, *options_.transport, clock_);
        if (options_.has_others) {
            clock_.expect_peers();
        }
    }
    if (is_home()) {
        clock_.look();  // a jump before the first tick is doubted too
    }
    if (options_.registry != nullptr) {
        add_metrics(*options_.registry);
    }
}

void ReplicaSet::add_metrics(metrics::Registry& registry) {
    shared_.instruments.emplace(registry);
    damaged_count_ =
        &registry.add_gauge("kvstore_replication_damaged_replicas",
                            "Replicas on this node that are offline because they are damaged.");
    asleep_count_ =
        &registry.add_gauge("kvstore_raft_groups_asleep",
                            "Replicas on this node whose Raft group is paused because it is idle.");
    log_full_ =
        &registry.add_gauge("kvstore_wal_disk_full",
                            "1 while the disk has no space for the write-ahead log, otherwise 0.");
    clock_distance_ = &registry.add_gauge("kvstore_clock_distance_milliseconds",
                                          "How far the wall clock is ahead of the median of all "
                                          "nodes' clocks; 0 while fewer than three are known.");
    if (is_home()) {
        disk_size_ = &registry.add_gauge(
            "kvstore_disk_size_bytes", "Size of the data directory's volume; 0 if not known yet.");
        disk_free_ = &registry.add_gauge("kvstore_disk_free_bytes",
                                         "Free space on the data directory's volume.");
    }
}

void ReplicaSet::keep_awake() {
    if (!std::exchange(is_needed_, true) && is_recovered_) {
        start_loops();
    }
}

LocalGroup& ReplicaSet::route(ShardId shard) {
    keep_awake();
    return routes_.route(shard);
}

std::vector<ShardId> ReplicaSet::shard_ids() const {
    std::vector<ShardId> ids;
    ids.reserve(replicas_.size());
    for (const auto& [id, replica] : replicas_) {
        ids.push_back(id);
    }
    return ids;
}

std::vector<ShardDescription> ReplicaSet::shards() const {
    std::vector<ShardDescription> descriptions;
    descriptions.reserve(replicas_.size());
    for (const auto& [id, replica] : replicas_) {
        descriptions.push_back(replica.description);
    }
    return descriptions;
}

// ---- shards come and go ----

async::Task<Result<Group*>> ReplicaSet::create_shard(ShardDescription description) {
    const async::GateGuard guard(gate_);
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_return co_await create_shard_inside(std::move(description));
}

async::Task<Result<Group*>> ReplicaSet::create_shard_inside(ShardDescription description) {
    KVSTORE_CO_TRY_OK(retired_);
    KVSTORE_CO_TRY_OK(shared_.log_health());
    if (replicas_.contains(description.id) || fenced_.contains(description.id)) {
        co_return Status(Code::kAlreadyExists,
                         "shard " + std::to_string(description.id.value()) + " exists already");
    }
    const ShardId id = description.id;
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
    std::unique_ptr<RaftGroup> group = *std::move(opened);
    RaftGroup* const raw = group.get();
    KVSTORE_ASSERT(!replicas_.contains(id));
    add(std::move(description), std::move(group));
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
        gate_.spawn(campaign_until_led(id));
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

void ReplicaSet::retire(const Status& why) {
    retired_ = why;
    slices_.retire(why);
    for (const ShardId shard : shard_ids()) {
        replicas_.at(shard).group->retire(why);
    }
}

async::Task<Status> ReplicaSet::drop_shard(ShardId shard) {
    const async::GateGuard guard(gate_);
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_return co_await drop_shard_inside(shard);
}

async::Task<Status> ReplicaSet::drop_shard_inside(ShardId shard) {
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

// ---- peers ----

void ReplicaSet::send_now(const raft::Message& message) {
    Bytes* const buffer = options_.transport->message_buffer(message.to, wire::kRaftTopic);
    if (buffer != nullptr) {
        wire::encode_raft_message(message, *buffer);
    }
}

void ReplicaSet::send_snapshot(RaftGroup& group, const raft::Message& message) {
    exchange_->send(ShardId(group.id().value()), message.to);
}

void ReplicaSet::on_messages(NodeId from, rpc::Received messages) {
    inbox_.clear();
    const Status decoded =
        wire::decode_raft_messages(messages.owner, messages.bytes, from, options_.self, inbox_);
    if (!decoded.ok()) {
        log_warning("messages of a peer could not be read; they are dropped",
                    {{"from", from.value()}, {"reason", decoded.to_string()}});
        return;
    }
    const bool had_one_history = shared_.contradiction.ok();
    for (raft::Message& message : inbox_) {
        const auto found = replicas_.find(ShardId(message.group.value()));
        // States come as streams; a message alone has none.
        if (found != replicas_.end() && message.kind != raft::MessageKind::kSnapshot) {
            found->second.group->step(std::move(message));
        }
    }
    if (had_one_history && !shared_.contradiction.ok() && ties_.report) {
        ties_.report();
    }
}

void ReplicaSet::note_contradiction(const Status& why) {
    if (shared_.contradiction.ok()) {
        shared_.contradiction = why;
    }
}

void ReplicaSet::on_call(NodeId /*from*/, rpc::Received /*request*/, rpc::Responder responder) {
    responder.fail({Code::kUnimplemented, "replication accepts no calls"});
}

async::Task<Result<Bytes>> ReplicaSet::on_stream(NodeId from,
                                                 Bytes header,
                                                 std::unique_ptr<rpc::IncomingStream> stream) {
    co_return co_await exchange_->receive(from, std::move(header), std::move(stream));
}

void ReplicaSet::on_peer_state(NodeId peer, bool is_connected) {
    for (auto& [id, replica] : replicas_) {
        replica.group->on_peer_state(peer, is_connected);
    }
}

RaftGroup* ReplicaSet::find_replica(ShardId shard, ShardDescription* description) {
    const auto found = replicas_.find(shard);
    if (found == replicas_.end()) {
        return nullptr;
    }
    *description = found->second.description;
    return found->second.group.get();
}

// ---- the engines ----

async::Task<Status> ReplicaSet::persist_shard(ShardId shard) {
    const auto found = replicas_.find(shard);
    if (found == replicas_.end()) {
        co_return Status(Code::kNotFound, "no shard " + std::to_string(shard.value()));
    }
    RaftGroup* const group = found->second.group.get();
    if (!group->gate().try_enter()) {
        co_return is_stopping_ ? stopping_status()
                               : Status(Code::kUnavailable,
                                        "shard " + std::to_string(shard.value()) +
                                            " is receiving a snapshot; try again");
    }
    Status persisted = co_await group->persist();
    group->gate().leave();
    co_return persisted;
}

async::Task<Status> ReplicaSet::persist_all() {
    const async::GateGuard guard(gate_);
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_return co_await persist_every();
}

async::Task<Status> ReplicaSet::persist_every() {
    Status first = co_await slices_.persist_all();
    for (const ShardId id : shard_ids()) {
        if (!replicas_.contains(id)) {
            continue;  // dropped meanwhile
        }
        const Status persisted = co_await persist_shard(id);
        if (!persisted.ok() && first.ok()) {
            first = persisted;
        }
    }
    co_return first;
}

async::Task<Status> ReplicaSet::compact_all() {
    const async::GateGuard guard(gate_);
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_await compacting_.acquire();
    Status compacted = stopping_status();
    if (may_compact_) {
        compacted = co_await compact_every();
    }
    compacting_.release();
    co_return compacted;
}

void ReplicaSet::cancel_compactions() {
    may_compact_ = false;
    slices_.cancel_compactions();
    for (auto& [id, replica] : replicas_) {
        replica.group->engine().cancel_compaction();
    }
}

async::Task<Status> ReplicaSet::compact_every() {
    KVSTORE_CO_TRY_OK(co_await persist_every());
    Status first = co_await slices_.compact_all();
    for (const ShardId id : shard_ids()) {
        if (!may_compact_) {
            co_return stopping_status();
        }
        const auto found = replicas_.find(id);
        if (found == replicas_.end() || found->second.group->gate().is_closing()) {
            continue;
        }
        // Outside the group's gate, which would hold up a drop or a newer state. An engine that
        // closes cancels its compaction and waits for it.
        const Status compacted = co_await found->second.group->engine().compact();
        if (compacted.code() == Code::kDiskFull) {
            co_return compacted;  // each further try could hold a thread until there is room
        }
        // A replica that is dropped or replaced meanwhile has nothing left to compact.
        const bool has_closed = may_compact_ && compacted.code() == Code::kUnavailable;
        if (!compacted.ok() && !has_closed && first.ok()) {
            first = compacted;
        }
    }
    co_return first;
}

std::uint64_t ReplicaSet::memory_bytes() const {
    std::uint64_t bytes = slices_.memory_bytes();
    for (const ShardId id : memory_shards_) {
        if (const auto found = replicas_.find(id); found != replicas_.end()) {
            bytes += found->second.group->engine().statistics().memory_bytes;
        }
    }
    return bytes;
}

// The system shard is exempt, since freeing memory can need writes to it.
bool ReplicaSet::is_memory_full(ShardId shard) const {
    if (!slices_.is_memory_full() || shard == cluster::kSystemShardId) {
        return false;
    }
    const auto found = replicas_.find(shard);
    return found != replicas_.end() && found->second.description.engine == EngineKind::kMemory;
}

ShardStatistics ReplicaSet::statistics_of(const Replica& replica) {
    RaftGroup& group = *replica.group;
    const std::optional<raft::NodeStatus> raft = group.raft_status();
    mvcc::ShardState state = group.shard().applied_state();
    state.compacted_revision = group.shard().retained_from();
    const mvcc::ShardCache* const cache = group.shard().cache();
    return {.description = replica.description,
            .state = state,
            .applied = group.shard().applied_index(),
            .durable = group.engine().durable_index(),
            .engine = group.engine().statistics(),
            .health = group.health(),
            .leader = group.leader(),
            .voters = group.configuration().voters,
            .learners = group.configuration().learners,
            .elections_won = raft ? raft->counters.elections_won : 0,
            .commits = group.check_commits(),
            .lag_entries = raft ? lag_of(*raft) : 0,
            .cache_bytes = cache != nullptr ? cache->usage.live_bytes() : 0,
            .cache_evicted_count = cache != nullptr ? cache->evicted_count : 0,
            .has_unsettled_decisions = !group.shard().ledger().verdicts.unsettled().empty(),
            .has_cleared_rows = group.shard().cleared_below() != Revision(),
            .read_count = group.shard().reads().count(),
            .other_read_count = group.shard().reads().other_count(),
            .lease_count = group.shard().ledger().leases.all().size()};
}

std::vector<ShardStatistics> ReplicaSet::statistics() {
    std::vector<ShardStatistics> all;
    all.reserve(replicas_.size());
    for (const auto& [id, replica] : replicas_) {
        all.push_back(statistics_of(replica));
    }
    return all;
}

async::Task<Status> ReplicaSet::stop() {
    is_stopping_ = true;
    cancel_compactions();
    routes_.refuse();
    for (auto& [id, replica] : replicas_) {
        replica.group->refuse_proposals();
        replica.maintenance->request_stop();
    }
    if (exchange_) {
        co_await exchange_->stop();
    }
    co_await gate_.close();
    Status first = co_await slices_.stop();
    const auto note = [&first](const Status& status) {
        if (!status.ok() && first.ok()) {
            first = status;
        }
    };
    // Without a log, what was applied is durable only by persisting it now.
    if (is_recovered_ && shared_.wal == nullptr) {
        const Status persisted = co_await persist_every();
        note(persisted);
    }
    for (auto& [id, replica] : replicas_) {
        // A snapshot under way is cut short: the log has what it would hold. What was replayed of a
        // log that turned out unreadable is not committed.
        async::Task<Status> stopping =
            is_recovered_ ? replica.group->stop() : replica.group->abandon();
        const Status stopped = co_await std::move(stopping);
        note(stopped);
        co_await replica.maintenance->stop();
    }
    co_await confirmer_.stop();
    const async::Deadline soon = async::Deadline::after(env_.clock.now(), kForwardsPatience);
    co_await routes_.finish(soon);
    is_ticking_over_ = true;
    co_await tick_gate_.close();
    notices_.stop();
    // Home has a log also where the durability lets no group use it.
    if (storage::Wal* const log = home_log_ ? home_log_.get() : shared_.wal) {
        const Status stopped = co_await log->stop();
        note(stopped);
    }
    co_return first;
}

async::Task<Result<std::unique_ptr<LocalHost>>> LocalHost::open(env::Env* env,
                                                                HostOptions options) {
    auto host = std::make_unique<ReplicaSet>(*env, std::move(options));
    const Status recovered = co_await host->recover();
    if (!recovered.ok()) {
        (void)co_await host->stop();
        co_return recovered;
    }
    co_return std::unique_ptr<LocalHost>(std::move(host));
}

}  // namespace kvstore::replication
