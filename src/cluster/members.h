// The service by which nodes of a cluster meet: a node that joins is given its id and what the
// cluster knows, nodes that come back say where they are now, and whoever holds no replica of the
// system shard is told what it says.
//
// Calls on wire::kClusterTopic; docs/internals/membership.md has their bytes. Any member answers
// any of them: reads and writes go through the metadata::Store, which finds the leader.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "async/deadline.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "cluster/directory.h"
#include "cluster/placement.h"
#include "cluster/shard_actor.h"
#include "env/env.h"
#include "env/worker.h"
#include "metadata/store.h"
#include "rpc/streamless_service.h"

namespace kvstore::cluster {

// Who a node is and where it answers, as it tells the others itself.
struct NodeFacts {
    std::string name;
    std::uint64_t store = 0;
    std::string peer_address;
    std::string http_address;
    std::string grpc_address;
    std::string resp_address;
    std::string zone;
    std::uint32_t protocol_version = 1;  // the highest level that its program understands
    bool joins_as_learner = false;       // an announcement does not carry it

    friend bool operator==(const NodeFacts&, const NodeFacts&) = default;
};

// The software that a node runs.
struct Program {
    Level newest = kFirstLevel;  // that it understands
    std::string version;
    std::vector<ReplicaLevel> replicas{};

    friend bool operator==(const Program&, const Program&) = default;
};

// How far each healthy replica of a node has applied its log.
using Positions = std::map<ShardId, Index>;

struct Joined {
    std::uint64_t cluster_id = 0;
    NodeId id;
    metadata::SystemRows rows;
};

// Asks the members at `addresses`, each once and one after the other, to take this node in, until
// `deadline`. Asking again, also of another member, gives the same id (by name and store), so who
// wants to wait for members asks again. A member of the same name with another store has lost its
// disk: it is marked replaced, and this node is a new one.
// Errors: kUnavailable: none of them took it in, with what each said; kConflict: the name is of a
//         live member with another store (wait for it to be found dead, or remove it), or the store
//         is, or was, that of another node; kInvalidArgument: no facts that a node can have.
async::Task<Result<Joined>> join_cluster(rpc::Transport* transport,
                                         std::vector<env::Address> addresses,
                                         NodeFacts facts,
                                         async::Deadline deadline);

// Whether a node may take part whose program understands levels up to `newest`.
// Errors: kInvalidArgument, with words for its operator.
[[nodiscard]] Status check_program(Level newest, Level cluster);

// What a member answers to the connection of a node that has left, which that node believes.
[[nodiscard]] Status departed_status(const NodeRecord& record);

// One node's end of the service.
//
// Lifetime  Owned by the node; stop() before destruction, and the transport stops before that.
//           `store` may be null until set_store(): a node that has none yet answers kUnavailable.
// Runs on   One core.
class Members final : public rpc::StreamlessService {
public:
    struct Parts {
        env::Env& env;
        rpc::Transport& transport;
        Directory& directory;
        ShardActor& actor;
        NodeId self;
        NodeFacts facts;
        // A node's liveness now, from gossip.
        Callback<Liveness(NodeId)> liveness;
        // Told once when standing() turns bad. May be empty.
        Callback<void(const Status& why)> on_excluded = {};
        // Marks the data directory, durably, so that no program opens it that does not understand
        // the level. Empty: there is none.
        Callback<async::Task<Status>(Level level)> rise = {};
        // Empty: this node has no replicas.
        Callback<Positions()> positions = {};
    };
    // Registers itself with the transport.
    explicit Members(Parts parts);
    Members(const Members&) = delete;
    Members& operator=(const Members&) = delete;
    ~Members() override;

    void set_store(metadata::Store* store) { store_ = store; }

    // From now on: keeps this node's record true (addresses, kJoining to kActive) and the directory
    // new (from the local replica, else from members that have one), and the transport's peers and
    // their addresses as the directory says.
    void start();
    // Suspends: until the calls under way have ended: as soon as the store and the shards have
    //           answered, when the transport has stopped.
    async::Task<void> stop();

    // `from` knows a newer version of the rows, as gossip tells: they are asked for at once.
    void on_map_version(MapVersion version, NodeId from);
    // Why this node must not take part any more: its id was removed, replaced by one that goes on,
    // is another store's, or was never given (kConflict, kNotFound). Ok while nobody says so; then
    // for good.
    [[nodiscard]] const Status& standing() const { return standing_; }
    // Whether the cluster has removed this node. A replaced node is not removed: it may still hold
    // the last copy of a shard.
    [[nodiscard]] bool is_removed() const;
    // The records as this node knows them, which may be old.
    [[nodiscard]] std::shared_ptr<const ClusterView> view() const {
        return parts_.directory.view();
    }

