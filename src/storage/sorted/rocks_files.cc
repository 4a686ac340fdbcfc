#include "storage/sorted/rocks_files.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <utility>

#include "async/sync.h"
#include "base/assert.h"
#include "env/cores.h"
#include "storage/off_core.h"
#include "storage/sealed/sealed_env.h"
#include "storage/sorted/empty_view.h"
#include "storage/sorted/internal/database.h"
#include "storage/sorted/internal/database_link.h"
#include "storage/sorted/internal/manual_compaction.h"
#include "storage/sorted/internal/ordered_tail.h"
#include "storage/sorted/internal/rocks_status.h"
#include "storage/sorted/internal/rocks_versions.h"
#include "storage/sorted/internal/rocks_view.h"
#include "storage/sorted/internal/run_writer.h"

namespace kvstore::storage::sorted {
namespace {

// Written in one go, so that reads get the pool's threads in between and a close does not wait.
constexpr std::size_t kStepBytes = 4U << 20U;
constexpr std::size_t kPurgedKeysMax = 256U << 10U;
// Purged rows of fewer bytes wait for the usual merges.
constexpr std::uint64_t kMergedBytesMin = 1U << 20U;

// Each file of level 0 costs every read a look. Beyond so many, a flush waits a while for each.
constexpr std::uint64_t kUnmergedMax = 24;
constexpr int kPausesPerFile = 10;
constexpr int kPausesMax = 250;
constexpr Duration kPause = std::chrono::milliseconds(20);
constexpr Duration kReadersTimeout = std::chrono::seconds(30);

// A database is merged before RocksDB would, where that takes about a tenth of the time. One of a
// single level is merged to keep few files open, and when many rows were erased. Any is merged when
// its records have shrunk by much, since the small files that delete or replace them cause no merge.
constexpr std::uint64_t kFilesOfOneLevel = 4;
constexpr std::uint64_t kEarlyUnmergedMin = 4;
constexpr std::uint64_t kEarlyErasedMin = 256;
constexpr std::uint64_t kEarlyShrunkDivisor = 3;
constexpr std::uint64_t kEarlySpareBytes = 16U << 20U;
constexpr std::uint64_t kMergedRowsPerTend = 100'000;
constexpr std::uint64_t kMergedBytesPerTend = 32U << 20U;

// Walks through a flush in the order of the database's keys.
class FlushWalk {
public:
    FlushWalk(Database& database, const Flush& flush, StoredState& state)
        : database_(database), flush_(flush), state_(state) {
        std::iota(order_.begin(), order_.end(), 0);
        std::ranges::sort(
            order_, {}, [&state](std::size_t table) { return state.prefixes[table]; });
    }

    [[nodiscard]] bool is_done() const { return at_ == kTableCount; }
    [[nodiscard]] std::uint64_t erased_count() const { return erased_count_; }

    Status write_some(RunWriter& writer) {
        if (!std::exchange(has_begun_, true)) {
            KVSTORE_TRY_OK(begin(writer));
        }
        for (std::size_t bytes = 0; !is_done() && bytes < kStepBytes;) {
            Cursor* const rows = flush_.tables[order_[at_]].rows.get();
            if (rows != nullptr && !std::exchange(is_in_table_, true)) {
                rows->seek({});
            }
            const bool is_record = order_[at_] == static_cast<std::size_t>(Table::kCurrent);
            const bool is_at_end = rows == nullptr || !rows->valid();
            if (is_record && tail_ && (is_at_end || rows->key() == *tail_)) {
                KVSTORE_TRY_OK(writer.end_file());
            }
            if (is_at_end) {
                ++at_;
                is_in_table_ = false;
                continue;
            }
            const std::uint8_t prefix = state_.prefixes[order_[at_]];
            KVSTORE_TRY_OK(rows->is_erased() ? writer.erase(prefix, rows->key())
                                             : writer.put(prefix, rows->key(), rows->value()));
            bytes += rows->key().size() + rows->value().size() + 1;
            erased_count_ += is_record && rows->is_erased() ? 1U : 0U;
            rows->next();
        }
        return {};
    }

private:
    Status begin(RunWriter& writer) {
        if (Cursor* const rows = flush_.tables.back().rows.get()) {
            rows->seek({});
            state_.has_lookups = state_.has_lookups || rows->valid();
        }
        if (const auto& records = flush_.tables[static_cast<std::size_t>(Table::kCurrent)].rows) {
            tail_ = begin_ordered_tail(database_, state_.prefix(Table::kCurrent), *records);
        }
        return writer.put(kStatePrefix, {}, state_.encode());
    }

