// Keeps RocksDB's OPTIONS file off the disk. It names settings that other versions do not know, and
// writing it would make an open slower, and fail on a full disk.
#pragma once

#include <memory>

#include <rocksdb/file_system.h>

namespace kvstore::storage::sorted {

// All other files are those of `inner`.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> without_options_file(
    const std::shared_ptr<rocksdb::FileSystem>& inner);

}  // namespace kvstore::storage::sorted