    // A step that a shard's leader on `node` is to carry out. Errors: as ShardActor::act(), and
    // those of a call.
    async::Task<Status> act(
        NodeId node, ActionKind kind, ShardId shard, NodeId about, async::Deadline deadline);
    [[nodiscard]] bool is_connected(NodeId node) const;
    // What `node` leads, and what is damaged on it. Errors: those of a call.
    async::Task<Result<ShardReport>> shard_report(NodeId node, async::Deadline deadline);
    // The software of `node`, after it has marked its data directory with `rise_to` (0: no mark).
    // Errors: kInvalidArgument: a program of the first level, which does not know the question, or
    //         one that does not understand `rise_to`; those of a call and of the disk.
    async::Task<Result<Program>> program(NodeId node, Level rise_to, async::Deadline deadline);
    // Errors: kInvalidArgument: the program of `node` does not know the question; those of a call.
    //         kUnavailable: it is about to stop.
    async::Task<Result<Positions>> positions(NodeId node, async::Deadline deadline);
    void expect_stop() { is_about_to_stop_ = true; }

    // rpc::Service
    void on_messages(NodeId from, rpc::Received messages) override;
    void on_call(NodeId from, rpc::Received request, rpc::Responder responder) override;

private:
    static constexpr Duration kInterval = std::chrono::milliseconds(200);
    static constexpr Duration kBackoffMax = std::chrono::seconds(3);
    // How long another member is waited for.
    static constexpr Duration kAskPatience = std::chrono::seconds(2);
    // How long a call of another member may take here.
    static constexpr Duration kServePatience = std::chrono::seconds(5);
    // How long a node that was replaced waits for the other one to be found dead.
    static constexpr Duration kReturnPatience = std::chrono::seconds(30);
    // Who has a replica of the system shard asks others too, after so long: the replica may have
    // been left behind without anybody to tell it.
    static constexpr Duration kDoubtAfter = std::chrono::seconds(2);

    // When something may be tried again.
    struct Pace {
        MonotonicTime next;
        Duration pause = kInterval;
        void succeeded(MonotonicTime now, Duration rest);
        void failed(MonotonicTime now);
    };

    async::Task<void> run();
    [[nodiscard]] ShardReport own_report() const;
    [[nodiscard]] Result<Positions> own_positions();
    async::Task<Result<Program>> own_program(Level rise_to);
    void refresh_locally();
    async::Task<void> fetch();
    async::Task<Result<rpc::Received>> ask_there(NodeId node, Bytes request);
    async::Task<void> announce();
    async::Task<void> ask_to_return(Status departed);
    async::Task<Status> announce_to_others(async::Deadline deadline);
    void sync_peers();
    async::Task<void> judge_standing();
    [[nodiscard]] Status refusal_by_peers() const;
    [[nodiscard]] bool is_announced() const;
    [[nodiscard]] bool has_replica() const;
    // Whom to ask next: those with a replica of the system shard, then all; 0: nobody is known.
    [[nodiscard]] NodeId next_to_ask();
    void update_directory(metadata::SystemRows rows, NodeId from);
    void exclude(const Status& why);

    async::Task<void> serve(NodeId from, Bytes request, rpc::Responder responder);
    async::Task<Result<Bytes>> answer(NodeId from, Bytes request);
    async::Task<std::vector<NodeId>> call_roll(std::vector<NodeId> nodes);
    [[nodiscard]] Status check_member(NodeId from) const;
    [[nodiscard]] async::Deadline in(Duration span) const;

    Parts parts_;
    metadata::Store* store_ = nullptr;
    env::Worker worker_;
    bool is_running_ = false;
    bool is_about_to_stop_ = false;
    Status standing_;
    MapVersion told_version_;  // the highest that was told
    NodeId told_by_;           // asked first; 0: has been asked
    std::uint64_t turn_ = 0;   // of next_to_ask()
    Pace fetching_;
    Pace announcing_;
    Pace returning_;
    std::optional<MonotonicTime> returning_since_;
    MapVersion peers_version_;  // of the view that the transport's peers are of
    std::map<NodeId, std::string> peers_;
};

}  // namespace kvstore::cluster
