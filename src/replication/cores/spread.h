// The shards of a node with several cores, as each of those cores reaches them.
#pragma once

#include <cstddef>
#include <map>
#include <memory>

#include "base/id.h"
#include "env/core_link.h"
#include "env/env.h"
#include "replication/cores/foreign_group.h"
#include "replication/cores/shard_server.h"
#include "replication/host.h"
#include "replication/replica/window.h"

namespace kvstore::replication {

class ReplicaSet;
class ReplicaDirectory;

// One core's ways to shards: the route of each that lives here, a ForeignGroup for any other.
//
// Lifetime  Ends with the stop() of the node's host.
// Runs on   Its core.
class CoreShards {
public:
    CoreShards(env::Env& env,
               ReplicaSet& host,
               storage::Durability durability,
               env::CoreLink& link,
               const SharedClock& clock,
               ReplyRoom& room);

    // The replicas of this core alone. Only the node's host makes and removes them.
    [[nodiscard]] Host& host() { return host_; }
    [[nodiscard]] ShardCaller& caller() { return caller_; }

    // The group lives until close() was called as often as this.
    // Requires: before a call goes through a group of another core, that core has opened the shard,
    //           or will have by the time that the call arrives.
    Group& open(const ShardPlace& place);
    void close(ShardId shard);

    // Refuses the calls of other cores from now on.
    void stop() { server_.stop(); }

private:
    struct Opened {
        std::size_t count = 0;
        Group* group = nullptr;
        std::unique_ptr<ForeignGroup> foreign;  // null: the shard lives here
    };

    const env::CoreId core_;
    Host& host_;
    ReplicaDirectory& directory_;
    ShardServer server_;
    ShardCaller caller_;
    std::map<ShardId, Opened> opened_;
};

// Lifetime  That of its host.
class Spread {
public:
    // Any core may ask, but only `core` may use the result.
    [[nodiscard]] virtual CoreShards& shards_of(env::CoreId core) const = 0;
    // For the main core. Requires: Host::route() was called for the shard, and not forget_route().
    [[nodiscard]] virtual const ShardPlace& place_of(ShardId shard) const = 0;

protected:
    ~Spread() = default;
};

}  // namespace kvstore::replication
