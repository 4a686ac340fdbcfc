// Turns the reads and writes of a workspace into commands.
#pragma once

#include "mvcc/programs/element_records.h"
#include "mvcc/programs/workspace.h"
#include "mvcc/programs/write_buffer.h"

namespace kvstore::mvcc {

// `records` may be null.
[[nodiscard]] CommitPlan plan_writes(const WriteBuffer& buffer,
                                     const ElementRecords* records,
                                     const Workspace::Setting& setting,
                                     Workspace::Stages stages);

}  // namespace kvstore::mvcc
