#include "replication/host.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "replication/node_host.h"
#include "replication/shard_folder.h"
#include "wire/raft_messages.h"

namespace kvstore::replication {
namespace {

metrics::Histogram* add_commit_latency(metrics::Registry* registry) {
    if (registry == nullptr) {
        return nullptr;
    }
    return &registry->add_histogram("kvstore_raft_commit_latency_seconds",
                                    "Time from the first proposal of a batch to its commit.",
                                    {},
                                    metrics::Unit::kNanoseconds);
}

Status stopping_status() {
    return {Code::kUnavailable, "the server is stopping"};
}

// Adds the nodes with the group's other members; each once.
void add_members(const RaftGroup& group, NodeId self, std::vector<NodeId>& nodes) {
    const raft::ConfState& members = group.configuration();
    for (const auto* const some : {&members.voters, &members.learners}) {
        for (const NodeId node : *some) {
            if (node != self && std::ranges::find(nodes, node) == nodes.end()) {
                nodes.push_back(node);
            }
        }
    }
}

}  // namespace

NodeHost::NodeHost(env::Env& env, HostOptions options)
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
              .commit_latency = add_commit_latency(options_.registry)},
      lsm_(storage::make_lsm_shared(options_.lsm)),
      routes_(RouteShared{.env = env,
                          .clock = clock_,
                          .transport = options_.transport,
                          .self = options_.self,
                          .locate = std::move(options_.locate),
                          .bytes_max = options_.proposal_bytes_max}),
      fenced_(env.disk),
      gate_(env.scheduler),
      compacting_(env.scheduler, 1),
      tick_gate_(env.scheduler) {
    if (options_.transport != nullptr) {
        StateOwner& owner = *this;
        exchange_.emplace(env, owner, *options_.transport, options_.self);
        digests_.emplace(
            env, *options_.transport, options_.self, options_.registry, [this](ShardId shard) {
                return find_raft_group(shard);
            });
        options_.transport->add_service(wire::kRaftTopic, this);
        WatchedNodes& watched = *this;
        watch_.emplace(*options_.transport, watched, options_.timing.election_ticks);
        clocks_.emplace(env, *options_.transport, clock_);
        if (options_.has_others) {
            clock_.expect_peers();
        }
    }
    clock_.look();  // a jump before the first tick is doubted too
    if (options_.registry != nullptr) {
        damaged_count_ = &options_.registry->add_gauge(
            "kvstore_replication_damaged_replicas",
            "Replicas of this node that take no part, since they are damaged.");
        asleep_count_ = &options_.registry->add_gauge("kvstore_raft_groups_asleep",
                                                      "Replicas here whose idle groups sleep.");
        log_full_ = &options_.registry->add_gauge(
            "kvstore_wal_disk_full", "1 while the disk has no room for the log, else 0.");
        clock_distance_ =
            &options_.registry->add_gauge("kvstore_clock_distance_milliseconds",
                                          "How far the wall clock is ahead of the middle of all "
                                          "nodes' clocks; 0 while less than three are known.");
    }
}

std::vector<ShardId> NodeHost::shard_ids() const {
    std::vector<ShardId> ids;
    ids.reserve(replicas_.size());
    for (const auto& [id, replica] : replicas_) {
        ids.push_back(id);
    }
    return ids;
}

std::vector<ShardDescription> NodeHost::shards() const {
    std::vector<ShardDescription> descriptions;
    descriptions.reserve(replicas_.size());
    for (const auto& [id, replica] : replicas_) {
        descriptions.push_back(replica.description);
    }
    return descriptions;
}

// ---- shards come and go ----

async::Task<Result<Group*>> NodeHost::create_shard(ShardDescription description) {
    const async::GateGuard guard(gate_);
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_return co_await create_shard_inside(std::move(description));
}

