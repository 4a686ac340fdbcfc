// One RocksDB, opened the way this engine needs it, and what its own threads tell about it.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_writer.h>

#include "base/bytes.h"
#include "base/status.h"
#include "storage/engine.h"
#include "storage/row_bounds.h"
#include "storage/sorted/internal/merge_brake.h"
#include "storage/sorted/internal/ordered_tail.h"
#include "storage/sorted/internal/rocks_env.h"
#include "storage/sorted/internal/stored_state.h"
#include "storage/sorted/rocks_files.h"

namespace kvstore::storage::sorted {

// The first failure after which a replica must not be used; set once, from any thread.
class FirstFailure {
public:
    FirstFailure() = default;
    FirstFailure(const FirstFailure&) = delete;
    FirstFailure& operator=(const FirstFailure&) = delete;
    ~FirstFailure() { std::unique_ptr<const Status> owned(status_.load()); }

    // False when there was one already.
    bool set(Status status);
    // Null while there is none.
    [[nodiscard]] const Status* find() const { return status_.load(std::memory_order_acquire); }

private:
    std::atomic<const Status*> status_{nullptr};
};

// What RocksDB's threads report. Runs on: any thread.
class DatabaseEvents final : public rocksdb::EventListener {
public:
    DatabaseEvents(std::string directory, std::shared_ptr<BlockCache> cache)
        : directory_(std::move(directory)), cache_(std::move(cache)) {}
    DatabaseEvents(const DatabaseEvents&) = delete;
    DatabaseEvents& operator=(const DatabaseEvents&) = delete;
    ~DatabaseEvents() override;
    [[nodiscard]] const BlockCache& cache() const { return *cache_; }

    void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) override;
    void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override;
    void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason reason,
                              rocksdb::Status error,
                              bool* is_automatic) override;

    // Remembers `status` if no replica should go on after it, and says so in the log, once.
    void report(const Status& status);
    void note_sizes(rocksdb::DB& db);

    FirstFailure failure;
    MergeBrake* brake = nullptr;  // set before RocksDB opens
    // How often RocksDB was kept from removing files by a failed write of its manifest.
    std::atomic<int> kept_files_count{0};
    std::atomic<bool> has_logged_full_disk{false};  // since the last ingestion that succeeded

    std::atomic<std::uint64_t> compaction_count{0};
    std::atomic<std::uint64_t> compaction_nanoseconds{0};
    // As of the last ingestion or compaction: asking RocksDB takes its lock.
    std::atomic<std::uint64_t> key_count{0};
    std::atomic<std::uint64_t> file_bytes{0};
    std::atomic<std::uint64_t> reader_bytes{0};
    std::atomic<std::uint64_t> unmerged_count{0};  // files of level 0

private:
    std::string directory_;
    std::shared_ptr<BlockCache> cache_;  // its sum includes reader_bytes
};

// Whether a compaction writes the lowest level again where a merge has only just written it.
enum class Rewrite : std::uint8_t { kWhatIsMerged, kEverything };

// Nothing is ever written to its memtable: rows come in whole files, through ingest().
//
// Lifetime  Every user is inside the gate of its owner.
// Runs on   Any thread that may block on the disk.
// Never     Serves anything after a failure: every call answers with the first one.
class Database {
public:
    // Opens or creates it. Blocks.
    // Errors: kCorruption, kIoError, kDiskFull, with RocksDB's words and the directory.
    static Result<std::unique_ptr<Database>> open(const std::string& path,
                                                  const RocksOptions& options);

    // Not opened yet; open() is the way.
    Database(std::string path, std::shared_ptr<DatabaseEvents> events);
    Database(const Database&) = delete;
    Database& operator=(const Database&) = delete;
    ~Database();

    // The state as it stood when the database was opened.
    [[nodiscard]] const StoredState& opened_state() const { return opened_state_; }

