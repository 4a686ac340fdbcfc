// What a host does as time passes: ticks, looks at its log and its clock, and keeps the log short.
#include <algorithm>
#include <string>
#include <utility>

#include "base/log.h"
#include "replication/host/history_budget.h"
#include "replication/host/replica_set.h"

namespace kvstore::replication {
namespace {

void add_members(const RaftGroup& group, NodeId self, Sleepers& sleepers) {
    const raft::ConfState& members = group.configuration();
    for (const auto* const some : {&members.voters, &members.learners}) {
        for (const NodeId node : *some) {
            if (node != self) {
                sleepers.add(node);
            }
        }
    }
}

}  // namespace

void ReplicaSet::start_loops() {
    tick_gate_.spawn(tick_loop());
    gate_.spawn(release_loop());
    if (digests_ && options_.digest_interval > Duration()) {
        gate_.spawn(digest_loop());
    }
}

async::Task<void> ReplicaSet::tick_loop() {
    while (!is_ticking_over_) {
        co_await env_.clock.sleep(options_.timing.tick);
        tick();
    }
}

// Heartbeats wait behind large values, so timeouts run slower for a peer with such traffic. They
// still run: the peer may hang.
void ReplicaSet::excuse_busy_peers() {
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
void ReplicaSet::tick() {
    if (is_home()) {
        look_for_room();
        look_at_log();
        look_at_clock();
    }
    excuse_busy_peers();
    if (env_.clock.now() >= full_pace_until_) {
        shared_.idle_slowdown =
            std::max(options_.timing.idle_slowdown_min,
                     cluster::idle_slowdown(replicas_.size() * env_.cores.count()));
    }
    const bool includes_idle = ++tick_count_ % shared_.idle_slowdown == 0;
    const std::set<GroupId> active = std::exchange(shared_.active, {});
    if (includes_idle) {
        tick_all_replicas();
    } else {
        for (const GroupId id : active) {
            if (const auto found = replicas_.find(ShardId(id.value())); found != replicas_.end()) {
                tick_replica(found->second);
            }
        }
    }
    fence_quarantined();
    if (exchange_) {
        exchange_->cancel_stale();
    }
    const bool has_withdrawn =
        std::exchange(sleepers_.withdrawals, shared_.withdrawals) != shared_.withdrawals;
    if (watch_) {
        watch_nodes();
    }
    if (log_full_ != nullptr) {
        log_full_->set(is_log_full_ ? 1 : 0);
        clock_distance_->set(is_home() ? clock_.distance_ms() : 0);  // the cores' gauges add up
    }
    if (includes_idle || routes_.has_requests()) {
        routes_.tick();
    }
    slices_.tick();
    if (ties_.report && (includes_idle || has_withdrawn || !active.empty() || !slices_.empty())) {
        ties_.report();
    }
}

// Another core's copy of the catalogue may change a moment later, so one look would not do.
void ReplicaSet::expect_new_cache_options() {
    full_pace_until_ = env_.clock.now() + std::chrono::seconds(1);
    shared_.idle_slowdown = 1;
    for (auto& [id, replica] : replicas_) {
        replica.maintenance->notice_activity();
    }
}

void ReplicaSet::tick_replica(Replica& replica) {
    if (replica.group->activity().is_active()) {
        replica.maintenance->notice_activity();
        const Index applied = replica.group->shard().applied_index();
        if (std::exchange(replica.ticked_at, applied) != applied) {
            upkeep_pace_.note_change();
        }
    }
    replica.group->tick();
    if (replica.group->is_asleep()) {
        add_members(*replica.group, options_.self, sleepers_);
    }
}

void ReplicaSet::tick_all_replicas() {
    sleepers_.with.clear();
    std::int64_t asleep = 0;
    for (auto& [id, replica] : replicas_) {
        tick_replica(replica);
        asleep += replica.group->is_asleep() ? 1 : 0;
    }
    if (asleep_count_ != nullptr) {
        asleep_count_->set(asleep);
    }
}

void ReplicaSet::watch_nodes() {
    Sleepers all = sleepers_;
    if (ties_.others != nullptr) {
        ties_.others->add_sleepers(all);
    }
    watch_->tick(all.with, {.incarnation = shared_.incarnation, .withdrawals = all.withdrawals});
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

void ReplicaSet::look_for_room() {
    if (is_log_full_ == shared_.is_log_full()) {
        return;
    }
    is_log_full_ = !is_log_full_;
    if (is_log_full_) {
        log_warning(
            "the disk has no space for the log; this node refuses writes and transfers its "
            "leaderships until space is freed",
            {{"node_number", options_.self.value()}});
    } else {
        log_info("the disk has space for the log again", {{"node_number", options_.self.value()}});
    }
}

void ReplicaSet::look_at_log() {
    if (shared_.wal == nullptr || !log_watch_.look(*shared_.wal, env_.clock.now())) {
        return;
    }
    if (log_watch_.is_hung()) {
        log_warning(
            "the disk does not respond; writes to the log wait, and other nodes take over; check "
            "the disk",
            {{"node_number", options_.self.value()}});
    } else {
        log_info("the disk responds again", {{"node_number", options_.self.value()}});
    }
}

void ReplicaSet::look_at_clock() {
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
            "this node's clock is far from the others'; it transfers its leaderships and uses "
            "their time. Check its time synchronization",
            {{"node_number", options_.self.value()}, {"ahead_ms", clock_.distance_ms()}});
    } else {
        log_info("this node's clock agrees with the others' again",
                 {{"node_number", options_.self.value()}});
    }
}

void ReplicaSet::on_node_silent(NodeId peer) {
    if (std::ranges::find(busy_peers_, peer) != busy_peers_.end()) {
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

async::Task<void> ReplicaSet::release_loop() {
    HistoryBudget history(
        {.bytes_max = options_.history_bytes_max,
         .reserve_bytes = options_.wal.disk_reserve_bytes + options_.wal.segment_bytes,
         .core_count = static_cast<std::uint32_t>(env_.cores.count())},
        ties_.sums != nullptr ? &ties_.sums->history_bytes : nullptr);
    MonotonicTime next = env_.clock.now() + kReleaseInterval;
    while (!is_stopping_) {
        co_await env_.clock.sleep(std::chrono::milliseconds(100));
        if (env_.clock.now() < next) {
            continue;
        }
        next = env_.clock.now() + kReleaseInterval;
        const bool includes_replicas = upkeep_pace_.is_due_with(shared_.idle_slowdown);
        if (includes_replicas) {
            release_logs();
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
            history.keep(tend_replicas(), space.ok() ? *space : env::DiskSpace());
        }
    }
}

void ReplicaSet::release_logs() {
    for (auto& [id, replica] : replicas_) {
        replica.group->release_log();
        if (replica.group->is_leader()) {
            // What is refused now is asked for again.
            static_cast<void>(replica.group->rise_to(shared_.level));
        }
    }
}

std::vector<storage::ChangeLog*> ReplicaSet::tend_replicas() {
    std::vector<storage::ChangeLog*> logs;
    for (auto& [id, replica] : replicas_) {
        if (storage::ChangeLog* const log = replica.group->tend()) {
            logs.push_back(log);
        }
    }
    return logs;
}

void ReplicaSet::count_damaged() {
    if (damaged_count_ != nullptr) {
        damaged_count_->set(static_cast<std::int64_t>(damaged().size()));
    }
}

// One shard after the other: nothing waits for it.
async::Task<void> ReplicaSet::digest_loop() {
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
async::Task<void> ReplicaSet::shorten_log() {
    const std::uint64_t segment_count = wal_statistics().segment_count;
    if (shared_.wal == nullptr || segment_count <= options_.log_segments_max) {
        co_return;
    }
    const std::optional<GroupId> laggard = home_log_->find_laggard();
    if (!laggard) {
        co_return;
    }
    const ShardId shard(laggard->value());
    const bool is_very_long = segment_count > kFencedSegments * options_.log_segments_max;
    if (ties_.others == nullptr || !ties_.others->shorten_log_of(shard, is_very_long)) {
        co_await free_log_of(shard, is_very_long);
    }
}

void ReplicaSet::shorten_log_of(ShardId shard, bool is_very_long) {
    gate_.spawn(free_log_of(shard, is_very_long));
}

async::Task<void> ReplicaSet::free_log_of(ShardId shard, bool is_very_long) {
    const auto found = replicas_.find(shard);
    if (found != replicas_.end()) {
        found->second.maintenance->request_snapshot();
        upkeep_pace_.note_change();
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
