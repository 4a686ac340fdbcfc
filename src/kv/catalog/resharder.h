// Splits, merges and removes the shards that this node leads, in keyspaces that are set to split.
//
// Each leader decides from its own replica and the shard map, so no node collects figures. Operators
// reach the leader through the shard's record. So do the other replicas, which alone know their
// reads and their cores.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "cluster/sizing.h"
#include "env/worker.h"
#include "kv/catalog/reshard_steps.h"

namespace kvstore::kv {

// Lifetime    Owned by the Catalog, whose `gate` its coroutines run in. stop() before that closes.
// Runs on     The main core. It does nothing until a keyspace is set to split.
// Invariants  it runs one split or merge at a time, and one job for each shard
class Resharder {
public:
    Resharder(ShardClient& reader,
              SystemStore& store,
              Reconciler& reconciler,
              Follower& follower,
              env::Worker& worker,
              ReshardNotices::Drain drain);

    void start();
    // Ends the waits of operators within seconds, since the front ends stop first and wait for them.
    void expect_stop() { waits_end_ = store_.deadline_after(std::chrono::seconds(5)); }
    async::Task<void> stop();

    // ---- for operators, on any node; each waits until it is done ----
    // Errors: kInvalidArgument: the keyspace does not split, or the key is wrong.
    //         kUnavailable: the leader's reason. kDeadlineExceeded: the request still stands.
    async::Task<Status> split_at(KeyspaceHandle keyspace, Bytes key, async::Deadline deadline);
    // Removes the bound at `key`.
    async::Task<Status> merge_at(KeyspaceHandle keyspace, Bytes key, async::Deadline deadline);
    // Removes the closed parents, with their history.
    async::Task<Status> retire_parents(KeyspaceHandle keyspace, async::Deadline deadline);

    // Suspends: while a shard of the keyspace is closing.
    // Errors:   kConflict: it has other shards than at `layout`. kUnavailable.
    async::Task<Status> wait_for_layout(KeyspaceHandle keyspace, std::uint64_t layout);
    // Creates and removes the replicas on this node as the newest records say.
    // Errors: kUnavailable: one that is not listed is still here.
    async::Task<Status> remove_unlisted_replicas();

    // Whether the shard is above the size for a split, and its keyspace or a refusal keeps it whole.
    [[nodiscard]] bool is_stuck_too_large(const replication::ShardStatistics& replica) const;

private:
    using Replica = replication::ShardStatistics;

    // What this node remembers of one of its replicas.
    struct Watched {
        cluster::Activity activity;
        std::uint64_t bytes = 0;
        std::uint64_t row_count = 0;
        std::uint64_t closed_bytes = 0;  // on disk, if it is a closed parent
        std::int64_t clock_ahead_ms = 0;
        std::uint64_t announcement = 0;
        MonotonicTime announced_at{};  // since when that is so
        MonotonicTime small_at{};      // when it was last not above the size for a split
        MonotonicTime refused_at{};    // of the last split or merge that failed here
        MonotonicTime retry_at{};      // of an automatic split or merge
        MonotonicTime ask_at{};        // of the next request to the leader
    };

    // A replica on this node, and its surroundings.
    struct Local {
        const cluster::ShardRecord& record;
        const Replica& replica;
        const Keyspace& keyspace;
        const cluster::KeyspaceSize& size;
        Watched& watched;
    };

    // ---- resharder.cc ----
    void wake_if_needed();
    async::Task<void> run();
    void look();
    void tend(const Local& local);
    [[nodiscard]] bool needs_recovery(const Local& local) const;
    // Whether this parent and the newer ones on this node take more disk space than they may.
    [[nodiscard]] bool exceeds_parent_bytes(ShardId parent) const;
    [[nodiscard]] bool may_retire(const Local& local) const;
    [[nodiscard]] bool may_reshard(const cluster::ShardRecord& record) const;
    [[nodiscard]] bool wants_merge(const Local& local) const;
    // Both return whether they have started a job.
    bool tend_split(const Local& local);
    bool tend_merge(const Local& local);
    // Why the shard does not split. Empty: nothing keeps it. Nullopt: the recorded reason stays.
    [[nodiscard]] std::optional<std::string> current_refusal(const Local& local) const;
    void update_record(const Local& local);
    // These two are for every replica, and do nothing while a job of its shard runs.
    void record_load(const Local& local);
    void ask_for_relief(const Local& local, bool is_on_wrong_core);
    [[nodiscard]] bool may_split_for_load(const Local& local) const;
    [[nodiscard]] bool has_spare_core(const cluster::KeyspaceSize& size) const;
    [[nodiscard]] std::optional<ShardId> find_shard_on_wrong_core(
        const std::vector<Local>& all) const;
    void start_job(std::vector<ShardId> shards, async::Task<Status> job);
    async::Task<void> run_job(std::vector<ShardId> shards, async::Task<Status> job);
    async::Task<Status> split(cluster::ShardRecord record, bool is_for_load);
    async::Task<Status> ask_for_split(ShardId shard, std::uint64_t reads_per_second);
    async::Task<Status> ask_leader(ShardId shard, cluster::ReshardRequest kind, Bytes key);
    void start_resharding(std::vector<ShardId> shards,
                          const cluster::ShardRecord& record,
                          async::Task<Status> steps);
    async::Task<Status> reshard(ShardId shard,
                                cluster::ReshardRequest served,
                                async::Task<Status> steps);
    async::Task<Status> retire(cluster::ShardRecord record);

    // ---- reshard_requests.cc ----
    async::Task<Status> request(KeyspaceHandle keyspace,
                                cluster::ReshardRequest kind,
                                Bytes key,
                                async::Deadline deadline);
    async::Task<Status> pause_until(KeyspaceHandle keyspace, async::Deadline deadline);

    CoreContext& core_;
    ShardClient& reader_;
    SystemStore& store_;
    Reconciler& reconciler_;
    env::Worker& worker_;
    ReshardNotices notices_;
    ReshardSteps steps_;
    std::map<ShardId, Watched> watched_;
    std::set<ShardId> busy_;
    std::uint64_t volume_bytes_ = 0;  // 0: not known
    async::Deadline waits_end_{};     // see expect_stop()
    bool is_resharding_ = false;
    bool is_running_ = false;
};

}  // namespace kvstore::kv
