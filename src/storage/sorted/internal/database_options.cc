#include "storage/sorted/internal/database_options.h"

#include <limits>
#include <memory>
#include <utility>

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/file_checksum.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/flush_block_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>

#include "base/assert.h"
#include "storage/sorted/internal/rocks_logger.h"
#include "storage/sorted/internal/rocks_versions.h"

namespace kvstore::storage::sorted {

std::shared_ptr<BlockCache> make_block_cache(std::uint64_t bytes) {
    auto cache = std::make_shared<BlockCache>();
    cache->blocks = rocksdb::NewLRUCache(bytes);
    cache->resident_bytes_max = bytes;
    return cache;
}

namespace {

// Merges of scattered keys can take as much CPU time as the writes, but requests come first.
constexpr std::uint32_t kCoresPerMergeThread = 2;
constexpr int kMergedTogether = 16;

// Gives a large value a block of its own. By size alone, it would join the small rows before it,
// and reading one of those would read it too.
class LargeValuePolicy final : public rocksdb::FlushBlockPolicy {
public:
    explicit LargeValuePolicy(std::unique_ptr<rocksdb::FlushBlockPolicy> by_size)
        : by_size_(std::move(by_size)) {}

    // Returns: whether the block ends before this row.
    bool Update(const rocksdb::Slice& key, const rocksdb::Slice& value) override {
        constexpr std::size_t kLargeValueBytes = 16U << 10U;
        const bool has_rows = std::exchange(has_rows_, true);
        return by_size_->Update(key, value) || (has_rows && value.size() >= kLargeValueBytes);
    }

private:
    std::unique_ptr<rocksdb::FlushBlockPolicy> by_size_;
    bool has_rows_ = false;
};

class LargeValuePolicyFactory final : public rocksdb::FlushBlockBySizePolicyFactory {
public:
    [[nodiscard]] rocksdb::FlushBlockPolicy* NewFlushBlockPolicy(
        const rocksdb::BlockBasedTableOptions& options,
        const rocksdb::BlockBuilder& block) const override {
        std::unique_ptr<rocksdb::FlushBlockPolicy> by_size(
            FlushBlockBySizePolicyFactory::NewFlushBlockPolicy(options, block));
        return std::make_unique<LargeValuePolicy>(std::move(by_size)).release();
    }
};

// Writes each table with or without partitions, as BlockCache says. One reader reads both kinds.
class TableChooser final : public rocksdb::TableFactory {
public:
    TableChooser(rocksdb::BlockBasedTableOptions table, std::shared_ptr<BlockCache> cache)
        : cache_(std::move(cache)), whole_(rocksdb::NewBlockBasedTableFactory(table)) {
        table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
        table.partition_filters = true;
        partitioned_.reset(rocksdb::NewBlockBasedTableFactory(table));
    }

    [[nodiscard]] const char* Name() const override { return whole_->Name(); }
    [[nodiscard]] const rocksdb::Customizable* Inner() const override { return whole_.get(); }
    [[nodiscard]] bool IsDeleteRangeSupported() const override { return true; }

#if KVSTORE_ROCKSDB_AT_LEAST(9, 8)
    [[nodiscard]] std::unique_ptr<TableFactory> Clone() const override {
        return std::make_unique<TableChooser>(
            *whole_->GetOptions<rocksdb::BlockBasedTableOptions>(), cache_);
    }
#endif

    using TableFactory::NewTableReader;
    rocksdb::Status NewTableReader(const rocksdb::ReadOptions& read,
                                   const rocksdb::TableReaderOptions& options,
                                   std::unique_ptr<rocksdb::RandomAccessFileReader>&& file,
                                   std::uint64_t size,
                                   std::unique_ptr<rocksdb::TableReader>* reader,
                                   bool prefetches) const override {
        // Reading all partitions of a new table would push those in use out of the cache.
        return whole_->NewTableReader(read,
                                      options,
                                      std::move(file),
                                      size,
                                      reader,
                                      prefetches && !cache_->may_have_partitions());
    }

