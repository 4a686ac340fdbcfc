// Sorted files that RocksDB keeps and merges. A flush is written beside them and ingested whole.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "env/env.h"
#include "storage/engines.h"
#include "storage/sealed/keyring.h"
#include "storage/sorted/sorted_files.h"

namespace kvstore::storage::sorted {

struct BlockCache;
[[nodiscard]] std::shared_ptr<BlockCache> make_block_cache(std::uint64_t bytes);

struct RocksOptions {
    bool must_exist = false;
    // Where there is no database, the first flush makes one. Otherwise it is made at once.
    bool is_made_late = false;
    // It only gets one small cut and is closed, so it neither loads all its tables nor merges them.
    bool is_brief = false;
    bool may_convert = false;  // an open may add a file to a database of an older version
    Compression compression = Compression::kLz4;
    std::uint64_t file_bytes = 0;
    std::shared_ptr<BlockCache> cache;
    // Set by open_rocks_files(): the node's cores, what seals the files (null: nothing), and their
    // folder on the disk.
    std::uint32_t core_count = 1;
    Keyring* keyring = nullptr;
    std::string directory{};
};

// Requires: env->disk has a native path, and the folder exists.
// Errors:   kCorruption with RocksDB's words and the directory, or with the file that is missing;
//           kIoError; kDiskFull.
async::Task<Result<std::unique_ptr<SortedFiles>>> open_rocks_files(env::Env* env,
                                                                   std::string directory,
                                                                   RocksOptions options);

}  // namespace kvstore::storage::sorted
