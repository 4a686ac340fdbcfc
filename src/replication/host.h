// The shard replicas of a node: one write-ahead log for all of them, an engine each, and what a
// leader does by itself (expiry, compaction of history, snapshots).
//
// Folders, below the data directory:
//
//     wal/              the log
//     shards/<id>/      a shard: `shard` (what it is), `engine/` (its data); `damaged` where it is
//     wal-damaged-<n>/  logs that could not be read, for people
//
// A shard's folder is durable before anything refers to it, and is removed after nothing does; so a
// crash leaves at most folders that nobody refers to, which the owner of the catalogue removes. Its
// entries leave the log after the folder is marked as dropped: what the log lacks is never
// replayed.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "async/task.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "cluster/shard_actor.h"
#include "env/env.h"
#include "metrics/registry.h"
#include "mvcc/cost_limit.h"
#include "mvcc/shard/child_state.h"
#include "mvcc/split/measure.h"
#include "replication/group.h"
#include "replication/node_clock.h"
#include "replication/quorum_options.h"
#include "replication/raft_timing.h"
#include "replication/shard_policy.h"
#include "rpc/transport.h"
#include "storage/engines.h"
#include "storage/wal/wal.h"

namespace kvstore::replication {

enum class EngineKind : std::uint8_t { kLsm = 1, kMemory = 2 };

struct ShardDescription {
    ShardId id;
    EngineKind engine = EngineKind::kLsm;
    std::uint64_t history_ms = 0;  // at creation
    std::string keyspace{};        // for people who look at the folder
    // The voters with which the group began; empty: this node alone.
    std::vector<NodeId> founders{};
    // Joins a group that others founded, and is sent what it lacks.
    bool is_newcomer = false;
    // Not stored. The replica begins with the state that Host::seed_child() has left for it.
    bool is_seeded = false;
    // Not stored. The replica campaigns at once, instead of after an election timeout.
    bool is_first_leader = false;
};

// The first state of a child, on its way through the replicas of its parents.
struct ChildSeed {
    ShardDescription child;
    mvcc::ChildState state;
    std::size_t parent_count = 1;
    std::size_t added_count = 0;
};

// A replica that is fenced: it neither votes nor acknowledges nor shows anything, until its shard
// is dropped here and made anew.
struct DamagedReplica {
    ShardId shard;
    Status why;
    // The log has entries of it, its folder is not there, and no other node can help: it was
    // dropped just before a crash, or the folder is missing. The records tell: the owner of the
    // catalogue drops it, or stops. Until then the log keeps what it has.
    bool is_unclaimed = false;
};

// Numbers at which a host does something else, or begins to count. Operators have no use for them:
// tests and the simulator reach with small bounds, and late beginnings, what takes years otherwise.
struct Thresholds {
    // A log of more segments makes the shard that holds back the oldest one persist.
    std::uint64_t log_segments_max = 12;
    // Bounds a group's entries in memory: for peers that are behind, and while a start reads
    // the log.
    std::size_t log_bytes_max = 8U << 20U;
    // Bounds those of all groups together, except that each may keep an eighth of its own bound.
    std::uint64_t node_log_bytes_max = 128U << 20U;
    // Bounds all groups' entries beyond that, which are kept for peers that lack them.
    std::uint64_t kept_log_bytes_max = 8ULL << 30U;
    std::uint64_t kept_log_memory_max = 32U << 20U;  // more of them go to files
    // Bounds what a command of several operations, or a program, reads and writes in one shard.
    std::uint64_t command_bytes_max = mvcc::kNoCostLimit;
    // A learner that lacks no more entries than this could vote now.
    std::uint64_t caught_up_entries = 256;
    storage::HistoryOptions history{};
    storage::CutOptions cuts{};
    // The first state of a group. Every founder of a group has the same.
    Index first_index{1};
    Term first_term{1};
    Revision first_revision{1};
};

struct HostSettings : Thresholds {
    storage::WalOptions wal;
    slices::Options quorum{};
    // Other nodes belong to the cluster too: what is damaged here is fenced, and the others fill it
    // anew. Without them the host does not open over damage.
    bool has_others = false;
    // Between comparisons of the digests of a shard that has changed; 0: never.
    Duration digest_interval = std::chrono::seconds(10);
    Duration snapshot_interval = std::chrono::seconds(300);  // 0: only when the log grows long
    std::uint64_t history_bytes_max = 0;  // of all shards; 0: a tenth of the volume
    std::uint64_t engine_memory_bytes = storage::kDefaultSharedBytes;  // of all shards
    storage::Tuning tuning = storage::Tuning::kAdvise;
    // Of the data directory at the start; later that of the cluster counts too.
    Level directory_level = kNewestLevel;
    storage::Compression compression = storage::Compression::kLz4;
    // Bytes of proposals under way here, and as many on their way to other nodes, above which
    // propose() answers kOverloaded.
    std::uint64_t proposal_bytes_max = 256ULL << 20U;
    // With several cores: the bytes of replies on their way between cores, and a shard that lives on
    // the home core beside the system shard (0: none).
    std::uint64_t reply_bytes_max = 256ULL << 20U;
    ShardId home_shard{};
    NodeId self{1};
    RaftTiming timing{.hibernate_after_ticks = 30};
    // The way to other nodes; null: there are none.
    rpc::Messenger* transport = nullptr;
    // Where the groups' instruments are added; null: nowhere.
    metrics::Registry* registry = nullptr;
    trace::Tracer* tracer = nullptr;  // for commands of other nodes; null: tracing is off
};

struct HostOptions : HostSettings {
    // The nodes that have replicas of a shard, as far as is known. Empty: only this node has any.
    Callback<std::vector<NodeId>(ShardId)> locate{};
    // The load of a shard that has a replica on this node (cluster::Resharding::load), or 0.
    Callback<std::uint64_t(ShardId)> load_of{};
    // Tells the transport where the other nodes are, for a start that needs their clocks.
    Callback<void()> reach_others{};
};

// Answers what other nodes ask about shards of this one (Group::ask()).
//
// Lifetime  Outlives the host, or until it is taken back by set_ask_server(nullptr).
class AskServer {
public:
    // There is a replica of the shard here, which leads when the leader was asked.
    virtual void on_ask(ShardId shard, rpc::Received request, rpc::Responder responder) = 0;
    // Reads of any shards, which need not be here (Host::forward_reads()).
    virtual void on_reads(const rpc::Received& /*reads*/, rpc::Responder responder) {
        responder.fail({Code::kUnimplemented, "this node serves no forwarded reads"});
    }

protected:
    ~AskServer() = default;
};

struct ShardStatistics {
    ShardDescription description;
    mvcc::ShardState state;
    Index applied;
    Index durable;
    storage::EngineStatistics engine;
    Status health;
    NodeId leader;  // 0: not known
    std::vector<NodeId> voters;
    std::vector<NodeId> learners;
    std::uint64_t elections_won = 0;  // by the replica here, since the start
    Status commits{};  // not ok: the replica here leads, and no majority stores its entries
    std::uint64_t lag_entries = 0;  // of the slowest follower, where the replica here leads
    // Both are 0 unless the shard is a cache.
    std::uint64_t cache_bytes = 0;
    std::uint64_t cache_evicted_count = 0;
    bool has_unsettled_decisions = false;
    bool has_cleared_rows = false;  // that a delete of all keys has left for the sweep
    // As mvcc::ReadSampler counts them. A snapshot resets both.
    std::uint64_t read_count = 0;
    std::uint64_t other_read_count = 0;
    std::uint64_t lease_count = 0;
};

struct ReplicaStanding {
    bool is_here = false;  // also while it is being made; not when it is fenced
    bool is_leader = false;
    bool is_paused = false;
    Term term{};
    NodeId leader{};  // 0: not known
};

struct MemberProgress {
    bool is_leader = false;
    Index held;  // the member has acknowledged the log up to here
};

namespace slices {
class SliceHost;
}  // namespace slices
class CoreShards;
class NodeLog;
class ReadConfirmer;
class Spread;

// What an erasure does with history that a feed, link or backup has not read in time.
enum class LateReaders : std::uint8_t { kBreak, kFail };

// How requests reach shards.
class ShardRouter {
public:
    // How other cores reach the shards (replication/cores/spread.h); null where the host has one core.
    [[nodiscard]] virtual Spread* spread() { return nullptr; }
    // This core's way to the slices of quorum keyspaces, which no other function here lists.
    [[nodiscard]] virtual slices::SliceHost& slices() = 0;
    // This core's (replication/reads/read_confirmer.h).
    [[nodiscard]] virtual ReadConfirmer& confirmer() = 0;

