// The keyspaces and the shards they live in: records of the system shard, followed on every node.
//
// A change is one conditional write of all the records it touches, by whichever node was asked.
// Each node then does what the newest records say: the Follower updates its keyspaces, and the
// Reconciler its replicas. A quorum keyspace has a ring instead of shards, and the ring's row comes
// and goes in one write with the keyspace's.
//
// A drop has three steps:
//   1. Each shard is closed by a command in its own log. Its leader refuses writes and reads from
//      then on, so no node acknowledges a write to a dropped keyspace, however old its records are.
//   2. The records are deleted, all in one write.
//   3. Nodes follow the records and remove their replicas.
// A node that dies between 1 and 2 leaves a keyspace that answers as a dropped one and still has
// its records. Every node with a replica of it continues from there.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/callback.h"
#include "env/worker.h"
#include "kv/catalog/follower.h"
#include "kv/catalog/keyspace_checks.h"
#include "kv/catalog/reconciler.h"
#include "kv/catalog/resharder.h"

namespace kvstore::kv {

// Lifetime    Owned by the home core's Kv. stop() before destruction.
// Runs on     The home core.
// Invariants  changes that this node was asked for run one at a time
class Catalog final : private KeyspaceSource {
public:
    // `on_change` is called whenever the keyspaces or the view of this core may have changed.
    Catalog(ShardClient& reader,
            Reads& reads,
            Writes& writes,
            Callback<void()> on_change,
            ReshardNotices::Drain drain);
    Catalog(const Catalog&) = delete;
    Catalog& operator=(const Catalog&) = delete;
    virtual ~Catalog() = default;

    // Creates or finds the system shard, and does what its replica here says. A single node also
    // bootstraps the cluster of itself, with `default`.
    async::Task<Status> load();
    // Writes the first records of a cluster whose system shard has its replicas on `voters`: its
    // nodes, and `default`. Where that has happened already nothing is done.
    // Errors: those of a write.
    async::Task<Status> bootstrap(std::vector<cluster::NodeRecord> nodes,
                                  std::vector<NodeId> voters);
    // Refuses further changes, and waits for those under way.
    async::Task<void> stop();

    [[nodiscard]] metadata::Store& store() { return store_; }
    [[nodiscard]] KeyspaceSource& source() { return *this; }
    [[nodiscard]] Resharder& resharder() { return resharder_; }

    // Names are 1 to 128 of a-z A-Z 0-9 . _ - and '/' between parts; "system" is taken.
    // `split_at`: the first key of each shard but the first, rising; at most kSplitPointsMax.
    // Errors: kAlreadyExists, kInvalidArgument, kUnimplemented (level 1), kOverloaded; a write's.
    async::Task<Result<KeyspaceHandle>> create(CallContext context,
                                               std::string name,
                                               KeyspaceOptions options,
                                               std::vector<Bytes> split_at = {});
    // Errors: kNotFound, kInvalidArgument, and a write's errors; with an unknown effect a part of
    //         the change may be in force.
    async::Task<Result<KeyspaceInfo>> change(CallContext context,
                                             std::string name,
                                             KeyspaceChange change);
    // Errors: kNotFound, kInvalidArgument (`default` stays), and a write's errors.
    async::Task<Status> drop(CallContext context, std::string name);
    // Creates the keyspace kEtcdKeyspaceName, unless one serves the etcd API already.
    // Errors: those of create(). kConflict: it exists, and does not serve the etcd API.
    async::Task<Status> ensure_etcd_keyspace(async::Deadline deadline);

    // ---- for restores ----

    // As create(), for a name with kAsideSign.
    async::Task<Result<KeyspaceHandle>> create_aside(std::string name,
                                                     KeyspaceOptions options,
                                                     std::vector<Bytes> split_at);
    // Step 1 of a drop. Returns: the shards that could not be closed. The caller checks that no
    // split has added others meanwhile.
    async::Task<std::vector<cluster::ShardRecord>> close_shards(KeyspaceHandle keyspace);

private:
    async::Task<Result<KeyspaceHandle>> find_newest(std::string name,
                                                    async::Deadline deadline) override;
    async::Task<Status> refresh(async::Deadline deadline) override;
    async::Task<Result<KeyspaceHandle>> ensure(std::string name) override;

    // Errors: those of a write. kAlreadyExists: the cluster has records.
    async::Task<Status> write_first_records(std::vector<cluster::NodeRecord> nodes,
                                            std::vector<NodeId> voters);
    async::Task<void> reconcile_loop();
    async::Task<void> finish_drops();

    // Carries out a change of the keyspace `name` when those before it are done.
    template <typename T>
    async::Task<T> in_turn(std::string name, async::Task<T> work, async::Deadline deadline);

    // ---- these run inside in_turn() ----
    async::Task<Result<KeyspaceHandle>> create_now(std::string name,
                                                   KeyspaceOptions options,
                                                   std::vector<Bytes> split_at);
    async::Task<Status> ensure_etcd_keyspace_now();
    // Requires: `info` is to serve the etcd API. Errors: kInvalidArgument: another keyspace does.
    [[nodiscard]] Status check_etcd_keyspace(const KeyspaceInfo& info, std::size_t shard_count);
    // Errors: kAlreadyExists, kOverloaded.
    [[nodiscard]] Status check_may_add(const std::string& name) const;
    // Sets `info->shard` to the first of `count` new ids.
    async::Task<Status> take_shard_ids(metadata::Transaction* transaction,
                                       KeyspaceInfo* info,
                                       std::size_t count);
    async::Task<Status> create_shards(KeyspaceInfo info, std::vector<Bytes> split_at);
    async::Task<Status> create_ring(KeyspaceInfo info);
    async::Task<Result<KeyspaceInfo>> change_now(std::string name, KeyspaceChange change);
    // Sets `info` to the changed keyspace, and `has_configured` once shards may have changed.
    async::Task<Status> plan_change(metadata::Transaction* transaction,
                                    const KeyspaceChange* change,
                                    KeyspaceInfo* info,
                                    bool* has_configured);
    async::Task<Status> configure(KeyspaceHandle keyspace, Duration history);
    // `begun`: the keyspace's first shard, where another drop was interrupted; a keyspace that was
    // created in its place stays. 0: whatever has the name.
    async::Task<Status> drop_now(std::string name, ShardId begun);
    struct Drop;
    async::Task<Status> plan_drop(metadata::Transaction* transaction, Drop* drop);
    async::Task<Status> drop_ring(KeyspaceInfo info);

    [[nodiscard]] Status check_closed(const std::string& name,
                                      const std::vector<cluster::ShardRecord>& open) const;
    // Whether a replica here knows that the keyspace's drop was begun.
    [[nodiscard]] bool is_closed(const Keyspace& keyspace) const;
    // The same, going by what its first shard answers.
    async::Task<bool> is_being_dropped(KeyspaceHandle keyspace);

    CoreContext& core_;
    ShardClient& reader_;
    Reads& reads_;
    Writes& writes_;
    env::Worker worker_;
    SystemStore store_;
    Follower follower_;
    Reconciler reconciler_;
    Resharder resharder_;
    async::Semaphore changes_;
    std::uint64_t outage_count_ = 0;  // of changes that could not reach the records
    std::uint64_t asked_count_ = 0;   // of changes
    // Keyspaces that a change found down, with the number of the last change that waited behind it.
    std::map<std::string, std::uint64_t> found_down_;
};

}  // namespace kvstore::kv
