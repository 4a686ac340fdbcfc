// How a shard comes to the level of its cluster (base/level.h).
#include <string>

#include "mvcc/internal_operations.h"
#include "replication/strong/raft_group.h"

namespace kvstore::replication {

// What is proposed behind it stands behind it in the log, and is applied only if it is: a leader's
// entries are committed in their order. So nobody has to wait for the shard to have risen.
Status RaftGroup::rise_to(Level level) {
    if (shard_->allows(level)) {
        return {};
    }
    if (level > shared_.level) {
        return {Code::kUnimplemented,
                "the command needs cluster version " + std::to_string(level.value()) +
                    ", but the cluster is at version " + std::to_string(shared_.level.value()) +
                    "; finalize the upgrade with `kvstore cluster upgrade`"};
    }
    const mvcc::Operation rise = mvcc::raise_level(shared_.level);
    if (shard_->state().is_closed()) {
        return propose_now(mvcc::Command{.operations = {rise}}, /*proposal=*/nullptr);
    }
    return propose(rise, /*proposal=*/nullptr);
}

}  // namespace kvstore::replication