    // The way to a shard, whether or not it has a replica here: made when it is first asked for,
    // and the same until forget_route() or stop(). Proposals through it are forwarded where this
    // node does not lead.
    [[nodiscard]] virtual Group& route(ShardId shard) = 0;
    // Ends the way to a shard that is no more: what waits fails, what is under way is told. While
    // a replica is still here it stays until that is dropped.
    virtual void forget_route(ShardId shard) = 0;
    // As route(), but null when there is no replica here.
    [[nodiscard]] virtual Group* find_group(ShardId shard) = 0;
    // Calls AskServer::on_reads() on `node`, on the core that has `shard`.
    // Requires: the cluster is at level 4. Errors: as rpc::Messenger::start_call().
    virtual Status forward_reads(NodeId node,
                                 ShardId shard,
                                 ByteView reads,
                                 async::Deadline deadline,
                                 rpc::CallSink* sink) = 0;
    // Who answers what other nodes ask; null: they are told kUnavailable.
    virtual void set_ask_server(AskServer* server) = 0;
    [[nodiscard]] virtual ReplicaStanding standing(ShardId shard) = 0;

protected:
    ~ShardRouter() = default;
};

// Which replicas this node has, and whether they take part in their groups.
class ReplicaLifecycle {
public:
    // For the cluster's control loop.
    [[nodiscard]] virtual cluster::ShardActor& actor() = 0;
    // Asks the leader here how far the members are, itself included.
    // Returns: nullopt when this node does not lead; no members for a group without a log.
    virtual async::Task<std::optional<std::vector<MemberProgress>>> progress(ShardId shard) = 0;
    // A paused replica promises nothing from the return on. Does nothing without a replica.
    virtual async::Task<void> pause(ShardId shard) = 0;
    virtual async::Task<void> resume(ShardId shard) = 0;
    [[nodiscard]] virtual std::vector<ShardDescription> shards() const = 0;

