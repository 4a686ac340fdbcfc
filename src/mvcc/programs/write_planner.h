// Turns the reads and writes of a workspace into commands.
#pragma once

#include "mvcc/programs/workspace.h"
#include "mvcc/programs/write_buffer.h"

namespace kvstore::mvcc {

[[nodiscard]] CommitPlan plan_writes(const WriteBuffer& buffer,
                                     const Workspace::Setting& setting,
                                     Workspace::Stages stages);

}  // namespace kvstore::mvcc
