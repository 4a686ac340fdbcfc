#include "storage/sorted/internal/database.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <set>
#include <utility>

#include <rocksdb/convenience.h>
#include <rocksdb/experimental.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/reason.h"
#include "storage/sorted/bounded_view.h"
#include "storage/sorted/internal/database_options.h"
#include "storage/sorted/internal/manifest.h"
#include "storage/sorted/internal/rocks_status.h"
#include "storage/sorted/internal/rocks_versions.h"

namespace kvstore::storage::sorted {
namespace {

const char kStateKeyByte = static_cast<char>(kStatePrefix);

rocksdb::Slice state_key() {
    return {&kStateKeyByte, 1};
}

// Requires: all its tables are open.
bool has_partitioned_table(rocksdb::DB& db) {
    rocksdb::TablePropertiesCollection tables;
    return !db.GetPropertiesOfAllTables(&tables).ok() ||
           std::ranges::any_of(
               tables, [](const auto& table) { return table.second->index_partitions > 0; });
}

// Keys of a prefix, as RocksDB takes a range.
class PrefixBounds {
public:
    explicit PrefixBounds(std::uint8_t prefix, const RowBounds::Interval& keys = {})
        : from_(static_cast<char>(prefix) + keys.from),
          to_(keys.to.empty() ? prefix_end(from_.substr(0, 1)) : from_.front() + keys.to) {}
    PrefixBounds(const PrefixBounds&) = delete;
    PrefixBounds& operator=(const PrefixBounds&) = delete;

    [[nodiscard]] const rocksdb::Slice* lower() const { return &lower_; }
    // Null for the last prefix.
    [[nodiscard]] const rocksdb::Slice* upper() const { return to_.empty() ? nullptr : &upper_; }

private:
    std::string from_;
    std::string to_;
    rocksdb::Slice lower_ = from_;
    rocksdb::Slice upper_ = to_;
};

}  // namespace

bool FirstFailure::set(Status status) {
    auto made = std::make_unique<const Status>(std::move(status));
    const Status* none = nullptr;
    if (!status_.compare_exchange_strong(none, made.get(), std::memory_order_acq_rel)) {
        return false;
    }
    static_cast<void>(made.release());
    return true;
}

// ---- DatabaseEvents ----

DatabaseEvents::~DatabaseEvents() {
    cache_->resident_bytes -= reader_bytes;
}

void DatabaseEvents::OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) {
    if (is_shortage(job.status)) {
        brake->note_shortage(job.stats.total_input_bytes);
    }
    compaction_count.fetch_add(1, std::memory_order_relaxed);
    compaction_nanoseconds.fetch_add(job.stats.elapsed_micros * 1000, std::memory_order_relaxed);
    note_sizes(*db);
}

void DatabaseEvents::note_sizes(rocksdb::DB& db) {
    const auto property = [&db](const char* name) {
        std::uint64_t value = 0;
        return db.GetIntProperty(name, &value) ? value : 0;
    };
    key_count = property("rocksdb.estimate-num-keys");
    file_bytes = property("rocksdb.live-sst-files-size");
    const std::uint64_t resident = property("rocksdb.estimate-table-readers-mem");
    cache_->resident_bytes += resident - reader_bytes.exchange(resident);
    std::string count;
    if (db.GetProperty("rocksdb.num-files-at-level0", &count)) {
        unmerged_count = parse_uint64(count).value_or(0);
    }
}

// A lack of space is told to RocksDB as a soft error. After a hard one it would take no more files.
void DatabaseEvents::OnBackgroundError(rocksdb::BackgroundErrorReason reason,
                                       rocksdb::Status* error) {
    if (is_shortage(*error)) {
        *error = rocksdb::Status(rocksdb::Status::NoSpace(error->ToString()),
                                 rocksdb::Status::kSoftError);
        if (reason == rocksdb::BackgroundErrorReason::kManifestWrite ||
            reason == rocksdb::BackgroundErrorReason::kManifestWriteNoWAL) {
            kept_files_count.fetch_add(1, std::memory_order_acq_rel);
        }
        if (!has_logged_full_disk.exchange(true)) {
            log_error("no disk space for the engine",
                      {{"directory", directory_}, {"reason", error->ToString()}});
        }
    } else {
        report(to_status(*error, directory_));
    }
}

// RocksDB would look for space every few seconds from a thread of its own; we ask again when
// somebody needs it, so that what a call answers does not depend on when it is made.
void DatabaseEvents::OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason /*reason*/,
                                          rocksdb::Status /*error*/,
                                          bool* is_automatic) {
    *is_automatic = false;
}

