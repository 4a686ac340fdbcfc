// Serves the calls of other cores on the shards of this one.
//
// A read in turn waits in a queue behind the commands that its core has sent to the shard. It runs
// inside the outcome of the last of them, and so before a later one is applied.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/containers/id_map.h"
#include "base/id.h"
#include "env/core_link.h"
#include "replication/calls.h"
#include "replication/group.h"
#include "replication/replica/window.h"
#include "storage/wal/wal.h"

namespace kvstore::replication {

// Lifetime  Outlives the calls that it has taken: until its link has stopped.
// Runs on   The core of the shards.
class ShardServer final : private env::CoreServer {
public:
    ShardServer(env::CoreLink& link,
                std::size_t core_count,
                storage::Durability durability,
                ReplyRoom& room);
    ShardServer(const ShardServer&) = delete;
    ShardServer& operator=(const ShardServer&) = delete;
    virtual ~ShardServer();

    // Serves the shard, and shows it in its window, until forget() or stop(). `group` lives that long.
    void serve(const ShardPlace& place, Group* group);
    // Tells callers from now on that the shard was dropped.
    void forget(ShardId shard);
    // Serves none any more. Commands under way are still answered.
    void stop();

private:
    class Visit;
    struct Served;
    struct Queue;

    [[nodiscard]] Served* find_served(const CallHead& head) const;
    void on_call_ahead(ByteView request) override;
    void on_call(ByteView request, const env::ReplyPath& path) override;
    void propose(Queue& queue, CallHead head, Decoder call, const env::ReplyPath& path);
    // `turn`: the queue in whose order it stands; null: in none.
    void read(Group* group, const Queue* turn, Decoder keys, const env::ReplyPath& path);
    Visit& push(Queue& queue, const env::ReplyPath& path);
    void drain(Queue& queue);
    void send(const env::ReplyPath& path, Bytes& reply);
    [[nodiscard]] Status lack_of_room(std::size_t wanted) const;

    env::CoreLink& link_;
    const std::size_t core_count_;
    const bool has_log_;
    ReplyRoom& room_;
    IdMap<ShardId, std::unique_ptr<Served>> shards_;
    std::vector<std::unique_ptr<Served>> forgotten_;  // while their queues have calls
    std::vector<std::unique_ptr<Visit>> spare_;
    Bytes reply_;
    bool is_stopped_ = false;
};

}  // namespace kvstore::replication
