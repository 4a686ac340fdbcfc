// How RocksDB is set up, with the reason for each setting that is not its default.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>

#include <rocksdb/cache.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>

#include "storage/sorted/rocks_files.h"

namespace kvstore::storage::sorted {

// What the databases of a node share. Runs on: any thread.
//
// The index and the filter of a table stay in memory while all of them together are smaller than
// the cache. Beyond that, new tables get them in partitions, which are read through the cache.
struct BlockCache {
    [[nodiscard]] bool needs_partitions() const { return resident_bytes >= resident_bytes_max; }
    // Merges lower the sum for a moment, while most tables may have partitions.
    [[nodiscard]] bool may_have_partitions() const {
        return resident_bytes >= resident_bytes_max / 2;
    }

    std::shared_ptr<rocksdb::Cache> blocks;
    std::uint64_t resident_bytes_max = 0;
    std::atomic<std::uint64_t> resident_bytes = 0;
    // A table with partitions was written or opened since the start.
    std::atomic<bool> has_partitions = false;
};

// Requires: options.cache.
[[nodiscard]] rocksdb::Options make_database_options(
    const std::string& directory,
    const RocksOptions& options,
    std::shared_ptr<rocksdb::EventListener> events);

// Also of all levels but the last.
[[nodiscard]] rocksdb::CompressionType compression_of_cuts(Compression compression);
// For rocksdb::DB::SetOptions().
[[nodiscard]] std::unordered_map<std::string, std::string> compression_settings(
    Compression compression);

}  // namespace kvstore::storage::sorted
