// The host of a node with several cores: a ReplicaSet on each, joined on the main core.
//
// A shard gets its core when it is first named, and keeps it until the process ends. Its route lives
// there too, so that the order of its commands holds whether or not this node has a replica.
//
//     actions   run on the shard's core, and end with a report
//     facts     come from the reports, which each core also posts with every tick
//     log       through a port (storage/wal/log_ports.h)
//     peers     through a port (rpc/transport_ports.h)
//     clock     a copy of the main core's, in answer to each report
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "async/sync.h"
#include "env/core_link.h"
#include "env/on_core.h"
#include "replication/cores/core_report.h"
#include "replication/cores/placement.h"
#include "replication/cores/shard_sorter.h"
#include "replication/cores/spread.h"
#include "replication/host/replica_set.h"
#include "rpc/transport_ports.h"

namespace kvstore::replication {

// Lifetime  As Host. No core may use its CoreShards once stop() is called, and no action may begin
//           after it has returned.
// Runs on   The main core.
class SpreadHost final : public Host,
                         private Spread,
                         private cluster::ShardActor,
                         private OtherHosts {
public:
    SpreadHost(env::Env& env, HostOptions options);

    // To be awaited before any other call. Errors: as LocalHost::open().
    async::Task<Status> recover();

    slices::SliceHost& slices() override { return home().slices(); }
    ReadConfirmer& confirmer() override { return home().confirmer(); }
    Spread* spread() override { return this; }
    cluster::ShardActor& actor() override { return *this; }

    // ---- places (spread_host.cc) ----
    Group& route(ShardId shard) override;
    void forget_route(ShardId shard) override;
    Group* find_group(ShardId shard) override;
    // For the shards of the main core. Each other core has its own (CoreShards::host()).
    Status forward_reads(NodeId node,
                         ShardId shard,
                         ByteView reads,
                         async::Deadline deadline,
                         rpc::CallSink* sink) override {
        return home().forward_reads(node, shard, reads, deadline, sink);
    }
    void set_ask_server(AskServer* server) override { home().set_ask_server(server); }
    void set_policy(ShardPolicy* policy) override { home().set_policy(policy); }

    // ---- actions (spread_host.cc) ----
    async::Task<std::optional<std::vector<MemberProgress>>> progress(ShardId shard) override;
    async::Task<void> pause(ShardId shard) override;
    async::Task<void> resume(ShardId shard) override;
    async::Task<void> refresh() override;
    void forget_lost_log() override;
    async::Task<Status> fence_missing(ShardId shard, std::string why) override;
    async::Task<Result<Group*>> create_shard(ShardDescription description) override;
    async::Task<Status> drop_shard(ShardId shard) override;
    void set_level(Level level) override;
    void expect_new_cache_options() override;
    void retire(const Status& why) override;
    async::Task<Status> seed_child(ShardId parent, ChildSeed* seed) override {
        return run_on(placement_.core_of(parent), host_of(parent).seed_child(parent, seed));
    }
    async::Task<Status> measure_shard(ShardId shard, mvcc::Measurement* measured) override {
        return run_on(placement_.core_of(shard), host_of(shard).measure_shard(shard, measured));
    }
    async::Task<Status> sample_reads(ShardId shard,
                                     std::uint64_t interval,
                                     std::vector<Bytes>* keys) override {
        return run_on(placement_.core_of(shard),
                      host_of(shard).sample_reads(shard, interval, keys));
    }
    async::Task<Status> persist_shard(ShardId shard) override;
    async::Task<Status> persist_all() override;
    async::Task<Status> compact_all() override;
    async::Task<Status> scrub_shard(ShardId shard, Revision compacted, LateReaders late) override;
    NodeLog& log() override { return home().log(); }
    void cancel_compactions() override;
    async::Task<Status> stop() override;

    // ---- facts (spread_facts.cc) ----
    [[nodiscard]] ReplicaStanding standing(ShardId shard) override;
    [[nodiscard]] std::vector<ShardDescription> shards() const override;
    [[nodiscard]] std::vector<DamagedReplica> damaged() const override;
    [[nodiscard]] bool has_lost_log() const override { return home().has_lost_log(); }
    [[nodiscard]] Status check_one_history() const override { return home().check_one_history(); }
    [[nodiscard]] const Thresholds& thresholds() const override { return home().thresholds(); }
    NodeClock& clock() override { return home().clock(); }
    [[nodiscard]] std::uint64_t memory_bytes() const override;
    [[nodiscard]] storage::WalStatistics wal_statistics() const override {
        return home().wal_statistics();
    }
    [[nodiscard]] storage::MemoryForecast memory_forecast() const override {
        return home().memory_forecast();
    }
    [[nodiscard]] Status log_health() const override;
    std::vector<ShardStatistics> statistics() override;

private:
    // What lives on one core. Only that core may use it.
    struct alignas(64) Core {
        Core(SpreadHost& all, env::Env& env, HostOptions options, HostTies ties);

        [[nodiscard]] std::vector<NodeId> locate(ShardId shard) const;

        std::map<ShardId, std::vector<NodeId>> locations;  // copies of HostOptions::locate
        ReplicaSet host;
        CoreShards shards;
        CoreReporter reporter;
    };
    struct Entry {
        ShardPlace place;
        Group* group = nullptr;          // the main core's way; null: forgotten
        std::vector<NodeId> location;    // as its core was told last
        std::uint32_t action_count = 0;  // of those under way that make or remove its replica
    };

    // ---- Spread, ShardActor, OtherHosts ----
    [[nodiscard]] CoreShards& shards_of(env::CoreId core) const override {
        return cores_[core.value()]->shards;
    }
    [[nodiscard]] const ShardPlace& place_of(ShardId shard) const override {
        return entries_.at(shard).place;
    }
    [[nodiscard]] std::vector<cluster::LedShard> led_shards() const override;
    [[nodiscard]] std::vector<ShardId> damaged_shards() const override;
    [[nodiscard]] cluster::DiskState disk() const override;
    [[nodiscard]] std::vector<cluster::ReplicaLevel> levels() const override;
    async::Task<Status> act(cluster::ActionKind kind,
                            ShardId shard,
                            NodeId node,
                            async::Deadline deadline) override;
    void add_sleepers(Sleepers& sleepers) const override;
    void tell_of_node(void (ReplicaSet::*told)(NodeId), NodeId peer) override;
    bool shorten_log_of(ShardId shard, bool is_very_long) override;

    [[nodiscard]] ReplicaSet& home() const { return cores_.front()->host; }
    // The host of a shard's core. Only a coroutine of it may be called, to be given to run_on().
    [[nodiscard]] ReplicaSet& host_of(ShardId shard) const {
        return cores_[placement_.core_of(shard).value()]->host;
    }
    async::Task<void> deal(const ShardFolders* folders);
    Entry& open(ShardId shard, bool has_replica);
    void tell_location(Entry& entry);
    void remove_if_gone(ShardId shard);

    // Calls `work` with the Core of `core`, on that core: at once on the main core, else later.
    template <typename Work>
    void tell(env::CoreId core, Work work);
    template <typename Work>
    void tell_all(const Work& work);
    // Errors: the task's; kUnavailable: the host stops.
    async::Task<Status> run_on(env::CoreId core, async::Task<Status> task);
    async::Task<Status> run_and_report(env::CoreId core, async::Task<Status> task);
    async::Task<Status> change_replica(ShardId shard, async::Task<Status> task);
    async::Task<Status> stop_host(env::CoreId core);  // on that core

    void post_report(env::CoreId core);  // on that core
    void take_report(env::CoreId core, CoreReport report);
    void post_news(env::CoreId core);

    env::Env& env_;
    Callback<std::vector<NodeId>(ShardId)> locate_;
    const NodeId self_;
    const storage::Durability durability_;
    Placement placement_;
    ShardSorter sorter_;
    slices::SliceSorter slice_sorter_{env_.cores.count()};
    std::optional<rpc::TransportPorts> transport_;  // none without peers
    env::CoreLinks links_;
    NodeSums sums_;
    SharedClock clock_;
    ReplyRoom room_;
    std::vector<std::unique_ptr<Core>> cores_;  // all but home's end with stop()
    std::vector<CoreReport> reports_;           // by core; home's stays empty
    std::map<ShardId, Entry> entries_;
    std::uint32_t last_epoch_ = 0;
    Level level_ = kFirstLevel;  // as the cores were told last
    async::Gate actions_;
    bool is_ending_ = false;  // nothing is posted to other cores any more
};

}  // namespace kvstore::replication