    Database& database_;
    const Flush& flush_;
    StoredState& state_;
    std::optional<Bytes> tail_;  // the first key of the ordered tail
    std::array<std::size_t, kTableCount> order_{};
    std::size_t at_ = 0;
    std::uint64_t erased_count_ = 0;  // of records
    bool has_begun_ = false;
    bool is_in_table_ = false;
};

// The rows that a purge erases.
struct Purged {
    std::uint8_t prefix = 0;
    RowBounds::Interval keys{};
    const RowBounds* kept = nullptr;  // null: no row is kept
    Table table = Table::kExpiry;     // for `kept`
};

// Erases some rows from `*next` on. That becomes nullopt when none is left. Adds their size to `*bytes`.
Status purge_some(Database& database,
                  RunWriter& writer,
                  const Purged& purged,
                  std::optional<Bytes>* next,
                  std::uint64_t* bytes) {
    RocksCursor rows(database, /*snapshot=*/nullptr, purged.prefix, Use::kOnce);
    const auto has_row = [&rows, &to = purged.keys.to] {
        return rows.valid() && (to.empty() || rows.key() < to);
    };
    rows.seek(next->value_or(Bytes()));
    for (std::size_t count = 0; has_row() && count < kPurgedKeysMax; rows.next(), ++count) {
        if (purged.kept == nullptr ||
            !purged.kept->has_row(purged.table, rows.key(), rows.value())) {
            KVSTORE_TRY_OK(writer.erase(purged.prefix, rows.key()));
            *bytes += rows.key().size() + rows.value().size();
        }
    }
    KVSTORE_TRY_OK(rows.status());
    *next = has_row() ? std::optional<Bytes>(rows.key()) : std::nullopt;
    return writer.ingest();
}

class RocksFiles final : public SortedFiles {
public:
    RocksFiles(env::Env& env, std::string path, RocksOptions options)
        : env_(env), path_(std::move(path)), options_(std::move(options)), gate_(env.scheduler) {}

    async::Task<Status> open_database();

    [[nodiscard]] Index applied_index() const override { return state_.applied; }
    [[nodiscard]] Status check() const override {
        return database_ != nullptr ? database_->check() : Status();
    }
    async::Task<Duration> load(std::span<Load* const> loads) override;
    async::Task<Status> link_into(std::string directory, ShardId shard) override;
    async::Task<Status> trim() override;
    async::Task<Status> add(Flush flush) override;
    async::Task<Status> verify() override;
    async::Task<Status> compact() override;
    async::Task<Status> scrub() override;
    void cancel_compaction() override {
        ++cancel_count_;
        if (compaction_) {
            compaction_->cancel();
        }
    }
    void tend() override {
        start_purging();
        merge_if_due(/*tends=*/1);
        look_for_merged_files();
        if (is_compression_due()) {
            gate_.spawn(apply_compression());
        }
    }
    void set_compression(Compression compression) override { options_.compression = compression; }
    [[nodiscard]] EngineStatistics statistics() const override;
    void begin_closing() override {
        is_closing_ = true;
        cancel_compaction();
    }
    async::Task<Status> close() override;

private:
    // Prefixes that are dead, and that a read may still be using.
    struct Retired {
        std::weak_ptr<const Prefixes> readers;
        Prefixes prefixes;
    };

    [[nodiscard]] std::unique_ptr<View> whole_view(Use use) override;
    async::Task<Status> write(const Flush* flush, StoredState* state);
    async::Task<void> wait_for_merges();
    void merge_if_due(std::uint64_t tends);
    async::Task<void> merge(std::uint64_t room_min);
    async::Task<void> merge_next_level();
    [[nodiscard]] bool is_compression_due() const {
        return database_ != nullptr && !is_closing_ && !is_applying_compression_ &&
               database_->compression() != options_.compression;
    }
    async::Task<void> apply_compression();
    void look_for_merged_files();
    async::Task<void> remove_merged_files();
    [[nodiscard]] std::optional<StoredState> state_after(const Flush& flush) const;
    [[nodiscard]] std::optional<std::uint8_t> find_purgeable();
    void start_purging();
    async::Task<void> purge_all();
    async::Task<Status> purge(Purged purged);
    async::Task<Status> merge_all_levels();
    // Suspends: until `is_over`, which runs on the pool.
    async::Task<Status> wait_for_readers(Callback<bool()> is_over);
    [[nodiscard]] std::string next_name() { return std::to_string(++run_count_); }

