// The replicas of one core. replica_set_lifecycle.cc opens, creates, drops and fences them;
// replica_set.cc has the rest. SpreadHost joins the sets of several cores.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/assert.h"
#include "base/containers/id_map.h"
#include "env/worker.h"
#include "replication/fenced_replicas.h"
#include "replication/host/child_shards.h"
#include "replication/host/compactor.h"
#include "replication/host/host_shard_actor.h"
#include "replication/host/local_host.h"
#include "replication/host/node_log.h"
#include "replication/host/peer_monitor.h"
#include "replication/host/replica_upkeep.h"
#include "replication/quorum/slice_host.h"
#include "replication/quorum/slice_id.h"
#include "replication/reads/round_confirmer.h"
#include "replication/shard_folder.h"
#include "replication/strong/commit_notices.h"
#include "replication/strong/digest_checks.h"
#include "replication/strong/forwarded/routes.h"
#include "replication/strong/node_watch.h"
#include "replication/strong/raft_group.h"
#include "replication/strong/state_exchange.h"
#include "wire/topics.h"

namespace kvstore::replication {

class ReplicaSet;

// The hosts of the other cores, as the home core's sees them.
class OtherHosts {
public:
    virtual void add_sleepers(Sleepers& sleepers) const = 0;
    // Calls `told` later, on each core that has a shard.
    virtual void tell_of_node(void (ReplicaSet::*told)(NodeId), NodeId peer) = 0;
    // As ReplicaSet::shorten_log_of(), later. Returns: false: the shard is on no other core.
    virtual bool shorten_log_of(ShardId shard, bool is_very_long) = 0;

protected:
    ~OtherHosts() = default;
};

// What ties a core's host to those of the other cores. A host that has no others needs none of it.
struct HostTies {
    std::shared_ptr<storage::SharedMemory> memory{};
    NodeSums* sums = nullptr;
    std::shared_ptr<ReplicaWaits::ByCore> waits{};
    OtherHosts* others = nullptr;  // on the home core
    // On the other cores. Called after each tick, and at once for news that cannot wait.
    Callback<void()> report{};
};

// Lifetime    As Host. HostRecovery starts it.
// Runs on     One core.
// Invariants  the set of the home core, and no other, has the NodeLog and the PeerMonitor
class ReplicaSet final : public LocalHost,
                         private RaftLink,
                         private MessageSink,
                         private StateOwner,
                         private slices::SliceOwner,
                         private WatchedNodes,
                         private rpc::Service {
public:
    ReplicaSet(env::Env& env, HostOptions options, HostTies ties = {});

    slices::SliceHost& slices() override { return slices_; }
    RoundConfirmer& confirmer() override { return confirmer_; }
    HostShardActor& actor() override { return actor_; }
    LocalGroup& route(ShardId shard) override;
    void forget_route(ShardId shard) override { routes_.forget(shard); }
    LocalGroup* find_group(ShardId shard) override { return routes_.find_with_replica(shard); }
    Status forward_reads(NodeId node,
                         ShardId shard,
                         ByteView reads,
                         async::Deadline deadline,
                         rpc::CallSink* sink) override {
        return routes_.forward_reads(node, shard, reads, deadline, sink);
    }
    void set_ask_server(AskServer* server) override { routes_.set_ask_server(server); }
    void set_policy(ShardPolicy* policy) override { shared_.policy = policy; }
    RaftGroup* find_raft_group(ShardId shard) override {
        const auto found = replicas_.find(shard);
        return found == replicas_.end() ? nullptr : found->second.group.get();
    }
    [[nodiscard]] std::vector<ShardDescription> shards() const override;
    [[nodiscard]] std::vector<DamagedReplica> damaged() const override;
    [[nodiscard]] bool has_lost_log() const override { return has_lost_log_; }
    void forget_lost_log() override { has_lost_log_ = false; }
    async::Task<Status> fence_missing(ShardId shard, std::string why) override;
    void set_level(Level level) override {
        shared_.level = std::clamp(level, shared_.level, kNewestLevel);
        routes_.set_level(shared_.level);
    }
    void expect_new_cache_options() override { upkeep_.tick_at_full_pace(); }
    void retire(const Status& why) override;
    [[nodiscard]] Status check_one_history() const override { return shared_.contradiction; }
    async::Task<Result<Group*>> create_shard(ShardDescription description) override;
    async::Task<Status> drop_shard(ShardId shard) override;
    async::Task<Status> seed_child(ShardId parent, ChildSeed* seed) override {
        return child_shards::seed_child(&worker_, this, parent, seed, options_.first_index);
    }
    async::Task<Status> measure_shard(ShardId shard, mvcc::Measurement* measured) override {
        return child_shards::measure_shard(&worker_, this, shard, measured);
    }
    async::Task<Status> sample_reads(ShardId shard,
                                     std::uint64_t interval,
                                     std::vector<Bytes>* keys) override {
        return child_shards::sample_reads(&worker_, this, shard, interval, keys);
    }
    async::Task<Status> persist_shard(ShardId shard) override;
    async::Task<Status> persist_all() override;
    async::Task<Status> compact_all() override { return compactor_.compact_all(); }
    async::Task<Status> scrub_shard(ShardId shard, Revision compacted, LateReaders late) override {
        return compactor_.scrub_shard(shard, compacted, late);
    }
    NodeLog& log() override {
        KVSTORE_ASSERT(log_ != nullptr);
        return *log_;
    }
    void cancel_compactions() override;
    [[nodiscard]] const Thresholds& thresholds() const override { return options_; }
    NodeClock& clock() override { return clock_; }
    [[nodiscard]] storage::WalStatistics wal_statistics() const override {
        return log_ ? log_->statistics() : storage::WalStatistics{};
    }
    [[nodiscard]] storage::MemoryForecast memory_forecast() const override {
        return storage::forecast_of(*ties_.memory);
    }
    [[nodiscard]] Status log_health() const override;
    [[nodiscard]] bool is_log_hung() const override { return log_ && log_->is_hung(); }
    [[nodiscard]] std::uint64_t memory_bytes() const override;
    [[nodiscard]] bool gave_up_for_slow_log() const override;
    [[nodiscard]] std::uint32_t idle_slowdown() const { return shared_.idle_slowdown; }
    std::vector<ShardStatistics> statistics() override;
    async::Task<Status> stop() override;

    // ---- for its parts, and the sets of other cores ----

    [[nodiscard]] const IdMap<ShardId, Replica>& replicas() const { return replicas_; }
    // Shards under their ids, which stay valid while shards come and go.
    [[nodiscard]] std::vector<ShardId> shard_ids() const;
    [[nodiscard]] bool is_fenced(ShardId shard) const { return fenced_.contains(shard); }
    [[nodiscard]] ShardPolicy* policy() const { return shared_.policy; }
    [[nodiscard]] static ShardStatistics statistics_of(const Replica& replica);
    [[nodiscard]] bool is_memory_full(ShardId shard) const;
    // As of the last tick.
    [[nodiscard]] const Sleepers& sleepers() const { return upkeep_.sleepers(); }
    void on_node_silent(NodeId peer) override;
    void on_node_changed(NodeId peer) override;
    // The shard keeps the oldest segment of a long log.
    void shorten_log_of(ShardId shard, bool is_very_long);
    // See check_one_history().
    void note_contradiction(const Status& why);

private:
    // How long the end waits for outcomes from other nodes.
    static constexpr Duration kForwardsPatience = std::chrono::seconds(1);
    // How often engines that flush by themselves are asked whether the log can go.
    static constexpr Duration kReleaseInterval = std::chrono::seconds(1);

    // ---- peers ----
    void send(const raft::Message& message) override { notices_.send(message); }
    void send_now(const raft::Message& message) override;
    void send_snapshot(RaftGroup& group, const raft::Message& message) override;
    void on_quarantine(RaftGroup& group) override;
    void on_messages(NodeId from, rpc::Received messages) override;
    void on_call(NodeId from, rpc::Received request, rpc::Responder responder) override;
    async::Task<Result<Bytes>> on_stream(NodeId from,
                                         Bytes header,
                                         std::unique_ptr<rpc::IncomingStream> stream) override;
    void on_peer_state(NodeId peer, bool is_connected) override;
    RaftGroup* find_replica(ShardId shard, ShardDescription* description) override;
    async::Task<Result<std::unique_ptr<storage::Engine>>> open_engine(ShardDescription description,
                                                                      std::string folder) override;

    async::Task<Result<std::unique_ptr<RaftGroup>>> open_group(ShardDescription description);
    // Marks a folder whose engine has files, so that their loss is noticed.
    async::Task<void> note_engine(ShardDescription description, Index durable);
    // A failure of one replica: fences it where others can fill it anew, else is the answer.
    async::Task<Status> fence_or_fail(ShardId shard, Status why);
    async::Task<Status> fence(ShardId shard, Status why);
    async::Task<void> fence_and_report(ShardId shard, Status why);
    void fence_quarantined();
    async::Task<Status> drop_fenced(ShardId shard);
    async::Task<void> give_up_creating(ShardId shard);
    async::Task<void> campaign_until_led(ShardId shard);
    // Ends a replica that is no part of replicas_ any more, and the states on their way from or to
    // it. Errors: of closing it, which is done all the same.
    async::Task<Status> abandon(Replica* replica);
    async::Task<Status> remove_dropped(ShardId shard) override;
    // Until the log has written what it was told, but no longer than that usually takes.
    async::Task<void> settle_log();
    async::Task<Status> persist_every();
    void keep_awake() override;
    void start_loops();
    async::Task<void> tick_loop();
    void tick();
    void watch_nodes();
    async::Task<void> release_loop();
    async::Task<void> digest_loop();
    void count_damaged();
    void add_metrics(metrics::Registry& registry);
    async::Task<void> shorten_log();
    async::Task<void> free_log_of(ShardId shard, bool is_very_long);
    async::Task<Status> forget_fenced(ShardId shard);
    void add(ShardDescription description, std::unique_ptr<RaftGroup> group);
    [[nodiscard]] bool is_home() const { return env_.cores.self() == env::kHomeCore; }

    env::Env& env_;
    HostOptions options_;
    NodeClock clock_;
    CommitNotices notices_;
    GroupShared shared_;
    HostTies ties_;
    HostShardActor actor_{*this};
    std::unique_ptr<NodeLog> log_;
    IdMap<ShardId, Replica> replicas_;
    RoundConfirmer confirmer_{shared_, options_.transport, ties_.waits};
    Routes routes_;
    slices::SliceHost slices_{shared_, options_, *this};
    // Closed, but the log was not told and may still call them.
    std::vector<Replica> closed_;
    std::set<ShardId> half_made_;  // whose folders stand and count for nothing
    FencedReplicas fenced_;
    std::map<ShardId, Replica> fenced_groups_;  // those that were open; as closed_
    std::set<ShardId> closing_;                 // fenced, and not to be dropped yet
    bool has_quarantined_ = false;              // that are not fenced yet
    bool has_lost_log_ = false;
    // Around everything that changes replicas_ or walks over it with suspensions.
    env::Worker worker_;
    Compactor compactor_{env_, *this, worker_.gate()};
    std::optional<StateExchange> exchange_;  // none without peers
    std::optional<DigestChecks> digests_;    // the same
    std::unique_ptr<PeerMonitor> peers_;
    ReplicaUpkeep upkeep_{shared_, options_, replicas_};
    // Null: not measured.
    metrics::Gauge* damaged_count_ = nullptr;
    metrics::Gauge* asleep_count_ = nullptr;
    metrics::Gauge* log_full_ = nullptr;
    metrics::Gauge* clock_distance_ = nullptr;
    metrics::Gauge* disk_size_ = nullptr;
    metrics::Gauge* disk_free_ = nullptr;
    std::vector<raft::Message> inbox_;  // of one call of on_messages(), to keep its capacity
    // Time goes on for groups until the last of them has stopped.
    env::Worker ticker_;
    std::set<ShardId> memory_shards_;  // with the memory engine; some may be gone
    Status retired_;                   // why it takes no part any more; ok: it does
    bool is_recovered_ = false;
    // A core other than home runs no loops, and so sleeps, until it has a shard.
    bool is_needed_ = false;

    friend class HostRecovery;
    friend class CoreRecovery;
};

}  // namespace kvstore::replication
