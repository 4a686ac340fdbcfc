// The files of one RocksDB, sealed in pages (storage/sealed/pages.h).
#pragma once

#include <memory>
#include <string>

#include <rocksdb/file_system.h>

#include "storage/sealed/keyring.h"

namespace kvstore::storage::sorted {

// `directory` is the database's folder, as a path below the data directory.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> make_sealed_file_system(
    const std::shared_ptr<rocksdb::FileSystem>& plain, Keyring& keyring, std::string directory);

}  // namespace kvstore::storage::sorted
