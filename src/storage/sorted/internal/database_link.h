// Makes a second RocksDB folder that shares the tables of an open database by hard links.
#pragma once

#include <string>

#include "base/status.h"
#include "storage/sorted/internal/database.h"
#include "storage/sorted/rocks_files.h"

namespace kvstore::storage::sorted {

// The result is durable when it returns. Blocks.
// Requires: the folder `path` exists and is empty. `options` names its keyring and directory.
// Errors:   kDiskFull, kIoError, kCorruption. The folder is then incomplete.
Status link_database(Database& source, const std::string& path, const RocksOptions& options);

}  // namespace kvstore::storage::sorted
