// Reads and changes the libraries of Redis functions in the system shard.
#pragma once

#include "async/task.h"
#include "base/callback.h"
#include "kv/context/core_context.h"
#include "kv/types/function_libraries.h"

namespace kvstore::kv {

// Changes a copy of the newest libraries. It runs on the main core, again if another change came first.
using FunctionsEdit = Callback<Status(FunctionLibraries& libraries)>;

// Returns: `known`, which may be null, if the view has the same. Errors: kCorruption.
Result<FunctionsHandle> functions_of(const cluster::ClusterView& view, FunctionsHandle known);

// These two run on the main core.

// As functions_of(), but linearizable. Errors: also those of a read.
async::Task<Result<FunctionsHandle>> load_functions(CoreContext* core, FunctionsHandle known);
// Stores all of the edit or nothing.
// Errors: those of `edit`, of a read and of a write. kUnimplemented: the cluster version is too low.
async::Task<Status> change_functions(CoreContext* core, FunctionsEdit edit);

}  // namespace kvstore::kv
