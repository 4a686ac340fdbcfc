// What the node that splits or merges a shard asks of all nodes, and how each answers.
#pragma once

#include <map>
#include <vector>

#include "base/fields.h"
#include "kv/catalog/follower.h"
#include "kv/catalog/reconciler.h"
#include "kv/catalog/system_store.h"

namespace kvstore::kv {

// Its bytes are base/fields.h, as are those of the answer.
struct ReshardNotice {
    // Each begins with learning the map of `version`.
    enum class Kind : std::uint8_t {
        kFlush = 1,   // flush the replicas of `shards`
        kDrain = 2,   // finish the commands for `shards` that could not be routed again
        kFollow = 3,  // create and remove replicas as the map says
    };

    Kind kind = Kind::kFlush;
    MapVersion version{};
    std::vector<ShardId> shards{};

    static auto fields(auto& it) { return field_list(it.kind, it.version, it.shards); }
};

struct ReshardAnswer {
    Status status{};
    // Of a kFlush.
    std::uint64_t free_bytes = 0;
    bool are_superseded = false;  // in the files
    bool has_cleared_rows = false;

    static auto fields(auto& it) {
        return field_list(it.status, it.free_bytes, it.are_superseded, it.has_cleared_rows);
    }
};

// Lifetime  Owned by the Resharder. stop() before destruction.
// Runs on   The main core.
class ReshardNotices {
public:
    // Suspends: until no core has a command under way for the shard that could not be routed again.
    using Drain = Callback<async::Task<Status>(ShardId)>;
    using Answers = std::map<NodeId, ReshardAnswer>;

    ReshardNotices(CoreContext& core,
                   SystemStore& store,
                   Reconciler& reconciler,
                   Follower& follower,
                   Drain drain)
        : core_(core),
          store_(store),
          reconciler_(reconciler),
          follower_(follower),
          drain_(std::move(drain)) {}

    void start();
    async::Task<void> stop();

    // Sends the notice with this node's map version. Returns: the answers that came in time.
    async::Task<Answers> send(ReshardNotice::Kind kind,
                              std::vector<ShardId> shards,
                              Duration timeout);
    // What a kFollow does on this node.
    async::Task<Status> follow();

private:
    async::Task<Bytes> serve(Bytes request);
    async::Task<Status> carry_out(ReshardNotice notice, ReshardAnswer* answer);
    async::Task<Status> flush(std::vector<ShardId> shards, ReshardAnswer* answer);

    CoreContext& core_;
    SystemStore& store_;
    Reconciler& reconciler_;
    Follower& follower_;
    Drain drain_;
    bool is_serving_ = false;
};

}  // namespace kvstore::kv