async::Task<Result<Group*>> NodeHost::create_shard_inside(ShardDescription description) {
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
    if (!made.ok()) {
        if (made.code() != Code::kAlreadyExists) {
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
    co_return &routes_.route(id);
}

async::Task<void> NodeHost::give_up_creating(ShardId shard) {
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

void NodeHost::retire(const Status& why) {
    retired_ = why;
    for (const ShardId shard : shard_ids()) {
        replicas_.at(shard).group->retire(why);
    }
}

async::Task<Status> NodeHost::drop_shard(ShardId shard) {
    const async::GateGuard guard(gate_);
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_return co_await drop_shard_inside(shard);
}

async::Task<Status> NodeHost::drop_shard_inside(ShardId shard) {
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

async::Task<Status> NodeHost::abandon(Replica* replica) {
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
async::Task<Status> NodeHost::remove_dropped(ShardId shard) {
    KVSTORE_CO_TRY_OK(co_await mark_shard_folder_dropped(&env_.disk, shard));
    if (shared_.wal != nullptr) {
        KVSTORE_CO_TRY_OK(shared_.wal->drop(GroupId(shard.value())));
        co_await settle_log();
    }
    const Status removed = co_await remove_shard_folder(&env_.disk, shard);
    if (!removed.ok()) {
        // Another replica of the shard must not find what is left of this one.
        half_made_.insert(shard);
        log_warning("the folder of a dropped shard could not be removed; the next start will",
                    {{"shard", shard.value()}, {"reason", removed.to_string()}});
    }
    co_return Status();
}

async::Task<void> NodeHost::settle_log() {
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

void NodeHost::send_now(const raft::Message& message) {
    Bytes* const buffer = options_.transport->message_buffer(message.to, wire::kRaftTopic);
    if (buffer != nullptr) {
        wire::encode_raft_message(message, *buffer);
    }
}

void NodeHost::send_snapshot(RaftGroup& group, const raft::Message& message) {
    exchange_->send(ShardId(group.id().value()), message.to);
}

void NodeHost::on_messages(NodeId from, rpc::Received messages) {
    inbox_.clear();
    const Status decoded =
        wire::decode_raft_messages(messages.owner, messages.bytes, from, options_.self, inbox_);
    if (!decoded.ok()) {
        log_warning("messages of a peer could not be read; they are dropped",
                    {{"from", from.value()}, {"reason", decoded.to_string()}});
        return;
    }
    for (raft::Message& message : inbox_) {
        const auto found = replicas_.find(ShardId(message.group.value()));
        // States come as streams; a message alone has none.
        if (found != replicas_.end() && message.kind != raft::MessageKind::kSnapshot) {
            found->second.group->step(std::move(message));
        }
    }
}

void NodeHost::on_call(NodeId /*from*/, rpc::Received /*request*/, rpc::Responder responder) {
    responder.fail({Code::kUnimplemented, "replication takes no calls"});
}

async::Task<Result<Bytes>> NodeHost::on_stream(NodeId from,
                                               Bytes header,
                                               std::unique_ptr<rpc::IncomingStream> stream) {
    co_return co_await exchange_->receive(from, std::move(header), std::move(stream));
}

void NodeHost::on_peer_state(NodeId peer, bool is_connected) {
    for (auto& [id, replica] : replicas_) {
        replica.group->on_peer_state(peer, is_connected);
    }
}

RaftGroup* NodeHost::find_replica(ShardId shard, ShardDescription* description) {
    const auto found = replicas_.find(shard);
    if (found == replicas_.end()) {
        return nullptr;
    }
    *description = found->second.description;
    return found->second.group.get();
}

// ---- upkeep ----

async::Task<void> NodeHost::tick_loop() {
    while (!is_ticking_over_) {
        co_await env_.clock.sleep(options_.timing.tick);
        tick();
    }
}

// Heartbeats wait behind large values, so timeouts run slower for a peer with such traffic. They
// still run: the peer may hang.
void NodeHost::excuse_busy_peers() {
    constexpr std::uint64_t kSlowdown = 5;
    if (options_.transport == nullptr) {
        return;
    }
    busy_peers_.clear();
    for (const rpc::PeerStatus& peer : options_.transport->peers()) {
        if (peer.is_connected && peer.has_bulk_traffic) {
            busy_peers_.push_back(peer.id);
        }
    }
    if (!busy_peers_.empty() && ++busy_ticks_ % kSlowdown != 0) {
        for (auto& [id, replica] : replicas_) {
            replica.group->wait_longer_for(busy_peers_);
        }
    }
}

// All groups in one turn, so that what they say to a node leaves in one message.
void NodeHost::tick() {
    look_for_room();
    look_at_log();
    look_at_clock();
    excuse_busy_peers();
    std::vector<NodeId> asleep_with;
    std::int64_t asleep = 0;
    for (auto& [id, replica] : replicas_) {
        replica.group->tick();
        if (replica.group->is_asleep()) {
            ++asleep;
            add_members(*replica.group, options_.self, asleep_with);
        }
    }
    fence_quarantined();
    if (exchange_) {
        exchange_->cancel_stale();
    }
    if (watch_) {
        watch_->tick(asleep_with,
                     {.incarnation = shared_.incarnation, .withdrawals = shared_.withdrawals});
    }
    if (asleep_count_ != nullptr) {
        asleep_count_->set(asleep);
        log_full_->set(is_log_full_ ? 1 : 0);
        clock_distance_->set(clock_.distance_ms());
    }
    routes_.tick();
}

// The log may have segments in store while an engine has no room, and writes are refused then too.
Status NodeHost::log_health() const {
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

void NodeHost::look_for_room() {
    if (is_log_full_ == shared_.is_log_full()) {
        return;
    }
    is_log_full_ = !is_log_full_;
    if (is_log_full_) {
        log_warning(
            "the disk has no room for the log; this node takes no writes and leads nothing "
            "that another node can lead, until there is room",
            {{"node", options_.self.value()}});
    } else {
        log_info("the disk has room for the log again", {{"node", options_.self.value()}});
    }
}

void NodeHost::look_at_log() {
    if (shared_.wal == nullptr || !log_watch_.look(*shared_.wal, env_.clock.now())) {
        return;
    }
    if (log_watch_.is_hung()) {
        log_warning("the disk does not answer; what needs the log waits, and other nodes take over",
                    {{"node", options_.self.value()}});
    } else {
        log_info("the disk answers again", {{"node", options_.self.value()}});
    }
}

void NodeHost::look_at_clock() {
    if (clocks_) {
        clocks_->tick();
    }
    clock_.look();
    if (is_clock_far_ == clock_.is_far()) {
        return;
    }
    is_clock_far_ = !is_clock_far_;
    if (is_clock_far_) {
        log_warning(
            "this node's clock is far from the others'; it leads nothing that another node can "
            "lead, and takes their time for the right one. Check its time synchronization",
            {{"node", options_.self.value()}, {"ahead_ms", clock_.distance_ms()}});
    } else {
        log_info("this node's clock agrees with the others' again",
                 {{"node", options_.self.value()}});
    }
}

void NodeHost::on_node_silent(NodeId peer) {
    if (std::ranges::find(busy_peers_, peer) != busy_peers_.end()) {
        on_node_changed(peer);  // its followers wake, and give it a whole timeout
        return;
    }
    for (auto& [id, replica] : replicas_) {
        replica.group->on_node_silent(peer);
    }
}

void NodeHost::on_node_changed(NodeId peer) {
    for (auto& [id, replica] : replicas_) {
        replica.group->on_node_changed(peer);
    }
}

async::Task<void> NodeHost::release_loop() {
    MonotonicTime next = env_.clock.now() + kReleaseInterval;
    while (!is_stopping_) {
        co_await env_.clock.sleep(std::chrono::milliseconds(100));
        if (env_.clock.now() < next) {
            continue;
        }
        next = env_.clock.now() + kReleaseInterval;
        for (auto& [id, replica] : replicas_) {
            replica.group->release_log();
            if (replica.group->is_leader()) {
                // What is refused now is asked for again.
                static_cast<void>(replica.group->rise_to(shared_.level));
            }
        }
        co_await shorten_log();
        count_damaged();
        const auto space = co_await env_.disk.space();
        shared_.free_bytes = space.ok() ? space->available : UINT64_MAX;
    }
}

void NodeHost::count_damaged() {
    if (damaged_count_ != nullptr) {
        damaged_count_->set(static_cast<std::int64_t>(damaged().size()));
    }
}

// One shard after the other: nothing waits for it.
async::Task<void> NodeHost::digest_loop() {
    MonotonicTime next = env_.clock.now() + options_.digest_interval;
    while (!is_stopping_) {
        co_await env_.clock.sleep(std::chrono::milliseconds(100));
        if (env_.clock.now() < next) {
            continue;
        }
        for (const ShardId id : shard_ids()) {
            if (!is_stopping_) {
                co_await digests_->check(id);
            }
        }
        next = env_.clock.now() + options_.digest_interval;
    }
}

// The shard to persist is the one that keeps the oldest segment, however little it has written
// since: a busy shard persisting again and again would free nothing.
async::Task<void> NodeHost::shorten_log() {
    if (shared_.wal == nullptr || wal_->statistics().segment_count <= options_.log_segments_max) {
        co_return;
    }
    const std::optional<GroupId> laggard = wal_->find_laggard();
    if (!laggard) {
        co_return;
    }
    const ShardId shard(laggard->value());
    const auto found = replicas_.find(shard);
    if (found != replicas_.end()) {
        found->second.maintenance->request_snapshot();
    } else if (fenced_.contains(shard) && !routes_.is_only_here(shard) &&
               wal_->statistics().segment_count > kFencedSegments * options_.log_segments_max) {
        // Its entries are kept for people, but where other nodes have them not at any price.
        log_warning("the log entries of a damaged replica are given up, for the log is long",
                    {{"shard", shard.value()}});
        const Status forgotten = co_await forget_fenced(shard);
        if (!forgotten.ok()) {
            log_warning("they stay for now", {{"reason", forgotten.to_string()}});
        }
    }
}

// With the entries goes what it had promised, so it must not come back.
async::Task<Status> NodeHost::forget_fenced(ShardId shard) {
    if (!closing_.insert(shard).second) {
        co_return Status(Code::kUnavailable, "the damaged replica is being closed");
    }
    const Status marked = co_await fenced_.mark(shard);
    closing_.erase(shard);
    co_return marked.ok() ? wal_->drop(GroupId(shard.value())) : marked;
}

async::Task<Status> NodeHost::persist_shard(ShardId shard) {
    const auto found = replicas_.find(shard);
    if (found == replicas_.end()) {
        co_return Status(Code::kNotFound, "no shard " + std::to_string(shard.value()));
    }
    RaftGroup* const group = found->second.group.get();
    if (!group->gate().try_enter()) {
        co_return is_stopping_ ? stopping_status()
                               : Status(Code::kUnavailable,
                                        "shard " + std::to_string(shard.value()) +
                                            " is receiving a newer state; try again");
    }
    Status persisted = co_await group->persist();
    group->gate().leave();
    co_return persisted;
}

async::Task<Status> NodeHost::persist_all() {
    const async::GateGuard guard(gate_);
    if (!guard.is_inside()) {
        co_return stopping_status();
    }
    co_return co_await persist_every();
}

async::Task<Status> NodeHost::persist_every() {
    Status first;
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

async::Task<Status> NodeHost::compact_all() {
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

void NodeHost::cancel_compactions() {
    may_compact_ = false;
    for (auto& [id, replica] : replicas_) {
        replica.group->engine().cancel_compaction();
    }
}

async::Task<Status> NodeHost::compact_every() {
    KVSTORE_CO_TRY_OK(co_await persist_every());
    Status first;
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

std::uint64_t NodeHost::memory_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [id, replica] : replicas_) {
        if (replica.description.engine == EngineKind::kMemory) {
            bytes += replica.group->engine().statistics().memory_bytes;
        }
    }
    return bytes;
}

std::vector<ShardStatistics> NodeHost::statistics() {
    std::vector<ShardStatistics> all;
    all.reserve(replicas_.size());
    for (auto& [id, replica] : replicas_) {
        const storage::Engine& engine = replica.group->engine();
        const std::optional<raft::NodeStatus> raft = replica.group->raft_status();
        all.push_back({.description = replica.description,
                       .state = replica.group->shard().state(),
                       .applied = replica.group->shard().applied_index(),
                       .durable = engine.durable_index(),
                       .engine = engine.statistics(),
                       .health = replica.group->health(),
                       .leader = replica.group->leader(),
                       .voters = replica.group->configuration().voters,
                       .learners = replica.group->configuration().learners,
                       .elections_won = raft ? raft->counters.elections_won : 0,
                       .commits = replica.group->check_commits()});
    }
    return all;
}

async::Task<Status> NodeHost::stop() {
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
    Status first;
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
    const async::Deadline soon = async::Deadline::after(env_.clock.now(), kForwardsPatience);
    co_await routes_.finish(soon);
    is_ticking_over_ = true;
    co_await tick_gate_.close();
    notices_.stop();
    if (wal_) {
        const Status stopped = co_await wal_->stop();
        note(stopped);
    }
    co_return first;
}

async::Task<Result<std::unique_ptr<LocalHost>>> LocalHost::open(env::Env* env,
                                                                HostOptions options) {
    auto host = std::make_unique<NodeHost>(*env, std::move(options));
    const Status recovered = co_await host->recover();
    if (!recovered.ok()) {
        (void)co_await host->stop();
        co_return recovered;
    }
    co_return std::unique_ptr<LocalHost>(std::move(host));
}

}  // namespace kvstore::replication
