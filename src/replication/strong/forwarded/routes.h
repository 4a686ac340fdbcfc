// The ways from this node to all shards, and what other nodes want of the replicas here: proposals,
// who leads, questions.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "async/deadline.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/containers/id_map.h"
#include "base/id.h"
#include "replication/host.h"
#include "replication/strong/forward_codec.h"
#include "replication/strong/forwarded/routed_group.h"
#include "replication/strong/leader_finder.h"
#include "rpc/streamless_service.h"

namespace kvstore::replication {

// Lifetime  Owned by the host. finish() before destruction; replicas outlive it.
// Runs on   One core.
class Routes final : private rpc::StreamlessService {
public:
    // Serves wire::kForwardTopic where there is a transport.
    explicit Routes(RouteShared shared);
    Routes(const Routes&) = delete;
    Routes& operator=(const Routes&) = delete;
    ~Routes() override = default;

    RoutedGroup& route(ShardId shard);
    // Null when there is no replica here that takes part.
    [[nodiscard]] RoutedGroup* find_with_replica(ShardId shard);
    void forget(ShardId shard);

    // The replica has begun to take part, and is about to end. Requires: it outlives the time
    // between.
    void attach(ShardId shard, RaftGroup* replica);
    void detach(ShardId shard);
    // The replica here is damaged; ok: it is not there any more.
    void set_damage(ShardId shard, Status why);

    // Whether no other node has a replica of the shard, as far as is known.
    [[nodiscard]] bool is_only_here(ShardId shard);

    // See NodeCount::share().
    void share_bytes(std::atomic<std::uint64_t>* sum) {
        shared_.bytes.share(sum, shared_.bytes_max);
    }
    void set_level(Level level) { shared_.level = level; }
    void set_ask_server(AskServer* server) { ask_server_ = server; }
    // As Host::forward_reads().
    Status forward_reads(
        NodeId node, ShardId shard, ByteView reads, async::Deadline deadline, rpc::CallSink* sink);
    void tick();
    // Otherwise tick() is not urgent.
    [[nodiscard]] bool has_requests() const { return is_refusing_ || shared_.bytes.value() != 0; }
    // Refuses what waits, and what comes.
    void refuse();
    // Suspends: as RoutedGroup::finish().
    async::Task<void> finish(async::Deadline deadline);

private:
    using Map = IdMap<ShardId, std::unique_ptr<RoutedGroup>>;

    void on_call(NodeId from, rpc::Received request, rpc::Responder responder) override;
    void on_ask(const ForwardRequest& request, rpc::Received received, rpc::Responder responder);
    void retire(Map::iterator at);

    RouteShared shared_;
    Map routes_;
    std::map<ShardId, Status> damage_;                   // of replicas here
    std::set<ShardId> forgotten_;                        // but with a replica here
    std::vector<std::unique_ptr<RoutedGroup>> retired_;  // until nothing is under way
    AskServer* ask_server_ = nullptr;
    Bytes request_;  // a buffer of forward_reads()
    bool is_refusing_ = false;
};

}  // namespace kvstore::replication