    rocksdb::TableBuilder* NewTableBuilder(const rocksdb::TableBuilderOptions& options,
                                           rocksdb::WritableFileWriter* file) const override {
        if (!cache_->needs_partitions()) {
            return whole_->NewTableBuilder(options, file);
        }
        cache_->has_partitions = true;
        return partitioned_->NewTableBuilder(options, file);
    }

private:
    std::shared_ptr<BlockCache> cache_;
    std::unique_ptr<rocksdb::TableFactory> whole_;
    std::unique_ptr<rocksdb::TableFactory> partitioned_;
};

void set_tables(const RocksOptions& options, rocksdb::Options& to) {
    rocksdb::BlockBasedTableOptions table;
    // The newest format that RocksDB 7.8 reads, whatever this version's defaults are.
    table.format_version = 5;
    table.checksum = rocksdb::kXXH3;
    table.block_cache = options.cache->blocks;
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
    table.whole_key_filtering = true;
    // An index or filter without partitions stays with the open file, so a cold key costs one
    // read. It counts in EngineStatistics::memory_bytes.
    table.cache_index_and_filter_blocks = false;
    table.flush_block_policy_factory = std::make_shared<LargeValuePolicyFactory>();
    // A third of the memory, and so fewer cache misses for a cold key.
    table.index_block_restart_interval = 8;
    to.table_factory = std::make_shared<TableChooser>(table, options.cache);
    // Every file stays open, so that no read has to load an index and a filter first.
    to.max_open_files = -1;
    // Each open starts these threads, also without files. The default of 16 slows a start with many shards.
    to.max_file_opening_threads = 4;
    rocksdb::ColumnFamilyOptions compressed;
    const rocksdb::Status parsed = rocksdb::GetColumnFamilyOptionsFromMap(
        rocksdb::ConfigOptions(), {}, compression_settings(options.compression), &compressed);
    KVSTORE_ASSERT(parsed.ok());
    to.compression = compressed.compression;
    to.bottommost_compression = compressed.bottommost_compression;
    to.bottommost_compression_opts = compressed.bottommost_compression_opts;
}

void set_checks(rocksdb::Options& to) {
    to.paranoid_checks = true;
    to.paranoid_file_checks = true;
    to.force_consistency_checks = true;
    to.verify_sst_unique_id_in_manifest = true;
    to.file_checksum_gen_factory = rocksdb::GetFileChecksumGenCrc32cFactory();
    // A failed background write is never tried again: what the disk holds is unknown then. A full
    // disk is another matter (see DatabaseEvents::OnBackgroundError()).
    to.max_bgerror_resume_count = 0;
}

void set_levels(const RocksOptions& options, rocksdb::Options& to) {
    // With universal compaction, 7.8.3 can rank a newer ingested file below an older one.
    to.compaction_style = rocksdb::kCompactionStyleLevel;
    to.level_compaction_dynamic_level_bytes = true;
    to.max_bytes_for_level_base = options.file_bytes * 4;
    to.target_file_size_base = options.file_bytes;
    // Small cuts of scattered keys overlap all of the level below, which each merge writes again.
    // Large ones are merged sooner, by their size.
    to.level0_file_num_compaction_trigger = kMergedTogether;
    // A file of hardly anything but deletes is merged on down, until it has met what they delete.
    constexpr double kDeletesShare = 0.9;
    to.table_properties_collector_factories.push_back(rocksdb::NewCompactOnDeletionCollectorFactory(
        /*sliding_window_size=*/0, /*deletion_trigger=*/0, kDeletesShare));
    // RocksFiles paces the cuts, and never stops them.
    to.level0_slowdown_writes_trigger = std::numeric_limits<int>::max();
    to.level0_stop_writes_trigger = std::numeric_limits<int>::max();
    to.hard_pending_compaction_bytes_limit = 0;
    // The threads are one pool a process. `max_background_jobs` would give a quarter of them to
    // flushes of memtables, which never happen here.
    to.max_background_compactions =
        static_cast<int>((options.core_count + kCoresPerMergeThread - 1) / kCoresPerMergeThread);
    to.max_background_flushes = 1;
    to.bytes_per_sync = 1U << 20U;
}

void set_housekeeping(const std::string& directory, rocksdb::Options& to) {
    to.info_log_level = rocksdb::WARN_LEVEL;
    to.info_log = std::make_shared<RocksLogger>(directory);
    to.max_manifest_file_size = 64U << 20U;
    // Each open writes a new manifest, also on a disk that has only the reserve for a start.
    to.manifest_preallocation_size = 0;
    ignore_options_file_errors(to);  // see RocksEnv
    to.stats_dump_period_sec = 0;
    to.stats_persist_period_sec = 0;
    // Files that an iterator kept alive are removed by a background thread, not by the core.
    to.avoid_unnecessary_blocking_io = true;
}

}  // namespace

rocksdb::CompressionType compression_of_cuts(Compression compression) {
    KVSTORE_ASSERT(compression != Compression::kDefault);
    if (compression == Compression::kNone) {
        return rocksdb::kNoCompression;
    }
    return compression == Compression::kZstd ? rocksdb::kZSTD : rocksdb::kLZ4Compression;
}

std::unordered_map<std::string, std::string> compression_settings(Compression compression) {
    // A merge holds the first rows of each file in memory, and trains its dictionary on them.
    constexpr std::size_t kTrainedBytes = 100 * kDictionaryBytes;
    constexpr std::size_t kHeldBytes = 16U << 20U;
    std::string upper;
    const rocksdb::Status named =
        rocksdb::GetStringFromCompressionType(&upper, compression_of_cuts(compression));
    KVSTORE_ASSERT(named.ok());
    const bool has_dictionary = compression == Compression::kZstdDictionary;
    return {{"compression", upper},
            {"bottommost_compression", has_dictionary ? "kZSTD" : "kDisableCompressionOption"},
            {"bottommost_compression_opts",
             std::string("{enabled=") + (has_dictionary ? "true" : "false") +
                 ";max_dict_bytes=" + std::to_string(kDictionaryBytes) +
                 ";zstd_max_train_bytes=" + std::to_string(kTrainedBytes) +
                 ";max_dict_buffer_bytes=" + std::to_string(kHeldBytes) + "}"}};
}

rocksdb::Options make_database_options(const std::string& directory,
                                       const RocksOptions& options,
                                       std::shared_ptr<rocksdb::EventListener> events) {
    rocksdb::Options made;
    made.create_if_missing = !options.must_exist;
    made.listeners.push_back(std::move(events));
    set_tables(options, made);
    set_checks(made);
    set_levels(options, made);
    set_housekeeping(directory, made);
    if (options.is_brief) {
        made.max_open_files = 20;  // the least; an open then loads two tables
        made.max_file_opening_threads = 1;
        made.skip_stats_update_on_db_open = true;
        made.disable_auto_compactions = true;
    }
    if (options.keyring != nullptr) {
        made.max_manifest_file_size /= 16;  // each record takes a page
    }
    return made;
}

}  // namespace kvstore::storage::sorted