    // Of the same moment. Null: all rows are its own.
    [[nodiscard]] const std::shared_ptr<const RowBounds>& opened_bounds() const {
        return opened_bounds_;
    }

    // The failure, if there was one.
    [[nodiscard]] Status check() const;
    // RocksDB's error in our words; one that makes the replica unusable is remembered.
    Status report(const rocksdb::Status& status) const;

    // The values of many keys of one table; nullopt where there is none.
    // Requires: `keys` are in order and no two are equal; `values` has their number.
    // Errors: kTooLarge: reading ended beyond `bytes_max`. kCorruption, kIoError.
    Status get_all(std::uint8_t prefix,
                   const std::vector<Bytes>& keys,
                   std::size_t bytes_max,
                   std::vector<std::optional<Bytes>>* values) const;

    // Takes in all of these files or none, durably. Errors: kCorruption, kIoError, kDiskFull.
    Status ingest(const std::vector<rocksdb::ExternalSstFileInfo>& files);
    // Removes the files that lie within these keys of a prefix. Older rows there may show again.
    Status drop_files(std::uint8_t prefix, const RowBounds::Interval& keys);
    // Has the files that reach into a prefix merged in the background.
    Status merge_soon(std::uint8_t prefix);
    // The same for all files.
    Status merge_soon();
    // Rewrites one file of the last level in which a merge had to keep deleted rows for a snapshot.
    // Returns: whether to call it again later.
    bool drop_kept_deletes();
    // RocksDB's merges take a snapshot at sequence 0 for none, and drop the deleted rows that it
    // shows. So a database with rows must have a later sequence before it gives a view.
    [[nodiscard]] bool has_sequence() const { return db_->GetLatestSequenceNumber() != 0; }
    // Whether a merge is running or about to run.
    [[nodiscard]] bool is_merging() const;
    // How many rounds of merge_soon() take a row of level 0 to the last level.
    [[nodiscard]] std::uint64_t depth() const;

    [[nodiscard]] Compression compression() const { return compression_; }

    // Errors: kCorruption, kIoError, kDiskFull.
    Status set_compression(Compression compression);
    Status verify();
    Status compact(Rewrite rewrite, std::atomic<bool>* is_cancelled);
    Status close();

    [[nodiscard]] bool has_snapshot_before(rocksdb::SequenceNumber sequence) const;
    // Whether the folder has a table that is not in use and has a number below `*below`. Where that
    // is 0, it is set to pass all tables in use.
    [[nodiscard]] bool has_dead_tables(std::uint64_t* below) const;

    // Ends RocksDB's own waits, and does not wait itself. Only close() may follow.
    void begin_shutdown();

    // How reads are done everywhere. See stored_state.h for ignoring range deletions.
    [[nodiscard]] static rocksdb::ReadOptions read_options();

    [[nodiscard]] rocksdb::DB& raw() const { return *db_; }
    // Those with which it was opened.
    [[nodiscard]] const rocksdb::Options& options() const { return options_; }
    [[nodiscard]] const std::string& path() const { return path_; }
    [[nodiscard]] const DatabaseEvents& events() const { return *events_; }
    [[nodiscard]] TailPartitioner& partitioner() { return *partitioner_; }

private:
    Status read_state();
    Status read_bounds();
    Status remove_strays();
    void note_manifest();

    std::string path_;
    std::shared_ptr<DatabaseEvents> events_;
    std::unique_ptr<RocksEnv> env_;
    std::shared_ptr<TailPartitioner> partitioner_ = std::make_shared<TailPartitioner>();
    rocksdb::Options options_;
    std::unique_ptr<rocksdb::DB> db_;
    StoredState opened_state_;
    std::shared_ptr<const RowBounds> opened_bounds_;
    std::atomic<Compression> compression_{Compression::kLz4};
    std::atomic<bool> has_strays_{false};  // tables of an ingestion that failed
};

}  // namespace kvstore::storage::sorted
