// One moment of several shards.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "kv/shard/shard_client.h"
#include "kv/types/position.h"

namespace kvstore::kv {

struct MomentLine;

// Lifetime    Owned by its Kv.
// Runs on     One core.
// Invariants  one coroutine serves each line, and removes it when no call waits
class Snapshots {
public:
    explicit Snapshots(ShardClient& reader) : core_(reader.core()), reader_(reader) {}

    // A moment between the call and its return, of the shards that hold the range (`to` empty: to
    // the last key). No transaction is half in it. It can be read as long as the keyspace's history
    // keeps it (CallContext::at), and a watch can begin after it. On busy shards, writes wait for
    // two commits.
    // Errors: those of Reads::get(); kLocked; kUnimplemented: the cluster is below level 2.
    async::Task<Result<Position>> take(CallContext context,
                                       KeyspaceHandle keyspace,
                                       Bytes from,
                                       Bytes to);

private:
    async::Task<Result<Position>> take_once(const CallContext* context,
                                            KeyspaceHandle keyspace,
                                            ByteView from,
                                            ByteView to);
    async::Task<void> serve_line(std::vector<ShardHandle> shards, std::shared_ptr<MomentLine> line);

    CoreContext& core_;
    ShardClient& reader_;
    std::map<std::vector<ShardId>, std::shared_ptr<MomentLine>> lines_;  // by their shards
};

}  // namespace kvstore::kv
