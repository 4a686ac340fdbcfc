// What the applier leaves to the shard when it pauses within a command.
#pragma once

#include "mvcc/command.h"
#include "mvcc/shard_state.h"

namespace kvstore::mvcc {

// A delete of a range that is not finished.
struct LongDelete {
    ShardState before;
    Bytes from;
    Bytes to;
    Bytes next;  // the keys before it are gone
    Index index{};
    bool conditions_held = true;
    ApplySink* sink = nullptr;
};

}  // namespace kvstore::mvcc