    env::Env& env_;
    std::string path_;
    RocksOptions options_;
    std::unique_ptr<Database> database_;  // null: there is none yet
    std::optional<ManualCompaction> compaction_;
    StoredState state_;  // without the dead prefixes that were purged since the last flush
    std::shared_ptr<const Prefixes> prefixes_;  // those of state_
    std::vector<Retired> retired_;
    std::uint64_t run_count_ = 0;
    std::uint64_t erased_count_ = 0;  // by flushes, since the last early merge
    std::uint64_t shrunk_bytes_ = 0;  // the same
    std::uint64_t merge_wait_ = 0;    // in calls of tend()
    std::uint64_t levels_left_ = 0;   // through which the early merge has yet to go
    bool is_starting_merge_ = false;
    std::uint64_t cancel_count_ = 0;
    std::uint64_t merge_count_ = 0;  // as of the last tend()
    int looks_left_ = 0;
    bool is_looking_ = false;
    bool is_applying_compression_ = false;
    bool is_purging_ = false;
    bool is_closing_ = false;
    async::Gate gate_;
};

async::Task<Status> RocksFiles::open_database() {
    Callback<Result<std::unique_ptr<Database>>()> work = [this, options = options_] {
        return Database::open(path_, options);
    };
    KVSTORE_CO_TRY(database_, co_await run_off_core(&env_.disk, std::move(work)));
    compaction_.emplace(env_, *database_);
    state_ = database_->opened_state();
    prefixes_ = std::make_shared<const Prefixes>(state_.prefixes);
    set_bounds(database_->opened_bounds());
    looks_left_ = database_->events().file_bytes > kMergedBytesMin ? 1 : 0;
    // Older versions left it so after one flush. A full disk must not keep the shard from opening.
    if (options_.may_convert && !database_->has_sequence() && database_->events().file_bytes > 0) {
        const Flush no_rows;
        static_cast<void>(co_await write(&no_rows, &state_));
    }
    co_return Status();
}

// ---- reads ----

async::Task<Duration> RocksFiles::load(std::span<Load* const> loads) {
    const async::GateGuard inside(gate_);
    if (!inside.is_inside() || database_ == nullptr) {
        for (Load* const load : loads) {
            load->status = inside.is_inside() ? Status() : engine_closing_status();
            load->values.resize(load->keys->size());
        }
        co_return Duration();
    }
    Callback<Duration()> work = [this, prefixes = prefixes_, loads] {
        rocksdb::Env& clock = *database_->options().env;
        const std::uint64_t began = clock.NowNanos();
        const std::uint8_t prefix = (*prefixes)[static_cast<std::size_t>(Table::kCurrent)];
        for (Load* const load : loads) {
            load->values.resize(load->keys->size());
            load->status = database_->get_all(prefix, *load->keys, load->bytes_max, &load->values);
        }
        return Duration(clock.NowNanos() - began);
    };
    co_return co_await run_off_core(&env_.disk, std::move(work));
}

std::unique_ptr<View> RocksFiles::whole_view(Use use) {
    if (database_ == nullptr) {
        KVSTORE_ASSERT(!gate_.is_closing());
        return std::make_unique<EmptyView>();
    }
    return std::make_unique<RocksView>(
        std::make_unique<GatePass>(&gate_, &env_.scheduler), *database_, prefixes_, use);
}

// ---- flushes ----

// Nullopt: no prefix is free.
std::optional<StoredState> RocksFiles::state_after(const Flush& flush) const {
    StoredState state = state_;
    state.applied = flush.applied;
    for (std::size_t table = 0; table < kTableCount; ++table) {
        if (flush.tables[table].is_cleared) {
            const std::optional<std::uint8_t> fresh = state.find_free_prefix();
            if (!fresh) {
                return std::nullopt;
            }
            state.dead.push_back(std::exchange(state.prefixes[table], *fresh));
        }
    }
    return state;
}

async::Task<Status> RocksFiles::add(Flush flush) {
    const async::GateGuard inside(gate_);
    if (!inside.is_inside()) {
        co_return engine_closing_status();
    }
    if (database_ == nullptr) {
        KVSTORE_CO_TRY_OK(co_await open_database());
    }
    co_await wait_for_merges();
    std::optional<StoredState> state = state_after(flush);
    if (!state) {
        start_purging();
        co_return Status(Code::kUnavailable, path_ + ": too many cleared tables await removal");
    }
    KVSTORE_CO_TRY_OK(co_await write(&flush, &*state));
    state_.applied = state->applied;
    state_.has_lookups = state->has_lookups;
    if (state->prefixes != state_.prefixes) {
        retired_.push_back({.readers = prefixes_, .prefixes = state_.prefixes});
        for (std::size_t table = 0; table < kTableCount; ++table) {
            if (flush.tables[table].is_cleared) {
                state_.dead.push_back(state_.prefixes[table]);
            }
        }
        state_.prefixes = state->prefixes;
        prefixes_ = std::make_shared<const Prefixes>(state_.prefixes);
    }
    start_purging();
    merge_if_due(/*tends=*/0);
    co_return Status();
}

async::Task<Status> RocksFiles::write(const Flush* flush, StoredState* state) {
    FlushWalk walk(*database_, *flush, *state);
    RunWriter writer(*database_, next_name(), options_.file_bytes);
    Status written = check();
    while (written.ok() && !walk.is_done()) {
        Callback<Status()> step = [&walk, &writer]() -> Status {
            KVSTORE_TRY_OK(walk.write_some(writer));
            return walk.is_done() ? writer.ingest() : Status();
        };
        written = engine_closing_status();
        if (!is_closing_) {
            written = co_await run_off_core(&env_.disk, std::move(step));
        }
    }
    if (written.ok()) {
        erased_count_ += walk.erased_count();
        shrunk_bytes_ += flush->shrunk_bytes;
    } else {
        Callback<void()> discard = [&writer] {
            writer.discard();
        };
        co_await env_.disk.run_blocking(std::move(discard));
    }
    co_return written;
}

// Not for ever: merges may lack room on the disk that a flush still has.
async::Task<void> RocksFiles::wait_for_merges() {
    const DatabaseEvents& events = database_->events();
    for (int pauses = 0; pauses < kPausesMax && !is_closing_; ++pauses) {
        const auto allowed = kUnmergedMax + static_cast<std::uint64_t>(pauses / kPausesPerFile);
        if (events.unmerged_count <= allowed || events.has_logged_full_disk) {
            break;
        }
        co_await env_.clock.sleep(kPause);
    }
}

void RocksFiles::merge_if_due(std::uint64_t tends) {
    if (database_ == nullptr || is_closing_ || is_starting_merge_ || !check().ok()) {
        return;
    }
    const DatabaseEvents& events = database_->events();
    const std::uint64_t rows = events.key_count;
    const std::uint64_t bytes = events.file_bytes;
    const bool is_small = bytes <= kFilesOfOneLevel * options_.file_bytes;
    const bool frees_much = (is_small && erased_count_ >= std::max(kEarlyErasedMin, rows / 2)) ||
                            shrunk_bytes_ >= std::max(kMergedBytesMin, bytes / kEarlyShrunkDivisor);
    const bool is_wanted = frees_much || (is_small && events.unmerged_count >= kEarlyUnmergedMin);
    merge_wait_ = is_wanted ? merge_wait_ + tends : 0;
    if (!is_wanted || merge_wait_ < (rows / kMergedRowsPerTend) + (bytes / kMergedBytesPerTend)) {
        if (levels_left_ > 0) {
            gate_.spawn(merge_next_level());
        }
        return;
    }
    merge_wait_ = 0;
    // A small merge that frees space is tried on any disk. A large one needs space for its output.
    const std::uint64_t output_bytes = is_small ? 0 : bytes - std::min(bytes, shrunk_bytes_);
    gate_.spawn(merge(frees_much ? output_bytes : (2 * bytes) + kEarlySpareBytes));
}

// A failure that matters is remembered by the database.
async::Task<void> RocksFiles::merge(std::uint64_t room_min) {
    is_starting_merge_ = true;
    const auto space = co_await env_.disk.space();
    if (!space.ok() || space->available >= room_min) {
        erased_count_ = shrunk_bytes_ = 0;
        std::uint64_t depth = 1;
        Callback<Status()> work = [this, &depth] {
            depth = database_->depth();
            return database_->merge_soon();
        };
        static_cast<void>(co_await run_off_core(&env_.disk, std::move(work)));
        levels_left_ = depth - 1;
    }
    is_starting_merge_ = false;
}

// A merge takes rows down by one level, and what they replace may be in the last one.
async::Task<void> RocksFiles::merge_next_level() {
    is_starting_merge_ = true;
    bool has_started = false;
    Callback<Status()> work = [this, &has_started] {
        has_started = !database_->is_merging();
        return has_started ? database_->merge_soon() : Status();
    };
    static_cast<void>(co_await run_off_core(&env_.disk, std::move(work)));
    levels_left_ -= has_started ? 1U : 0U;
    is_starting_merge_ = false;
}

// After a failure, the next tend() tries again.
async::Task<void> RocksFiles::apply_compression() {
    is_applying_compression_ = true;
    Callback<Status()> work = [this, compression = options_.compression] {
        return database_->set_compression(compression);
    };
    static_cast<void>(co_await run_off_core(&env_.disk, std::move(work)));
    is_applying_compression_ = false;
}

// Where a read or an ingestion had the inputs of a merge at its end, RocksDB leaves them until its
// next merge. An idle shard has none.
void RocksFiles::look_for_merged_files() {
    if (database_ == nullptr || is_closing_ || !check().ok()) {
        return;
    }
    const std::uint64_t count = database_->events().compaction_count;
    looks_left_ = std::exchange(merge_count_, count) != count ? 2 : looks_left_;
    if (looks_left_ > 0 && !std::exchange(is_looking_, true)) {
        --looks_left_;
        gate_.spawn(remove_merged_files());
    }
}

// RocksDB counts these calls, so files that it keeps after a failure stay.
async::Task<void> RocksFiles::remove_merged_files() {
    bool has_more = false;
    Callback<void()> work = [this, &has_more] {
        has_more = database_->drop_kept_deletes();
        if (database_->raw().DisableFileDeletions().ok()) {
            enable_file_deletions(database_->raw()).PermitUncheckedError();
        }
    };
    co_await env_.disk.run_blocking(std::move(work));
    looks_left_ = std::max(looks_left_, has_more ? 1 : 0);
    is_looking_ = false;
}

// ---- dead prefixes ----

// Dropping files ignores snapshots, so a prefix waits for its last reader.
std::optional<std::uint8_t> RocksFiles::find_purgeable() {
    std::erase_if(retired_, [](const Retired& retired) { return retired.readers.expired(); });
    for (const std::uint8_t prefix : state_.dead) {
        const auto is_read = [prefix](const Retired& retired) {
            return std::ranges::find(retired.prefixes, prefix) != retired.prefixes.end();
        };
        if (std::ranges::none_of(retired_, is_read)) {
            return prefix;
        }
    }
    return std::nullopt;
}

void RocksFiles::start_purging() {
    if (!is_purging_ && !is_closing_ && check().ok() && find_purgeable()) {
        is_purging_ = true;
        gate_.spawn(purge_all());
    }
}

// A purge that fails or is cut short begins again later, also after a start.
async::Task<void> RocksFiles::purge_all() {
    for (auto prefix = find_purgeable(); prefix; prefix = find_purgeable()) {
        const Purged dead{.prefix = *prefix};
        const Status purged = co_await purge(dead);
        if (!purged.ok()) {
            break;
        }
        std::erase(state_.dead, *prefix);
    }
    is_purging_ = false;
}

async::Task<Status> RocksFiles::purge(Purged purged) {
    if (purged.kept == nullptr) {
        Callback<Status()> drop = [this, &purged] {
            return database_->drop_files(purged.prefix, purged.keys);
        };
        KVSTORE_CO_TRY_OK(co_await run_off_core(&env_.disk, std::move(drop)));
    }
    std::uint64_t bytes = 0;
    for (std::optional<Bytes> next = purged.keys.from; next.has_value();) {
        co_await wait_for_merges();
        if (is_closing_) {
            co_return engine_closing_status();
        }
        Callback<Status()> step = [this, &purged, &next, &bytes, name = next_name()] {
            RunWriter writer(*database_, name, options_.file_bytes);
            Status done = purge_some(*database_, writer, purged, &next, &bytes);
            if (!done.ok()) {
                writer.discard();
            } else if (!next && bytes > kMergedBytesMin) {
                done = database_->merge_soon(purged.prefix);
            }
            return done;
        };
        KVSTORE_CO_TRY_OK(co_await run_off_core(&env_.disk, std::move(step)));
    }
    co_return Status();
}

// ---- files that two shards share ----

async::Task<Status> RocksFiles::link_into(std::string directory, ShardId /*shard*/) {
    const async::GateGuard inside(gate_);
    if (!inside.is_inside() || database_ == nullptr) {
        co_return engine_closing_status();
    }
    RocksOptions options = options_;
    options.directory = directory;
    Callback<Status()> work = [this, &options, path = env_.disk.native_path(directory)] {
        return link_database(*database_, path, options);
    };
    co_return co_await run_off_core(&env_.disk, std::move(work));
}

// No flush writes a key outside the bounds, so flushes go on meanwhile.
async::Task<Status> RocksFiles::trim() {
    const async::GateGuard inside(gate_);
    if (!inside.is_inside()) {
        co_return engine_closing_status();
    }
    // Keeps the prefix of a table that is cleared meanwhile from being used again.
    const std::shared_ptr<const Prefixes> in_use = prefixes_;
    std::vector<Purged> foreign;
    for (RowBounds::Interval& gap : bounds()->gaps()) {
        foreign.push_back({.prefix = state_.prefix(Table::kCurrent), .keys = std::move(gap)});
    }
    for (const Table table : {Table::kExpiry, Table::kLookup}) {
        foreign.push_back({.prefix = state_.prefix(table), .kept = bounds().get(), .table = table});
    }
    for (Purged& rows : foreign) {
        KVSTORE_CO_TRY_OK(co_await purge(std::move(rows)));
    }
    KVSTORE_CO_TRY_OK(co_await merge_all_levels());
    set_bounds(/*bounds=*/nullptr);
    co_return Status();
}

// Takes the deletes down to the rows that they erase, so that the files have their real size.
async::Task<Status> RocksFiles::merge_all_levels() {
    std::uint64_t rounds = 0;
    for (bool has_ended = false; !has_ended;) {
        Callback<Status()> step = [this, &rounds, &has_ended] {
            if (database_->is_merging()) {
                return database_->check();
            }
            has_ended = rounds++ >= database_->depth();
            return has_ended ? Status() : database_->merge_soon();
        };
        KVSTORE_CO_TRY_OK(co_await run_off_core(&env_.disk, std::move(step)));
        co_await env_.clock.sleep(kPause);
        if (is_closing_) {
            co_return engine_closing_status();
        }
    }
    co_return Status();
}

// ---- care ----

async::Task<Status> RocksFiles::verify() {
    const async::GateGuard inside(gate_);
    if (!inside.is_inside() || database_ == nullptr) {
        co_return is_closing_ ? engine_closing_status() : Status();
    }
    Callback<Status()> work = [this] {
        return database_->verify();
    };
    co_return co_await run_off_core(&env_.disk, std::move(work));
}

async::Task<Status> RocksFiles::compact() {
    const async::GateGuard inside(gate_);
    start_purging();
    while ((is_purging_ || is_applying_compression_) && !is_closing_) {
        co_await env_.clock.sleep(kPause);
    }
    if (is_compression_due()) {
        co_await apply_compression();
    }
    if (is_closing_ || !compaction_) {
        co_return is_closing_ ? engine_closing_status() : Status();
    }
    co_return co_await compaction_->run(Rewrite::kWhatIsMerged);
}

async::Task<Status> RocksFiles::wait_for_readers(Callback<bool()> is_over) {
    const std::uint64_t cancel_count = cancel_count_;
    const MonotonicTime end = env_.clock.now() + kReadersTimeout;
    while (!is_closing_ && cancel_count == cancel_count_) {
        start_purging();
        Callback<bool()> look = [&] {
            return is_over();
        };
        const bool has_ended = co_await run_off_core(&env_.disk, std::move(look));
        if (has_ended && state_.dead.empty() && !is_closing_ && cancel_count == cancel_count_) {
            co_return Status();
        }
        if (!is_purging_ && env_.clock.now() >= end) {
            co_return Status(Code::kUnavailable, "a long read or a transfer still uses old rows");
        }
        co_await env_.clock.sleep(kPause);
    }
    co_return engine_closing_status();
}

// A merge keeps what a snapshot shows, and a file stays while an iterator has it.
async::Task<Status> RocksFiles::scrub() {
    const async::GateGuard inside(gate_);
    if (!inside.is_inside() || !compaction_) {
        co_return is_closing_ ? engine_closing_status() : Status();
    }
    // First for dead prefixes, whose purge writes deletes.
    Callback<bool()> at_once = [] {
        return true;
    };
    KVSTORE_CO_TRY_OK(co_await wait_for_readers(std::move(at_once)));
    Callback<bool()> sees_newest = [this, sequence = database_->raw().GetLatestSequenceNumber()] {
        return !database_->has_snapshot_before(sequence);
    };
    KVSTORE_CO_TRY_OK(co_await wait_for_readers(std::move(sees_newest)));
    KVSTORE_CO_TRY_OK(co_await compaction_->run(Rewrite::kEverything));
    std::uint64_t below = 0;
    Callback<bool()> has_no_old_tables = [this, &below] {
        return !database_->has_dead_tables(&below);
    };
    co_return co_await wait_for_readers(std::move(has_no_old_tables));
}

EngineStatistics RocksFiles::statistics() const {
    if (database_ == nullptr) {
        return {};
    }
    const DatabaseEvents& events = database_->events();
    return {.key_count = events.key_count,
            .memory_bytes = events.reader_bytes,
            .disk_bytes = events.file_bytes,
            .compaction_count = events.compaction_count,
            .compaction_nanoseconds = events.compaction_nanoseconds};
}

async::Task<Status> RocksFiles::close() {
    begin_closing();
    co_await gate_.close();
    if (!compaction_) {
        co_return Status();
    }
    co_await compaction_->stop();
    compaction_.reset();
    Callback<Status()> work = [database = std::move(database_)] {
        return database->close();
    };
    co_return co_await run_off_core(&env_.disk, std::move(work));
}

// Whether there is a database to open; else one may be made. RocksDB would make one without asking
// wherever the file that names its manifest is gone, and then remove the tables of the old one.
// Errors: kCorruption: there was a database.
Result<bool> has_database(const std::string& directory,
                          const std::vector<env::DirectoryEntry>& entries,
                          bool must_exist) {
    if (std::ranges::find(entries, "CURRENT", &env::DirectoryEntry::name) != entries.end()) {
        return true;
    }
    const bool has_tables = std::ranges::any_of(
        entries, [](const env::DirectoryEntry& entry) { return entry.name.ends_with(".sst"); });
    if (must_exist || has_tables) {
        return Status(Code::kCorruption,
                      directory + "/CURRENT is missing" +
                          (has_tables ? ", although the directory contains table files" : ""));
    }
    return false;
}

}  // namespace

async::Task<Result<std::unique_ptr<SortedFiles>>> open_rocks_files(env::Env* env,
                                                                   std::string directory,
                                                                   RocksOptions options) {
    KVSTORE_CO_TRY(const auto entries, co_await env->disk.list(directory));
    KVSTORE_CO_TRY(options.must_exist, has_database(directory, entries, options.must_exist));
    const bool opens_now = options.must_exist || !options.is_made_late;
    options.core_count = env->cores.count();
    options.keyring = find_keyring(env->disk);
    options.directory = directory;
    auto files =
        std::make_unique<RocksFiles>(*env, env->disk.native_path(directory), std::move(options));
    if (opens_now) {
        KVSTORE_CO_TRY_OK(co_await files->open_database());
    }
    // Only now, with RocksDB's lock. One may be a second name of a table, and must not be rewritten.
    for (const env::DirectoryEntry& entry : entries) {
        if (!entry.name.ends_with(kUningestedSuffix)) {
            continue;
        }
        const Status removed = co_await env->disk.remove(directory + "/" + entry.name);
        if (!removed.ok()) {
            (void)co_await files->close();
            co_return removed;
        }
    }
    co_return std::unique_ptr<SortedFiles>(std::move(files));
}

}  // namespace kvstore::storage::sorted
