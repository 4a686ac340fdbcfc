#include "replication/host/replica_set.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/log.h"
#include "cluster/records.h"
#include "replication/host/history_budget.h"
#include "replication/host/status_tasks.h"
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
              .log_tails = {.group_bytes_max = options_.log_bytes_max,
                            .node_bytes_max = options_.node_log_bytes_max},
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
      worker_(env),
      ticker_(env),
      is_needed_(is_home()) {
    if (NodeSums* const sums = ties_.sums) {
        shared_.proposal_bytes.share(&sums->proposal_bytes, shared_.proposal_bytes_max);
        shared_.log_tails.bytes.share(&sums->log_tail_bytes, options_.node_log_bytes_max);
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
    if (is_home()) {
        log_ = std::make_unique<NodeLog>(env, options_, worker_.gate());
        WatchedNodes& listener = *this;
        peers_ = std::make_unique<PeerMonitor>(env, options_, clock_, listener);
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
    const auto ids = std::views::keys(replicas_);
    return {ids.begin(), ids.end()};
}

std::vector<ShardDescription> ReplicaSet::shards() const {
    std::vector<ShardDescription> descriptions;
    descriptions.reserve(replicas_.size());
    for (const auto& [id, replica] : replicas_) {
        descriptions.push_back(replica.description);
    }
    return descriptions;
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

void ReplicaSet::on_node_silent(NodeId peer) {
    if (upkeep_.has_bulk_traffic(peer)) {
        on_node_changed(peer);  // its followers wake, and give it a whole timeout
        return;
    }
    for (auto& [id, replica] : replicas_) {
        replica.group->on_node_silent(peer);
    }
    if (ties_.others != nullptr) {
        ties_.others->tell_of_node(&ReplicaSet::on_node_silent, peer);
    }
}

void ReplicaSet::on_node_changed(NodeId peer) {
    for (auto& [id, replica] : replicas_) {
        replica.group->on_node_changed(peer);
    }
    if (ties_.others != nullptr) {
        ties_.others->tell_of_node(&ReplicaSet::on_node_changed, peer);
    }
}

// ---- as time passes ----

void ReplicaSet::start_loops() {
    ticker_.spawn(tick_loop());
    worker_.spawn(release_loop());
    if (digests_ && options_.digest_interval > Duration()) {
        worker_.spawn(digest_loop());
    }
}

// The stop does not cut the last pause short, so that the last messages have time to leave.
async::Task<void> ReplicaSet::tick_loop() {
    while (!ticker_.is_stopping()) {
        co_await env_.clock.sleep(options_.timing.tick);
        tick();
    }
}

void ReplicaSet::tick() {
    if (is_home()) {
        if (shared_.wal != nullptr) {
            log_->tick(shared_.is_log_full());
        }
        peers_->check_clocks();
    }
    const ReplicaUpkeep::Ticked ticked = upkeep_.tick();
    fence_quarantined();
    if (exchange_) {
        exchange_->cancel_stale();
    }
    const bool has_withdrawn = upkeep_.update_withdrawals();
    if (is_home()) {
        watch_nodes();
    }
    if (log_full_ != nullptr) {
        asleep_count_->set(upkeep_.asleep_count());
        log_full_->set(is_home() && log_->is_full() ? 1 : 0);
        clock_distance_->set(is_home() ? clock_.distance_ms() : 0);  // the cores' gauges add up
    }
    if (ticked.includes_idle || routes_.has_requests()) {
        routes_.tick();
    }
    slices_.tick();
    if (ties_.report &&
        (ticked.includes_idle || has_withdrawn || ticked.has_active || !slices_.empty())) {
        ties_.report();
    }
}

void ReplicaSet::watch_nodes() {
    Sleepers all = sleepers();
    if (ties_.others != nullptr) {
        ties_.others->add_sleepers(all);
    }
    peers_->check_liveness(all.with,
                           {.incarnation = shared_.incarnation, .withdrawals = all.withdrawals});
}

async::Task<void> ReplicaSet::release_loop() {
    HistoryBudget history(
        {.bytes_max = options_.history_bytes_max,
         .reserve_bytes = options_.wal.disk_reserve_bytes + options_.wal.segment_bytes,
         .core_count = static_cast<std::uint32_t>(env_.cores.count())},
        ties_.sums != nullptr ? &ties_.sums->history_bytes : nullptr);
    for (;;) {
        const bool goes_on = co_await worker_.sleep(kReleaseInterval);
        if (!goes_on) {
            co_return;
        }
        const bool includes_replicas = upkeep_.begin_round();
        if (includes_replicas) {
            upkeep_.release_logs();
        }
        slices_.tend();
        co_await shorten_log();
        count_damaged();
        const auto space = co_await env_.disk.space();
        shared_.free_bytes = space.ok() ? space->available : UINT64_MAX;
        if (space.ok() && disk_size_ != nullptr) {
            disk_size_->set(static_cast<std::int64_t>(space->total));
            disk_free_->set(static_cast<std::int64_t>(space->available));
        }
        if (includes_replicas) {
            history.keep(upkeep_.tend_replicas(), space.ok() ? *space : env::DiskSpace());
        }
    }
}

// One shard after the other: nothing waits for it.
async::Task<void> ReplicaSet::digest_loop() {
    for (;;) {
        const bool goes_on = co_await worker_.sleep(options_.digest_interval);
        if (!goes_on) {
            co_return;
        }
        for (const ShardId id : shard_ids()) {
            if (!worker_.is_stopping()) {
                co_await digests_->check(id);
            }
        }
    }
}

async::Task<void> ReplicaSet::shorten_log() {
    if (!is_home() || shared_.wal == nullptr) {
        co_return;
    }
    const std::optional<NodeLog::Laggard> laggard = log_->find_laggard();
    if (!laggard) {
        co_return;
    }
    const auto [shard, is_very_long] = *laggard;
    if (ties_.others == nullptr || !ties_.others->shorten_log_of(shard, is_very_long)) {
        co_await free_log_of(shard, is_very_long);
    }
}

void ReplicaSet::shorten_log_of(ShardId shard, bool is_very_long) {
    worker_.spawn(free_log_of(shard, is_very_long));
}

async::Task<void> ReplicaSet::free_log_of(ShardId shard, bool is_very_long) {
    const auto found = replicas_.find(shard);
    if (found != replicas_.end()) {
        found->second.maintenance->request_snapshot();
        upkeep_.note_change();
    } else if (slices::is_slice(shard)) {
        slices_.shorten_log(shard, is_very_long);
    } else if (fenced_.contains(shard) && !routes_.is_only_here(shard) && is_very_long) {
        // Its entries are kept for people, but where other nodes have them not at any price.
        log_warning("discarding the log entries of a damaged replica, because the log is too long",
                    {{"shard", shard.value()}});
        const Status forgotten = co_await forget_fenced(shard);
        if (!forgotten.ok()) {
            log_warning("the log entries of a damaged replica could not be discarded",
                        {{"reason", forgotten.to_string()}});
        }
    }
}

// ---- the engines ----

async::Task<Status> ReplicaSet::persist_shard(ShardId shard) {
    RaftGroup* const group = find_raft_group(shard);
    if (group == nullptr) {
        co_return Status(Code::kNotFound, "no shard " + std::to_string(shard.value()));
    }
    const async::GateGuard guard(group->gate());
    if (!guard.is_inside()) {
        co_return worker_.is_stopping() ? stopping_status()
                                        : Status(Code::kUnavailable,
                                                 "shard " + std::to_string(shard.value()) +
                                                     " is receiving a snapshot; try again");
    }
    co_return co_await group->persist();
}

async::Task<Status> ReplicaSet::persist_all() {
    const async::GateGuard guard(worker_.gate());
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_return co_await persist_every();
}

async::Task<Status> ReplicaSet::persist_every() {
    Status first = co_await slices_.persist_all();
    for (const ShardId id : shard_ids()) {
        if (replicas_.contains(id)) {  // else it was dropped meanwhile
            co_await keep_first_failure(persist_shard(id), &first);
        }
    }
    co_return first;
}

void ReplicaSet::cancel_compactions() {
    compactor_.cancel();
    if (is_home()) {
        log_->cancel_renewals();
    }
}

// The log may have segments in store while an engine has no room, and writes are refused then too.
Status ReplicaSet::log_health() const {
    Status health = shared_.log_health();
    for (const auto& [id, replica] : replicas_) {
        if (health.ok() && replica.group->is_out_of_room()) {
            health = {Code::kDiskFull,
                      "the disk has no space for the data of shard " + std::to_string(id.value())};
        }
    }
    if (health.code() != Code::kDiskFull) {
        return health;
    }
    return {Code::kDiskFull,
            std::string(health.message()) + "; enlarge the disk or delete other files on it"};
}

bool ReplicaSet::gave_up_for_slow_log() const {
    return std::ranges::any_of(
        replicas_, [](const auto& entry) { return entry.second.group->gave_up_for_slow_log(); });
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
            .has_unsettled_decisions = !group.shard().ledger().decisions.unsettled().empty(),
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
    worker_.request_stop();
    cancel_compactions();
    routes_.refuse();
    for (auto& [id, replica] : replicas_) {
        replica.group->refuse_proposals();
        replica.maintenance->request_stop();
    }
    if (exchange_) {
        co_await exchange_->stop();
    }
    co_await worker_.stop();
    Status first = co_await slices_.stop();
    // Without a log, what was applied is durable only by persisting it now.
    if (is_recovered_ && shared_.wal == nullptr) {
        co_await keep_first_failure(persist_every(), &first);
    }
    for (auto& [id, replica] : replicas_) {
        // A snapshot under way is cut short: the log has what it would hold. What was replayed of a
        // log that turned out unreadable is not committed.
        async::Task<Status> stopping =
            is_recovered_ ? replica.group->stop() : replica.group->abandon();
        co_await keep_first_failure(std::move(stopping), &first);
        co_await replica.maintenance->stop();
    }
    co_await confirmer_.stop();
    const async::Deadline soon = async::Deadline::after(env_.clock.now(), kForwardsPatience);
    co_await routes_.finish(soon);
    co_await ticker_.stop();
    notices_.stop();
    // Home has a log also where the durability lets no group use it.
    if (storage::Wal* const log = is_home() ? log_->wal() : shared_.wal) {
        co_await keep_first_failure(log->stop(), &first);
    }
    co_return first;
}

}  // namespace kvstore::replication
