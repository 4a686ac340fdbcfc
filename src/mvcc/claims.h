// The keys that a command reads and writes, for the question whether a lock is in its way.
#pragma once

#include <vector>

#include "mvcc/command.h"
#include "txn/lock_table.h"

namespace kvstore::mvcc {

// Both view the command's bytes. The ends of keys and leases claim nothing: they pass over keys
// that are locked, and their leader tries again.
void add_claims(const Operation& operation, std::vector<txn::Claim>& claims);
[[nodiscard]] std::vector<txn::Claim> claims_of(const Command& command);

[[nodiscard]] inline Status locked_status() {
    return {Code::kLocked, "a transaction has locked the key; nothing was done, try again"};
}

// Leaves one claim for each key and range, which is for writing if any of its claims was.
void merge_claims(std::vector<txn::Claim>& claims);

}  // namespace kvstore::mvcc