void DatabaseEvents::report(const Status& status) {
    if (status.code() != Code::kCorruption && status.code() != Code::kIoError) {
        return;
    }
    if (failure.set(status)) {
        log_error("the engine failed and is closed to reads and writes",
                  {{"directory", directory_}, {"error", status.to_string()}});
    }
}

// ---- Database ----

Result<std::unique_ptr<Database>> Database::open(const std::string& path,
                                                 const RocksOptions& options) {
    auto events = std::make_shared<DatabaseEvents>(path, options.cache);
    auto database = std::make_unique<Database>(path, events);
    database->env_ = options.keyring != nullptr
                         ? std::make_unique<RocksEnv>(*options.keyring, options.directory)
                         : std::make_unique<RocksEnv>();
    events->brake = &database->env_->brake();
    KVSTORE_TRY_OK(check_manifest(database->env_.get(), path));
    database->options_ = make_database_options(path, options, events);
    database->options_.env = database->env_.get();
    database->options_.sst_partitioner_factory = database->partitioner_;
    database->compression_ = options.compression;
    const rocksdb::Status status = open_rocksdb(database->options_, path, &database->db_);
    if (!status.ok()) {
        const Status why = to_status(status, path);
        // RocksDB names a missing table as LevelDB would, since that is the last name it tried.
        std::string message(why.message());
        if (const std::size_t at = message.rfind(".ldb:"); at != std::string::npos) {
            message.replace(at + 1, 3, "sst");
        }
        // A file that is named and gone is damage; the next start would not find it either.
        return Status(status.IsPathNotFound() ? Code::kCorruption : why.code(), std::move(message))
            .with_reason(why.reason());
    }
    events->note_sizes(*database->db_);
    if (!options.is_brief && has_partitioned_table(*database->db_)) {
        options.cache->has_partitions = true;
    }
    KVSTORE_TRY_OK(database->read_state());
    KVSTORE_TRY_OK(database->read_bounds());
    database->note_manifest();
    return database;
}

Database::Database(std::string path, std::shared_ptr<DatabaseEvents> events)
    : path_(std::move(path)), events_(std::move(events)) {}

Database::~Database() = default;

Status Database::read_state() {
    std::string stored;
    const rocksdb::Status status = db_->Get(read_options(), state_key(), &stored);
    if (status.ok()) {
        Result<StoredState> state = StoredState::decode(stored);
        if (!state.ok()) {
            return state.status().with_context(path_);
        }
        opened_state_ = *std::move(state);
        return {};
    }
    if (!status.IsNotFound()) {
        return to_status(status, path_);
    }
    std::unique_ptr<rocksdb::Iterator> any(db_->NewIterator(read_options()));
    any->SeekToFirst();
    if (any->Valid()) {
        return Status(Code::kCorruption, path_ + ": the engine's state record is missing");
    }
    return to_status(any->status(), path_);
}

Status Database::read_bounds() {
    const Bytes key = static_cast<char>(opened_state_.prefix(Table::kMeta)) + Bytes(kBoundsKey);
    std::string stored;
    const rocksdb::Status status = db_->Get(read_options(), key, &stored);
    if (!status.ok()) {
        return status.IsNotFound() ? Status() : to_status(status, path_);
    }
    KVSTORE_TRY(opened_bounds_, decode_bounds(stored));
    return {};
}

Status Database::check() const {
    const Status* failure = events_->failure.find();
    return failure == nullptr ? Status() : *failure;
}

Status Database::report(const rocksdb::Status& status) const {
    Status ours = to_status(status, path_);
    events_->report(ours);
    return ours;
}

Status Database::get_all(std::uint8_t prefix,
                         const std::vector<Bytes>& keys,
                         std::size_t bytes_max,
                         std::vector<std::optional<Bytes>>* values) const {
    KVSTORE_ASSERT(values->size() == keys.size());
    KVSTORE_DEBUG_ASSERT(std::ranges::adjacent_find(keys, std::greater_equal<>()) == keys.end());
    KVSTORE_TRY_OK(check());
    std::vector<Bytes> prefixed(keys.size());
    std::vector<rocksdb::Slice> slices(keys.size());
    for (std::size_t i = 0; i < keys.size(); ++i) {
        prefixed[i].assign(1, static_cast<char>(prefix)).append(keys[i]);
        slices[i] = to_slice(prefixed[i]);
    }
    std::vector<rocksdb::PinnableSlice> found(keys.size());
    std::vector<rocksdb::Status> statuses(keys.size());
    rocksdb::ReadOptions options = read_options();
    options.value_size_soft_limit = bytes_max;
    // The engine keeps the rows themselves, so only parts of indexes and filters are worth caching.
    options.fill_cache = events_->cache().has_partitions;
    rocksdb::ColumnFamilyHandle* const family = db_->DefaultColumnFamily();
    // For one key, setting up a MultiGet adds a fifth to the time.
    if (keys.size() == 1) {
        statuses.front() = db_->Get(options, family, slices.front(), found.data());
    } else {
        db_->MultiGet(
            options, family, keys.size(), slices.data(), found.data(), statuses.data(), true);
    }
    if (std::ranges::any_of(statuses, &rocksdb::Status::IsAborted)) {
        return {Code::kTooLarge, "the values are too large to be read together"};
    }
    for (std::size_t i = 0; i < keys.size(); ++i) {
        if (statuses[i].ok()) {
            (*values)[i].emplace(to_view(found[i]));
        } else if (!statuses[i].IsNotFound()) {
            return report(statuses[i]);
        }
    }
    return {};
}

