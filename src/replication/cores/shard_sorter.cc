#include "replication/cores/shard_sorter.h"

#include "replication/strong/forward_codec.h"
#include "replication/strong/state_transfer.h"
#include "wire/raft_messages.h"

namespace kvstore::replication {

env::CoreId ShardSorter::core_of_call(ByteView request) {
    if (!placement_.is_spread()) {
        return env::kHomeCore;
    }
    const Result<ForwardRequest> forward = decode_forward_request(request);
    return forward.ok() ? placement_.core_of(forward->shard) : env::kHomeCore;
}

env::CoreId ShardSorter::core_of_stream(ByteView header) {
    const Result<TransferHeader> transfer = decode_transfer_header(header);
    return transfer.ok() ? placement_.core_of(transfer->shard.id) : env::kHomeCore;
}

bool ShardSorter::slice(ByteView messages, TakeSlice& take) {
    const auto sort = [this, &take](GroupId group, ByteView message) {
        take(placement_.core_of(ShardId(group.value())), message);
    };
    return placement_.is_spread() && wire::slice_raft_messages(messages, sort).ok();
}

}  // namespace kvstore::replication
