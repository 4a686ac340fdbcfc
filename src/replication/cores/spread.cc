#include "replication/cores/spread.h"

#include "base/assert.h"
#include "replication/host/replica_set.h"
#include "replication/reads/replica_directory.h"

namespace kvstore::replication {

CoreShards::CoreShards(env::Env& env,
                       ReplicaSet& host,
                       storage::Durability durability,
                       env::CoreLink& link,
                       const SharedClock& clock,
                       ReplyRoom& room)
    : core_(env.cores.self()),
      host_(host),
      directory_(host.confirmer().directory()),
      server_(link, env.cores.count(), durability, room),
      caller_(env, link, clock, room) {}

Group& CoreShards::open(const ShardPlace& place) {
    Opened& opened = opened_[place.shard];
    if (opened.count++ > 0) {
        return *opened.group;
    }
    directory_.set_window(place.shard, place.core, place.window);
    if (place.core == core_) {
        opened.group = &host_.route(place.shard);
        server_.serve(place, opened.group);
    } else {
        opened.foreign = std::make_unique<ForeignGroup>(caller_, place);
        opened.group = opened.foreign.get();
    }
    return *opened.group;
}

void CoreShards::close(ShardId shard) {
    const auto found = opened_.find(shard);
    KVSTORE_ASSERT(found != opened_.end());
    if (--found->second.count > 0) {
        return;
    }
    const bool is_here = found->second.foreign == nullptr;
    opened_.erase(found);
    directory_.set_window(shard, core_, /*window=*/nullptr);
    if (is_here) {
        server_.forget(shard);
        host_.forget_route(shard);
    }
}

}  // namespace kvstore::replication
