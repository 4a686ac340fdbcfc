// How RocksDB is set up, with the reason for each setting that is not its default.
#pragma once

#include <memory>
#include <string>

#include <rocksdb/listener.h>
#include <rocksdb/options.h>

#include "storage/sorted/rocks_files.h"

namespace kvstore::storage::sorted {

// Requires: options.cache.
[[nodiscard]] rocksdb::Options make_database_options(
    const std::string& directory,
    const RocksOptions& options,
    std::shared_ptr<rocksdb::EventListener> events);

}  // namespace kvstore::storage::sorted