Status Database::ingest(const std::vector<rocksdb::ExternalSstFileInfo>& files) {
    KVSTORE_TRY_OK(check());
    rocksdb::IngestExternalFileArg run;
    run.column_family = db_->DefaultColumnFamily();
    for (const rocksdb::ExternalSstFileInfo& file : files) {
        run.external_files.push_back(file.file_path);
        run.files_checksums.push_back(file.file_checksum);
        run.files_checksum_func_names.push_back(file.file_checksum_func_name);
    }
    run.options.move_files = true;
    run.options.allow_blocking_flush = false;  // fails, should the memtable ever hold a row
    run.options.write_global_seqno = false;    // a file is never changed
    run.options.verify_file_checksum = false;  // it is that of the bytes before they were written
    Status ingested;
    {
        // With a snapshot, even the first files get a sequence number above 0. See has_sequence().
        const rocksdb::ManagedSnapshot numbering(db_.get(),
                                                 has_sequence() ? nullptr : db_->GetSnapshot());
        const RocksEnv::KeptTables kept;
        ingested = report(db_->IngestExternalFiles({run}));
    }
    if (!ingested.ok()) {
        has_strays_ = true;
        return ingested;
    }
    events_->has_logged_full_disk = false;
    events_->note_sizes(*db_);
    note_manifest();
    static_cast<void>(remove_strays());  // a failure that matters is remembered
    return {};
}

// After a failed write of its manifest RocksDB removes no file, since the manifest may name it. The
// next write makes a new manifest. Allowing removals again makes it look through the whole folder.
Status Database::remove_strays() {
    int kept_count = events_->kept_files_count.exchange(0, std::memory_order_acq_rel);
    const bool has_strays = has_strays_.exchange(false) || kept_count > 0;
    if (has_strays && (kept_count == 0 || !kManifestErrorDisablesDeletions)) {
        KVSTORE_TRY_OK(report(db_->DisableFileDeletions()));
        kept_count = 1;
    }
    for (; kept_count > 0; --kept_count) {
        KVSTORE_TRY_OK(report(enable_file_deletions(*db_)));
    }
    return {};
}

Status Database::drop_files(std::uint8_t prefix, const RowBounds::Interval& keys) {
    KVSTORE_ASSERT(prefix != kStatePrefix);
    KVSTORE_TRY_OK(check());
    const PrefixBounds bounds(prefix, keys);
    KVSTORE_TRY_OK(report(rocksdb::DeleteFilesInRange(db_.get(),
                                                      db_->DefaultColumnFamily(),
                                                      bounds.lower(),
                                                      bounds.upper(),
                                                      /*include_end=*/bounds.upper() == nullptr)));
    events_->note_sizes(*db_);
    return {};
}

Status Database::merge_soon(std::uint8_t prefix) {
    env_->brake().release();
    const PrefixBounds bounds(prefix);
    return report(
        rocksdb::experimental::SuggestCompactRange(db_.get(), bounds.lower(), bounds.upper()));
}

Status Database::merge_soon() {
    env_->brake().release();
    return report(rocksdb::experimental::SuggestCompactRange(db_.get(), nullptr, nullptr));
}

// RocksDB does this only when a snapshot is released after a further write. An idle shard has neither.
bool Database::drop_kept_deletes() {
    constexpr std::uint64_t kRowsPerDeleteMax = 10;
    std::vector<rocksdb::LiveFileMetaData> files;
    db_->GetLiveFilesMetaData(&files);
    const auto file = std::ranges::find_if(files, [this](const rocksdb::LiveFileMetaData& each) {
        return each.level == options_.num_levels - 1 &&
               each.num_deletions * kRowsPerDeleteMax > each.num_entries;
    });
    if (file == files.end()) {
        return false;
    }
    if (is_merging() || has_snapshot_before(file->largest_seqno)) {
        return true;
    }
    rocksdb::CompactionOptions compaction;
    compaction.compression = rocksdb::kDisableCompressionOption;  // as for any other merge
    const bool is_done = db_->CompactFiles(compaction, {file->name}, file->level).ok();
    events_->note_sizes(*db_);  // it tells no listener
    return is_done;
}

