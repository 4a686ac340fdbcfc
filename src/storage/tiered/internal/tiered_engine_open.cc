// How an engine finds its state in a folder: in sorted files, or in snapshots that it converts.
#include <algorithm>
#include <utility>

#include "base/log.h"
#include "storage/memory/memory_view.h"
#include "storage/planted_bugs.h"
#include "storage/snapshot/snapshot_files.h"
#include "storage/sorted/plain_files.h"
#include "storage/sorted/rocks_files.h"
#include "storage/tiered/internal/snapshot_keeper.h"
#include "storage/tiered/internal/tiered_engine.h"

namespace kvstore::storage {
namespace tiered {
namespace {

// Puts the rows of a snapshot into tables that were empty.
class TableLoader final : public SnapshotVisitor {
public:
    explicit TableLoader(memory::TableSet& tables) : tables_(tables) {}

    Status on_row(Table table, ByteView key, ByteView value) override {
        tables_.append(table, key, value);
        return {};
    }

private:
    memory::TableSet& tables_;
};

// Files are worth nothing when their folder is gone after a power cut. Also where it exists: an
// earlier start may have been killed before its name was durable.
async::Task<Status> make_durable_directory(env::Disk* disk, std::string directory) {
    KVSTORE_CO_TRY_OK(co_await disk->create_directories(directory));
    while (!directory.empty()) {
        const std::size_t slash = directory.rfind('/');
        directory.resize(slash == std::string::npos ? 0 : slash);
        KVSTORE_CO_TRY_OK(co_await disk->sync_directory(directory));
    }
    co_return Status();
}

Index opened_index(Index stored) {
    return planted_bug(bugs::kMemoryForgetsAppliedIndex) ? Index(0) : stored;
}

}  // namespace

async::Task<Status> TieredEngine::open() {
    KVSTORE_CO_TRY_OK(co_await make_durable_directory(&env_.disk, directory_));
    const bool is_simulated = env_.disk.native_path(directory_).empty();
    const bool keeps_snapshots = !options_.evicts && options_.level < kSortedFilesLevel;
    if (is_simulated && keeps_snapshots) {
        co_return co_await open_snapshots();
    }
    KVSTORE_CO_TRY(files_, co_await open_files(directory_, options_.shard));
    if (!is_simulated && !options_.evicts) {
        KVSTORE_CO_TRY(const Index snapshot, co_await newest_snapshot());
        const Index filed = files_->applied_index();
        if (snapshot > filed ||
            (filed == Index() && (keeps_snapshots || options_.must_hold_data))) {
            co_return co_await open_snapshots();
        }
        if (snapshot != Index()) {
            co_await remove_snapshots();
        }
    }
    tables_.commit(opened_index(files_->applied_index()));
    begin_flushing(/*is_loaded=*/false);
    if (options_.evicts && files_->has_foreign_rows()) {
        // Requests wait for the child of a split, so it reads little until they are likely served.
        constexpr std::uint64_t kChildOpeningDivisor = 128;
        constexpr Duration kChildFillDelay = std::chrono::milliseconds(200);
        const std::uint64_t bytes = (options_.cuts.opening_bytes / kChildOpeningDivisor) + 1;
        co_return co_await residence_.open(bytes, kChildFillDelay);
    }
    const std::uint64_t bytes = options_.evicts ? options_.cuts.opening_bytes : UINT64_MAX;
    co_return co_await residence_.open(bytes, Duration());
}

async::Task<Result<std::unique_ptr<sorted::SortedFiles>>> TieredEngine::open_files(
    std::string directory, ShardId shard) {
    const bool is_of_child = directory != directory_;
    const bool must_hold_data = is_of_child || options_.must_hold_data;
    if (env_.disk.native_path(directory).empty()) {
        return sorted::open_plain_files(&env_, std::move(directory), shard, must_hold_data);
    }
    // Older programs expect a database in every folder of the kind `lsm`.
    const sorted::RocksOptions rocks{.must_exist = options_.evicts && must_hold_data,
                                     .is_made_late = !options_.evicts,
                                     .is_brief = is_of_child,
                                     .may_convert = options_.level >= kSortedFilesLevel,
                                     .compression = options_.compression,
                                     .file_bytes = options_.cuts.file_bytes,
                                     .cache = options_.memory->cache};
    return sorted::open_rocks_files(&env_, std::move(directory), rocks);
}

// Also one that is noted and missing. 0: there is none.
async::Task<Result<Index>> TieredEngine::newest_snapshot() {
    KVSTORE_CO_TRY(const std::vector<Index> found, co_await list_snapshots(&env_, directory_));
    KVSTORE_CO_TRY(const Index noted, co_await find_noted(&env_, directory_));
    co_return found.empty() ? noted : std::max(noted, found.back());
}

async::Task<Status> TieredEngine::open_snapshots() {
    TableLoader loader(tables_);
    auto loading =
        load_newest_snapshot(&env_, directory_, options_.shard, options_.must_hold_data, &loader);
    KVSTORE_CO_TRY(SnapshotInfo newest, co_await std::move(loading));
    tables_.end_append();
    tables_.commit(opened_index(newest.applied));
    if (options_.level >= kSortedFilesLevel) {
        const Status converted = co_await convert();
        if (converted.ok()) {
            co_await remove_snapshots();
            begin_flushing(/*is_loaded=*/true);
            co_return Status();
        }
        log_warning(
            "a shard's snapshots could not be converted to sorted files; the next start retries",
            {{"directory", directory_}, {"reason", converted.to_string()}});
    }
    // Should a conversion have taken effect after all, the later of the two states counts.
    if (files_ != nullptr) {
        (void)co_await files_->close();
        files_.reset();
    }
    keeper_ = std::make_unique<SnapshotKeeper>(
        env_, directory_, tables_, std::move(newest), [this] { store_history(); });
    co_return Status();
}

// Nothing else uses the tables yet, so another thread may read them.
async::Task<Status> TieredEngine::convert() {
    const memory::MemoryView rows(&tables_);
    sorted::Flush flush;
    flush.applied = tables_.applied();
    for (std::size_t table = 0; table < kTableCount; ++table) {
        flush.tables[table] = {.is_cleared = files_->applied_index() != Index(),
                               .rows = rows.cursor(static_cast<Table>(table))};
    }
    co_return co_await files_->add(std::move(flush));
}

async::Task<void> TieredEngine::remove_snapshots() {
    const Status removed = co_await remove_all_snapshots(&env_, directory_);
    if (!removed.ok()) {
        log_warning("obsolete snapshots could not be removed; the next start retries",
                    {{"directory", directory_}, {"reason", removed.to_string()}});
    }
}

void TieredEngine::begin_flushing(bool is_loaded) {
    const Flusher::Parts parts{
        .tables = tables_, .changes = changes_, .files = *files_, .share = share_};
    Flusher::Hooks hooks;
    hooks.before_state = [this] {
        store_history();
    };
    hooks.on_flush = [this] {
        residence_.begin_epoch();
        residence_.adjust();
        cut_to_leave();
    };
    auto flusher = std::make_unique<Flusher>(env_, parts, options_, std::move(hooks));
    flusher_ = flusher.get();
    keeper_ = std::move(flusher);
    residence_.attach(files_.get(), is_loaded);
}

}  // namespace tiered

async::Task<Result<std::unique_ptr<Engine>>> open_engine(env::Env* env,
                                                         std::string directory,
                                                         EngineOptions options) {
    if (options.memory == nullptr) {
        options.memory = make_shared_memory(kDefaultSharedBytes);
    }
    auto engine =
        std::make_unique<tiered::TieredEngine>(*env, std::move(directory), std::move(options));
    const Status opened = co_await engine->open();
    if (!opened.ok()) {
        (void)co_await engine->close();
        co_return opened;
    }
    co_return std::unique_ptr<Engine>(std::move(engine));
}

}  // namespace kvstore::storage