    // Replicas that take no part, by shard: the fenced, and those of a shard that is nowhere else,
    // which stay to say why.
    [[nodiscard]] virtual std::vector<DamagedReplica> damaged() const = 0;
    // Whether this start found the log damaged or gone, so that a replica which is not here may
    // have been lost with it; until forget_lost_log().
    [[nodiscard]] virtual bool has_lost_log() const = 0;
    virtual void forget_lost_log() = 0;
    // Fences a replica that should be here and is not, durably: what it has promised is not known
    // any more. Errors: kAlreadyExists: it is here; kDiskFull, kIoError.
    virtual async::Task<Status> fence_missing(ShardId shard, std::string why) = 0;

    // Makes an empty shard, durable when it returns.
    // Errors: kAlreadyExists (also a fenced one), kUnavailable (stopping); kDiskFull, kIoError: the
    //         folder may remain, and counts for nothing.
    virtual async::Task<Result<Group*>> create_shard(ShardDescription description) = 0;

    // Adds the rows of a closed parent to the first state of its child. After the last parent, a
    // create_shard() with is_seeded takes that state. A restart discards it.
    // Errors: kNotFound, kCorruption: there is no usable replica of the parent here.
    //         kLocked: it has not applied its close yet, or has cleared rows.
    //         kUnavailable, kDiskFull, kIoError.
    virtual async::Task<Status> seed_child(ShardId parent, ChildSeed* seed) = 0;

    // Reads all records of the replica here, as of one moment, while writes go on.
    // Errors: kNotFound, kUnavailable, kCorruption, kIoError.
    virtual async::Task<Status> measure_shard(ShardId shard, mvcc::Measurement* measured) = 0;
    // The keys of about one in `interval` reads of the replica here, during the next second.
    // Errors: kNotFound, kUnavailable, kCorruption.
    virtual async::Task<Status> sample_reads(ShardId shard,
                                             std::uint64_t interval,
                                             std::vector<Bytes>* keys) = 0;

    // Ends the replica, also a fenced one, and removes its folder. Its proposals fail with
    // kUnavailable (unknown effect); no pointer to its RaftGroup may be used after the call began.
    // Its route stays. Errors: kNotFound, kUnavailable (stopping). kIoError: it is gone from this
    // host, and its
    //         folder may be back after a restart.
    virtual async::Task<Status> drop_shard(ShardId shard) = 0;