bool Database::is_merging() const {
    std::uint64_t pending = 0;
    std::uint64_t running = 0;
    return db_->GetIntProperty(rocksdb::DB::Properties::kCompactionPending, &pending) &&
           db_->GetIntProperty(rocksdb::DB::Properties::kNumRunningCompactions, &running) &&
           pending + running > 0;
}

// Level 0 is merged into the base level. The levels between them are not used.
std::uint64_t Database::depth() const {
    const auto level_count = static_cast<std::uint64_t>(options_.num_levels);
    std::uint64_t base = 0;
    const bool is_known = db_->GetIntProperty(rocksdb::DB::Properties::kBaseLevel, &base);
    return is_known && base < level_count ? level_count - base : 1;
}

// RocksDB counts a record of its manifest once that is synced.
void Database::note_manifest() {
    std::vector<std::string> files;
    std::uint64_t size = 0;
    if (!db_->GetLiveFiles(files, &size, /*flush_memtable=*/false).ok()) {
        return;
    }
    for (const std::string& file : files) {
        if (file.starts_with("/MANIFEST-")) {
            note_manifest_end(path_, std::string_view(file).substr(1), size);
        }
    }
}

Status Database::set_compression(Compression compression) {
    KVSTORE_TRY_OK(check());
    KVSTORE_TRY_OK(report(db_->SetOptions(compression_settings(compression))));
    compression_ = compression;
    return {};
}

Status Database::verify() {
    KVSTORE_TRY_OK(check());
    rocksdb::ReadOptions options = read_options();
    options.fill_cache = false;
    // Block checksums name file and offset; the whole file's checksum covers what is in no block.
    KVSTORE_TRY_OK(report(db_->VerifyChecksum(options)));
    return report(db_->VerifyFileChecksums(options));
}

Status Database::compact(Rewrite rewrite, std::atomic<bool>* is_cancelled) {
    KVSTORE_TRY_OK(check());
    env_->brake().release();
    partitioner_->set_end({});  // for as few files as possible
    rocksdb::CompactRangeOptions options;
    options.exclusive_manual_compaction = false;
    options.bottommost_level_compaction = rewrite == Rewrite::kEverything
                                              ? rocksdb::BottommostLevelCompaction::kForce
                                              : rocksdb::BottommostLevelCompaction::kForceOptimized;
    options.canceled = is_cancelled;
    const rocksdb::Status compacted = db_->CompactRange(options, nullptr, nullptr);
    if (compacted.IsShutdownInProgress() || compacted.IsManualCompactionPaused()) {
        return {Code::kUnavailable, "the compaction was cancelled"};
    }
    return report(compacted);
}

bool Database::has_snapshot_before(rocksdb::SequenceNumber sequence) const {
    std::uint64_t count = 0;
    std::uint64_t oldest = 0;
    return !db_->GetIntProperty(rocksdb::DB::Properties::kNumSnapshots, &count) ||
           !db_->GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest) ||
           (count > 0 && oldest < sequence);
}

bool Database::has_dead_tables(std::uint64_t* below) const {
    std::vector<rocksdb::LiveFileMetaData> live;
    db_->GetLiveFilesMetaData(&live);
    std::set<std::uint64_t> numbers;
    for (const rocksdb::LiveFileMetaData& file : live) {
        numbers.insert(file.file_number);
    }
    if (*below == 0 && !numbers.empty()) {
        *below = *numbers.rbegin();
    }
    std::vector<std::string> names;
    if (!options_.env->GetChildren(path_, &names).ok()) {
        return true;
    }
    return std::ranges::any_of(names, [&](const std::string& name) {
        std::uint64_t number = 0;
        const char* const end = name.data() + name.size();
        const char* const rest = std::from_chars(name.data(), end, number).ptr;
        return std::string_view(rest, end) == ".sst" && number < *below &&
               !numbers.contains(number);
    });
}

void Database::begin_shutdown() {
    rocksdb::CancelAllBackgroundWork(db_.get(), /*wait=*/false);
    env_->end_pauses();
}

Status Database::close() {
    // Close() takes its jobs out of the queues; a wait here would be one for other engines' jobs.
    begin_shutdown();
    Status status = to_status(db_->Close(), path_);
    db_.reset();
    return status;
}

rocksdb::ReadOptions Database::read_options() {
    rocksdb::ReadOptions options;
    options.verify_checksums = true;
    options.ignore_range_deletions = true;
    return options;
}

}  // namespace kvstore::storage::sorted
