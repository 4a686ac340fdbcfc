// The engine's writes and upkeep.
#include "storage/tiered/internal/tiered_engine.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "storage/memory/memory_snapshot.h"
#include "storage/off_core.h"
#include "storage/planted_bugs.h"
#include "storage/view_source.h"

namespace kvstore::storage::tiered {
namespace {

// Rows that are erased between two views, and that are checked in one turn.
constexpr std::size_t kRowsPerStep = 512;

// Files of a cleared table go with the next flush. From this size on, it begins at once.
constexpr std::uint64_t kClearedBytesMin = 8U << 20U;

}  // namespace

TieredEngine::TieredEngine(env::Env& env, std::string directory, EngineOptions options)
    : env_(env),
      directory_(std::move(directory)),
      options_(std::move(options)),
      tables_(env.entropy.next()),
      changes_(tables_),
      share_(options_.memory, options_.evicts),
      tuner_(*options_.memory, share_),
      residence_(env, {.tables = tables_, .changes = changes_, .share = share_}),
      loads_(env.scheduler, [this](auto loads) { return files_->load(loads); }),
      history_(env, *this, directory_, options_.history),
      gate_(env.scheduler) {
    history_.limit_memory(share_.buffer_bytes());
}

TieredEngine::~TieredEngine() = default;

// ---- writes ----

void TieredEngine::put(Table table, ByteView key, ByteView head, ByteView tail) {
    if (table == Table::kExpiry) {
        expiry_floor_.note_put(key);
    }
    if (is_cold(table)) {
        tables_.open_batch();
        changes_.copy_put(table, key, head, tail);
        return;
    }
    if (residence_.stage() == Stage::kPartial && table == Table::kCurrent) {
        if (changes_.try_put_passing(key, head, tail)) {
            tables_.open_batch();
            residence_.note_put();
            return;
        }
        tuner_.model().note_write(key);
    }
    const memory::MemoryTable::Written written = tables_.put(table, key, head, tail);
    if (flusher_ != nullptr) {
        changes_.note_put(table, written, noting(table));
        residence_.note_put();
    }
}

void TieredEngine::replace(ByteView key, ByteView head, ByteView tail) {
    memory::MemoryTable& rows = tables_.unobserved(Table::kCurrent);
    const std::size_t size = head.size() + tail.size();
    if (!is_resident() || !rows.can_overwrite(key, size)) {
        put(Table::kCurrent, key, head, tail);
        return;
    }
    // Snapshots and a flush under way copy the old value here, before it is gone.
    tables_.begin_write(Table::kCurrent, key);
    if (flusher_ != nullptr) {
        changes_.note_overwrite(rows.found_entry(), size);
        residence_.note_put();
    }
    rows.overwrite(head, tail);
}

bool TieredEngine::can_patch(ByteView key, std::size_t size) const {
    return is_resident() && tables_.rows(Table::kCurrent).can_patch(key, size);
}

void TieredEngine::patch(ByteView key, ByteView head, Splices splices) {
    memory::MemoryTable& rows = tables_.unobserved(Table::kCurrent);
    const std::size_t size = size_after(rows.found_entry().value.size(), splices);
    KVSTORE_ASSERT(can_patch(key, size));
    // As in replace().
    tables_.begin_write(Table::kCurrent, key);
    if (flusher_ != nullptr) {
        std::size_t bytes = head.size();
        for (const Splice& splice : splices) {
            bytes += splice.bytes.size();
        }
        changes_.note_patch(rows.found_entry(), size, bytes);
        residence_.note_put();
    }
    rows.patch(head, splices);
}

void TieredEngine::erase(Table table, ByteView key) {
    if (is_cold(table)) {
        tables_.open_batch();
        changes_.note_erase(table, key, std::nullopt, Noting::kCopied);
        return;
    }
    const std::optional<memory::Entry> erased = tables_.erase(table, key);
    if (flusher_ == nullptr) {
        return;
    }
    changes_.note_erase(table, key, erased, noting(table));
    if (noting(table) == Noting::kCopied && !planted_bug(bugs::kEngineForgetsErasures)) {
        changes_.note_absent(table, key);
    }
}

void TieredEngine::erase_range(Table table, ByteView from, ByteView to) {
    if (!from.empty() || !to.empty() || table == Table::kMeta) {
        erase_rows(table, Bytes(from), to);
        return;
    }
    tables_.erase_range(table, {}, {});
    if (flusher_ != nullptr) {
        changes_.note_clear(table);
        residence_.note_clear();
        if (files_->statistics().disk_bytes > kClearedBytesMin) {
            flusher_->request();
        }
    }
}

void TieredEngine::erase_rows(Table table, Bytes from, ByteView to) {
    std::vector<Bytes> keys;
    do {
        keys.clear();
        {
            const std::unique_ptr<View> rows =
                view_blocks() ? residence_.view(sorted::Use::kUsual, Residence::Pieces::kShown)
                              : view();
            blocking_read_count_ += view_blocks() ? 1U : 0U;
            const std::unique_ptr<Cursor> cursor = rows->cursor(table);
            for (cursor->seek(from); cursor->valid() && (to.empty() || cursor->key() < to) &&
                                     keys.size() < kRowsPerStep;
                 cursor->next()) {
                keys.emplace_back(cursor->key());
            }
            if (failure_.ok()) {
                failure_ = cursor->status();
            }
        }
        for (const Bytes& key : keys) {
            erase(table, key);
            from = key;
        }
    } while (keys.size() == kRowsPerStep);
}

Status TieredEngine::commit(Index applied) {
    KVSTORE_TRY_OK(failure_);
    const bool has_changed = tables_.batch_is_open() || applied != tables_.applied();
    tables_.commit(applied);
    changes_.note_commit();
    residence_.adjust();
    Status room = keeper_->on_commit(has_changed);
    cut_to_leave();
    return room;
}

async::Task<Status> TieredEngine::commit_when_ready(Index applied) {
    Status committed = commit(applied);
    if (lacks_room(committed)) {
        committed = co_await keeper_->wait_for_room();
    }
    co_return committed;
}

// An engine that is not resident evicts rows at its commits.
bool TieredEngine::can_extend_batch() const {
    return is_resident() && flusher_ != nullptr && !flusher_->is_requested() &&
           changes_.uncommitted_bytes() < kExtendedBatchBytesMax && waiting_scrub_count_ == 0 &&
           failure_.ok();
}

void TieredEngine::cut_to_leave() {
    if (residence_.stage() == Stage::kLeaving && changes_.has_listed_since_freeze()) {
        flusher_->request();
    }
}

void TieredEngine::hold_rows(bool are_held) {
    residence_.hold(are_held);
    if (!are_held) {
        residence_.adjust_later();
    }
}

// ---- durability ----

void TieredEngine::store_history() {
    history_.store();
    tables_.commit(tables_.applied());
}

async::Task<Status> TieredEngine::persist() {
    if (gate_.is_closing()) {
        co_return engine_closing_status();
    }
    co_return co_await keeper_->persist();
}

void TieredEngine::tend() {
    history_.limit_memory(share_.buffer_bytes());
    if (gate_.is_closing()) {
        return;
    }
    // Otherwise up to 64 MiB of history would stay in memory until the next flush.
    if (!tables_.batch_is_open() && history_.erase_settled_rows()) {
        tables_.commit(tables_.applied());
        tables_.collect();
    }
    follow_compression();
    tend_tuner();
    residence_.tend();
    if (flusher_ != nullptr) {
        cut_to_leave();
        flusher_->tend();
        files_->tend();
        tend_trim();
    }
}

void TieredEngine::follow_compression() {
    const std::optional<Compression> chosen =
        options_.find_compression ? (*options_.find_compression)() : std::nullopt;
    if (chosen && files_ != nullptr) {
        files_->set_compression(*chosen == Compression::kDefault ? options_.compression : *chosen);
        history_.set_compressing(*chosen == Compression::kZstd ||
                                 *chosen == Compression::kZstdDictionary);
    }
}

void TieredEngine::tend_tuner() {
    std::optional<MemoryTuner::Rows> rows;
    if (!tables_.is_whole()) {
        const memory::MemoryTable& kept = tables_.rows(Table::kCurrent);
        rows = {.kept_count = kept.key_count(),
                .kept_bytes = kept.used_bytes(),
                .count = keeper_->statistics().key_count};
    }
    tuner_.tend(env_.clock.now(), rows);
}

std::unique_ptr<SnapshotSource> TieredEngine::snapshot_source() {
    KVSTORE_ASSERT(!gate_.is_closing());
    KVSTORE_ASSERT(!tables_.batch_is_open());
    store_history();
    if (tables_.is_whole()) {
        return std::make_unique<memory::MemorySnapshotSource>(&tables_, residence_.side_bytes());
    }
    return std::make_unique<ViewSource>(
        residence_.view(sorted::Use::kOnce, Residence::Pieces::kShown),
        tables_.applied(),
        &env_.disk);
}

// ---- care ----

async::Task<Status> TieredEngine::verify() {
    const async::GateGuard inside(gate_);
    for (std::size_t number = 0; number < kTableCount; ++number) {
        for (std::optional<Bytes> from = Bytes(); from.has_value();) {
            KVSTORE_CO_TRY(
                from, tables_.rows(static_cast<Table>(number)).verify_some(*from, kRowsPerStep));
            co_await async::next_turn(env_.scheduler);
            if (gate_.is_closing()) {
                co_return engine_closing_status();
            }
        }
    }
    co_return co_await keeper_->verify();
}

async::Task<Status> TieredEngine::compact() {
    const async::GateGuard inside(gate_);
    is_compaction_cancelled_ = false;
    while (!gate_.is_closing() && !is_compaction_cancelled_ && tables_.compact_step()) {
        co_await async::next_turn(env_.scheduler);
    }
    if (gate_.is_closing() || is_compaction_cancelled_) {
        co_return Status(Code::kUnavailable, "the compaction was cancelled");
    }
    if (files_ == nullptr) {
        co_return Status();
    }
    follow_compression();
    co_return co_await files_->compact();
}

async::Task<Status> TieredEngine::scrub() {
    constexpr Duration kBatchLook = std::chrono::milliseconds(5);
    const async::GateGuard inside(gate_);
    is_compaction_cancelled_ = false;
    if (!planted_bug(bugs::kSplitErasureSkipsSibling)) {
        KVSTORE_CO_TRY_OK(co_await wait_for_trim());
    }
    ++waiting_scrub_count_;
    while (!gate_.is_closing() && !is_compaction_cancelled_ && tables_.batch_is_open()) {
        co_await env_.clock.sleep(kBatchLook);
    }
    --waiting_scrub_count_;
    if (gate_.is_closing() || is_compaction_cancelled_) {
        co_return engine_closing_status();
    }
    // Pieces of history that were given up are still rows, and only a change brings a flush.
    history_.store();
    if (const Status committed = commit(tables_.applied()); !lacks_room(committed)) {
        KVSTORE_CO_TRY_OK(committed);
    }
    KVSTORE_CO_TRY_OK(co_await persist());
    if (is_compaction_cancelled_) {
        co_return engine_closing_status();
    }
    co_return files_ != nullptr ? co_await files_->scrub() : Status();
}

void TieredEngine::cancel_compaction() {
    is_compaction_cancelled_ = true;
    if (files_ != nullptr) {
        files_->cancel_compaction();
    }
}

EngineStatistics TieredEngine::statistics() const {
    EngineStatistics statistics = keeper_->statistics();
    if (tables_.is_whole()) {
        statistics.key_count = tables_.rows(Table::kCurrent).key_count();
    }
    // Not the changes that wait for a flush: deletes add to them, and a node that refuses writes
    // when its memory is full has to find room after deletes.
    statistics.memory_bytes +=
        tables_.memory_bytes() + residence_.side_size() + history_.memory_bytes();
    if (flusher_ != nullptr && flusher_->is_failing()) {
        statistics.memory_bytes += changes_.open_sizes().own;  // nothing else may bound them
    }
    // A flush also stores the newest history, in kMeta.
    const std::uint64_t meta_bytes =
        tables_.rows(Table::kMeta).used_bytes() + changes_.shrunk_meta_bytes();
    statistics.data_bytes = statistics.disk_bytes - std::min(statistics.disk_bytes, meta_bytes) +
                            changes_.open_sizes().changed + changes_.frozen_sizes().changed;
    statistics.has_foreign_rows = files_ != nullptr && files_->has_foreign_rows();
    statistics.history_bytes = history_.size_bytes();
    statistics.disk_bytes += statistics.history_bytes;
    statistics.load_count = load_count_;
    statistics.blocking_read_count = blocking_read_count_;
    return statistics;
}

TableFill TieredEngine::fill() const {
    if (options_.evicts) {
        return {};
    }
    const auto of = [this](Table table) {
        return tables_.rows(table).fill();
    };
    return {.records = std::max({of(Table::kCurrent), of(Table::kExpiry), of(Table::kLookup)}),
            .history = std::max(of(Table::kLog), of(Table::kIndex))};
}

async::Task<Status> TieredEngine::close() {
    if (files_ != nullptr) {
        files_->begin_closing();
    }
    co_await gate_.close();
    if (keeper_ != nullptr) {
        co_await keeper_->close();
    }
    co_await residence_.close();
    co_await history_.close();
    share_.leave();
    tuner_.tend(env_.clock.now(), std::nullopt);
    if (files_ == nullptr) {
        co_return Status();
    }
    co_return co_await files_->close();
}

}  // namespace kvstore::storage::tiered
