// Programs whose shard has closed, on their way to its children.
#pragma once

#include "async/task.h"
#include "base/status.h"
#include "kv/context/core_context.h"
#include "kv/programs/programs.h"

namespace kvstore::kv {

struct MovedCall {
    KeyspaceHandle keyspace;
    ShardHandle from;
    ProgramCall* call = nullptr;
    Status why;  // kMoved or kNotFound, without effect
};

// Submits the call's remaining programs again, or fails them.
// Requires: the call is inside the gate of `core`, and leaves it here.
async::Task<void> follow_move(CoreContext* core, Programs* programs, MovedCall moved);

}  // namespace kvstore::kv
