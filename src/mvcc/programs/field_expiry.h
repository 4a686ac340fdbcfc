// The program with which a leader removes the expired fields of a hash, or the pages that a trim has
// dropped from another collection.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "mvcc/programs/workspace.h"

namespace kvstore::mvcc {

// The first byte of the program, followed by the key. No program of a front end begins with it.
inline constexpr char kFieldExpiryProgram = '\x80';
// In one run. Few enough that it seldom becomes a slow program.
inline constexpr std::uint64_t kRemovedFieldsMax = 128;

// Deletes the key if all its fields are due. Leaves a damaged collection as it is.
// Requires: Workspace::begin_program() was called for it.
void remove_due_fields(Workspace& workspace, ByteView key);

}  // namespace kvstore::mvcc