    // This node belongs to its cluster no more: its replicas say and hear nothing from now on, so
    // they call no elections, and what waits for them is told `why`. They stay on the disk until
    // they are dropped; none is made any more.
    virtual void retire(const Status& why) = 0;

    // Errors: kUnavailable: a leader has contradicted entries that are committed here. No replica
    //         takes messages or is dropped any more.
    [[nodiscard]] virtual Status check_one_history() const = 0;

protected:
    ~ReplicaLifecycle() = default;
};

// Work on the files of the engines and of the log.
class StorageMaintenance {
public:
    // As persist_all(), for one shard. Errors: kNotFound; as persist_all().
    virtual async::Task<Status> persist_shard(ShardId shard) = 0;

    // Makes everything applied durable in the engines and lets the log go (`kvstore compact`,
    // SaveToFile). Every shard is tried.
    // Errors: the first shard's: kDiskFull, kIoError (the log is still needed); kCorruption
    //         (quarantined); kUnavailable (stopping).
    virtual async::Task<Status> persist_all() = 0;
    // Also compacts the engines' files. Calls take turns, since each holds a blocking thread.
    virtual async::Task<Status> compact_all() = 0;
    // Once the replica here has compacted its history up to `compacted`, gives up all history and
    // writes the engine's files anew. Takes turns with compact_all(). Ok without a replica.
    // Errors: kUnavailable, with what stays; as compact_all(). kConflict: with LateReaders::kFail.
    virtual async::Task<Status> scrub_shard(ShardId shard,
                                            Revision compacted,
                                            LateReaders late) = 0;
    // Requires: this is the host of the home core (replication/host/node_log.h).
    [[nodiscard]] virtual NodeLog& log() = 0;
    // Fails every compact_all() with kUnavailable from now on, so that a stop need not wait for it.
    virtual void cancel_compactions() = 0;

protected:
    ~StorageMaintenance() = default;
};

// The replicas as modules above see them: copies of facts, and actions that may wait.
//
// Facts of a replica on another core are up to a tick old. They show every action of the host that
// has returned.
//
// ShardRouter comes first, so that its calls need no adjustment of the pointer.
//
// Lifetime  Owned by the node. stop() before destruction.
// Runs on   One core.
class Host : public ShardRouter, public ReplicaLifecycle, public StorageMaintenance {
public:
    virtual ~Host() = default;

    // Opens the replicas on all cores of `env`, for the home core. Errors: as LocalHost::open().
    static async::Task<Result<std::unique_ptr<Host>>> open(env::Env* env, HostOptions options);

    // Suspends: until the facts of all cores are as new as the call.
    virtual async::Task<void> refresh() { co_return; }
    // Null: the node starts or stops.
    virtual void set_policy(ShardPolicy* policy) = 0;
    // The level of the cluster, which every node that has replicas understands: shards that are led
    // here rise to it, and take what it brings. A lower one changes nothing.
    virtual void set_level(Level level) = 0;
    // ShardPolicy::cache_options() is about to change, which idle replicas would notice late.
    virtual void expect_new_cache_options() = 0;

    [[nodiscard]] virtual const Thresholds& thresholds() const = 0;
    // The time as this node knows it. A key's shard says whether it has run out
    // (Group::now_ms()).
    [[nodiscard]] virtual NodeClock& clock() = 0;

    // What the shards on the memory engine hold in memory. Cheap.
    [[nodiscard]] virtual std::uint64_t memory_bytes() const = 0;
    [[nodiscard]] virtual storage::WalStatistics wal_statistics() const = 0;
    [[nodiscard]] virtual storage::MemoryForecast memory_forecast() const = 0;
    // Whether the log and the engines take writes.
    // Errors: kDiskFull: not until there is room; other nodes lead meanwhile.
    //         kUnavailable: the log has failed, and needs a restart.
    [[nodiscard]] virtual Status log_health() const = 0;
    [[nodiscard]] virtual std::vector<ShardStatistics> statistics() = 0;

    // Finishes what was proposed, persists where no log holds it, ends. Proposals are refused from
    // the call on.
    // Errors: the first that was met; everything is ended all the same.
    virtual async::Task<Status> stop() = 0;
};

}  // namespace kvstore::replication
