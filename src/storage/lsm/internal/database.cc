#include "storage/lsm/internal/database.h"

#include <algorithm>
#include <functional>
#include <utility>

#include <rocksdb/convenience.h>
#include <rocksdb/write_batch.h>

#include "base/assert.h"
#include "base/log.h"
#include "storage/lsm/internal/database_options.h"
#include "storage/lsm/internal/manifest.h"
#include "storage/lsm/internal/rocks_status.h"

namespace kvstore::storage::lsm {
namespace {

// How often flush() asks again where RocksDB says it is done and its listener was not told.
constexpr int kFlushAttemptsMax = 16;

// Full memtables with which writes wait for a flush.
constexpr std::uint64_t kSealedMax = 4;

// What purge() deletes in one call, so that close() never waits long.
constexpr std::size_t kPurgeKeysMax = 4096;

const char kStateKeyByte = static_cast<char>(kStatePrefix);

rocksdb::Slice state_key() {
    return {&kStateKeyByte, 1};
}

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

void DatabaseEvents::OnMemTableSealed(const rocksdb::MemTableInfo& /*table*/) {
    sealed_count_max.fetch_add(1, std::memory_order_acq_rel);
}

void DatabaseEvents::OnFlushBegin(rocksdb::DB* /*db*/, const rocksdb::FlushJobInfo& /*job*/) {
    RocksEnv::note_flush_thread();
    has_files.store(true, std::memory_order_release);
}

void DatabaseEvents::OnFlushCompleted(rocksdb::DB* /*db*/, const rocksdb::FlushJobInfo& job) {
    has_logged_full_disk_.store(false);
    raise_flushed_sequence(job.largest_seqno);
    count_event();
}

void DatabaseEvents::OnCompactionCompleted(rocksdb::DB* /*db*/,
                                           const rocksdb::CompactionJobInfo& job) {
    compaction_count.fetch_add(1, std::memory_order_relaxed);
    compaction_nanoseconds.fetch_add(job.stats.elapsed_micros * 1000, std::memory_order_relaxed);
}

// A lack of space is told to RocksDB as a soft error: it goes on, and flush() asks again. After a
// hard one 7.8.3 may forget a flush that it had scheduled, and Resume() then waits for it for ever.
void DatabaseEvents::OnBackgroundError(rocksdb::BackgroundErrorReason reason,
                                       rocksdb::Status* error) {
    if (is_shortage(*error)) {
        *error = rocksdb::Status(rocksdb::Status::NoSpace(error->ToString()),
                                 rocksdb::Status::kSoftError);
        if (reason == rocksdb::BackgroundErrorReason::kManifestWrite ||
            reason == rocksdb::BackgroundErrorReason::kManifestWriteNoWAL) {
            kept_files_count.fetch_add(1, std::memory_order_acq_rel);
        }
        is_disk_full.store(true, std::memory_order_release);
        if (!has_logged_full_disk_.exchange(true)) {
            log_error("no disk space for the engine",
                      {{"directory", directory_}, {"reason", error->ToString()}});
        }
    } else {
        report(to_status(*error, directory_));
    }
    count_event();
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

void DatabaseEvents::count_event() {
    count_.fetch_add(1, std::memory_order_acq_rel);
    count_.notify_all();
}

void DatabaseEvents::raise_flushed_sequence(std::uint64_t sequence) {
    std::uint64_t known = flushed_sequence.load(std::memory_order_relaxed);
    while (known < sequence &&
           !flushed_sequence.compare_exchange_weak(known, sequence, std::memory_order_acq_rel)) {
    }
}

// ---- Database ----

Result<std::unique_ptr<Database>> Database::open(std::string path,
                                                 const LsmEngineOptions& options) {
    KVSTORE_TRY_OK(check_manifest(path));
    auto events = std::make_shared<DatabaseEvents>(path);
    auto database = std::make_unique<Database>(path, events);
    rocksdb::DB* opened = nullptr;
    rocksdb::Options settings = make_database_options(path, options, events);
    settings.env = &database->env_;
    const rocksdb::Status status = rocksdb::DB::Open(settings, path, &opened);
    database->db_.reset(opened);
    if (!status.ok()) {
        const Status why = to_status(status, path);
        // A file that is named and gone is damage; the next start would not find it either.
        return status.IsPathNotFound() ? Status(Code::kCorruption, std::string(why.message()))
                                       : why;
    }
    database->family_ = opened->DefaultColumnFamily();
    events->has_files.store(database->property("rocksdb.live-sst-files-size") > 0);
    events->raise_flushed_sequence(database->sequence());
    KVSTORE_TRY_OK(database->read_state());
    database->note_manifest();
    return database;
}

Database::Database(std::string path, std::shared_ptr<DatabaseEvents> events)
    : path_(std::move(path)),
      events_(std::move(events)),
      cache_options_(read_options()),
      disk_options_(read_options()) {
    cache_options_.read_tier = rocksdb::kBlockCacheTier;
}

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

Status Database::check() const {
    const Status* failure = events_->failure.find();
    return failure == nullptr ? Status() : *failure;
}

Status Database::report(const rocksdb::Status& status) const {
    Status ours = to_status(status, path_);
    events_->report(ours);
    return ours;
}

Result<Database::Found> Database::get(Tier tier,
                                      const rocksdb::Snapshot* snapshot,
                                      ByteView key,
                                      rocksdb::PinnableSlice* value) const {
    KVSTORE_TRY_OK(check());
    value->Reset();
    const rocksdb::ReadOptions& usual = tier == Tier::kCache ? cache_options_ : disk_options_;
    rocksdb::Status status;
    if (snapshot == nullptr) {
        status = db_->Get(usual, family_, to_slice(key), value);
    } else {
        rocksdb::ReadOptions options = usual;
        options.snapshot = snapshot;
        status = db_->Get(options, family_, to_slice(key), value);
    }
    if (status.ok()) {
        // In the cache tier a file that is not open reads as found and empty ("may exist"). Files
        // are kept open, but nothing may rest on that.
        const bool is_doubtful = tier == Tier::kCache && value->empty() &&
                                 events_->has_files.load(std::memory_order_acquire);
        return is_doubtful ? Found::kMustWait : Found::kYes;
    }
    if (status.IsNotFound()) {
        return Found::kNo;
    }
    if (tier == Tier::kCache && status.IsIncomplete()) {
        return Found::kMustWait;
    }
    return report(status);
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
    db_->MultiGet(options,
                  db_->DefaultColumnFamily(),
                  keys.size(),
                  slices.data(),
                  found.data(),
                  statuses.data(),
                  true);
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

Status Database::write(rocksdb::WriteBatch* batch, Stall stall) {
    KVSTORE_TRY_OK(check());
    if (events_->is_disk_full.load(std::memory_order_acquire)) {
        if (stall == Stall::kRefuse) {
            return disk_full();
        }
        KVSTORE_TRY_OK(flush());
    }
    if (is_behind()) {
        if (stall == Stall::kRefuse) {
            return {Code::kUnavailable, path_ + ": flushes are behind"};
        }
        KVSTORE_TRY_OK(wait_for_flushes());
    }
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    options.no_slowdown = stall == Stall::kRefuse;
    Status status = report(db_->Write(options, batch));
    const bool did_nothing =
        status.ok() || status.code() == Code::kUnavailable || status.code() == Code::kDiskFull;
    return did_nothing ? std::move(status) : status.with_unknown_effect();
}

Status Database::disk_full() const {
    return {Code::kDiskFull, path_ + ": the disk has no space for what is in memory"};
}

// Writes stop here, and never in RocksDB (database_options.cc says why).
bool Database::is_behind() const {
    if (events_->sealed_count_max.load(std::memory_order_acquire) < kSealedMax) {
        return false;
    }
    const std::uint64_t sealed = property("rocksdb.num-immutable-mem-table");
    events_->sealed_count_max.store(sealed, std::memory_order_release);
    return sealed >= kSealedMax;
}

// Each full memtable has a flush that is on its way, but for those that found no room.
Status Database::wait_for_flushes() const {
    for (std::uint64_t events = events_->count(); is_behind(); events = events_->count()) {
        KVSTORE_TRY_OK(check());
        if (events_->is_disk_full.load(std::memory_order_acquire)) {
            return disk_full();
        }
        events_->wait_beyond(events);
    }
    return {};
}

Status Database::flush() {
    KVSTORE_TRY_OK(check());
    // After a failed write of its manifest RocksDB removes no file, since the manifest may name it.
    // The next flush writes a new one.
    const int kept_files = events_->kept_files_count.exchange(0, std::memory_order_acq_rel);
    const bool has_news = flushed_sequence() < sequence();
    const Status flushed = try_flush();
    for (int i = 0; i < kept_files; ++i) {
        if (flushed.ok() && has_news) {
            KVSTORE_TRY_OK(report(db_->EnableFileDeletions(false)));
        } else {
            events_->kept_files_count.fetch_add(1, std::memory_order_acq_rel);
        }
    }
    if (flushed.ok()) {
        note_manifest();
    }
    return flushed;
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

// RocksDB's own wait for a flush ends only with a success, or a hard error.
Status Database::try_flush() {
    const std::uint64_t sequence = this->sequence();
    events_->is_disk_full.store(false, std::memory_order_release);
    for (int attempt = 0; attempt < kFlushAttemptsMax; ++attempt) {
        rocksdb::FlushOptions options;
        options.wait = false;
        options.allow_write_stall = true;
        std::uint64_t events = events_->count();
        KVSTORE_TRY_OK(report(db_->Flush(options)));
        while (flushed_sequence() < sequence && is_flushing()) {
            KVSTORE_TRY_OK(check());
            if (events_->is_disk_full.load(std::memory_order_acquire)) {
                return disk_full();
            }
            events_->wait_beyond(events);
            events = events_->count();
        }
        if (flushed_sequence() >= sequence) {
            return {};
        }
    }
    return Status(Code::kUnavailable, path_ + ": the flush has not been done yet");
}

bool Database::is_flushing() const {
    return property("rocksdb.num-immutable-mem-table") > 0 ||
           property("rocksdb.mem-table-flush-pending") > 0 ||
           property("rocksdb.num-running-flushes") > 0;
}

Status Database::verify() {
    KVSTORE_TRY_OK(check());
    rocksdb::ReadOptions options = read_options();
    options.fill_cache = false;
    // Block checksums name file and offset; the whole file's checksum covers what is in no block.
    KVSTORE_TRY_OK(report(db_->VerifyChecksum(options)));
    return report(db_->VerifyFileChecksums(options));
}

Status Database::compact(std::atomic<bool>* is_cancelled) {
    KVSTORE_TRY_OK(check());
    rocksdb::CompactRangeOptions options;
    options.exclusive_manual_compaction = false;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
    options.canceled = is_cancelled;
    const rocksdb::Status compacted = db_->CompactRange(options, nullptr, nullptr);
    if (compacted.IsShutdownInProgress() || compacted.IsManualCompactionPaused()) {
        return {Code::kUnavailable, "the compaction was cancelled"};
    }
    return report(compacted);
}

Result<bool> Database::purge(std::uint8_t prefix, std::string* next) {
    KVSTORE_ASSERT(prefix != kStatePrefix);
    KVSTORE_TRY_OK(check());
    const std::string from(1, static_cast<char>(prefix));
    const std::string to = prefix_end(from);
    const rocksdb::Slice upper = to_slice(to);
    rocksdb::ReadOptions options = read_options();
    options.fill_cache = false;
    options.iterate_upper_bound = to.empty() ? nullptr : &upper;
    std::unique_ptr<rocksdb::Iterator> rows(db_->NewIterator(options));
    rocksdb::WriteBatch batch;
    std::size_t count = 0;
    for (rows->Seek(std::max(from, *next)); rows->Valid() && count < kPurgeKeysMax;
         rows->Next(), ++count) {
        const rocksdb::Status deleted = batch.Delete(rows->key());
        KVSTORE_ASSERT(deleted.ok());
    }
    KVSTORE_TRY_OK(report(rows->status()));
    const bool is_all_gone = !rows->Valid();
    *next = is_all_gone ? std::string() : rows->key().ToString();
    rows.reset();
    if (count > 0) {
        KVSTORE_TRY_OK(write(&batch, Stall::kWait));
    }
    return is_all_gone;
}

void Database::begin_shutdown() {
    rocksdb::CancelAllBackgroundWork(db_.get(), /*wait=*/false);
    env_.end_pauses();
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

std::uint64_t Database::property(const std::string& name) const {
    std::uint64_t value = 0;
    return db_->GetIntProperty(name, &value) ? value : 0;
}

}  // namespace kvstore::storage::lsm
