// A look at RocksDB's manifest, the list of its tables, before RocksDB opens it.
//
// RocksDB takes a record with a damaged length or type for the end that a crash left. It then opens
// an older state and removes every table that this state does not name.
#pragma once

#include <string>

#include "base/status.h"

namespace kvstore::storage::lsm {

// Finds such a record, and leaves everything else to RocksDB: missing files, checksums, and a
// manifest that was cut short, which cannot be told from a torn write. Blocks.
// Errors: kCorruption with file and offset.
Status check_manifest(const std::string& directory);

}  // namespace kvstore::storage::lsm
