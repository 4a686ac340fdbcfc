// The engine's reads.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "storage/memory/memory_view.h"
#include "storage/off_core.h"
#include "storage/planted_bugs.h"
#include "storage/tiered/internal/tiered_engine.h"

namespace kvstore::storage::tiered {
namespace {

// A row that is only read is not kept if it would take this part of the budget.
constexpr std::uint64_t kKeptRowDivisor = 16;
// How often prefetch() reads where flushes overtake it. Applying blocks on what is still missing.
constexpr int kPrefetchTriesMax = 4;
constexpr std::size_t kHintedAhead = 16;

// Rows pass the tables by only where that pays: small ones, on a busy shard.
constexpr std::size_t kPassingKeysMin = 4;
constexpr std::size_t kPassingRowBytesMax = 2048;
constexpr std::uint64_t kLoadsPerAdmission = 16;
constexpr std::uint64_t kUnwrittenBytesMax = 1U << 20U;

}  // namespace

Lookup TieredEngine::find_in_memory(Table table, ByteView key, ByteView* value) {
    if (tables_.find(table, key, value)) {
        return Lookup::kFound;
    }
    const bool is_known = tables_.is_whole() || table == Table::kMeta ||
                          (table == Table::kCurrent &&
                           (changes_.is_cleared(table) || changes_.is_absent(table, key)));
    if (is_known) {
        return Lookup::kAbsent;
    }
    const auto passing = table == Table::kCurrent ? changes_.find_passing(key) : std::nullopt;
    *value = passing.value_or(*value);
    return passing ? Lookup::kFound : Lookup::kMustWait;
}

Lookup TieredEngine::find(Table table, ByteView key, ByteView* value) {
    if (table == Table::kCurrent && tables_.is_whole() &&
        tables_.unobserved(Table::kCurrent).find_hinted(key, value)) {
        return Lookup::kFound;
    }
    return search(table, key, value);
}

[[gnu::noinline]] Lookup TieredEngine::search(Table table, ByteView key, ByteView* value) {
    if (tables_.is_whole()) {
        return tables_.find(table, key, value) ? Lookup::kFound : Lookup::kAbsent;
    }
    const Lookup found = search_partial(table, key, value);
    if (found == Lookup::kFound && table == Table::kCurrent) {
        tuner_.model().note_read(key);
    }
    return found;
}

Lookup TieredEngine::search_partial(Table table, ByteView key, ByteView* value) {
    if (table == Table::kCurrent && tables_.unobserved(Table::kCurrent).find_hinted(key, value)) {
        return Lookup::kFound;
    }
    const Lookup found = find_in_memory(table, key, value);
    if (found == Lookup::kMustWait && table == Table::kCurrent && holds_rows()) [[unlikely]] {
        const Result<bool> read = find_blocking(table, key, value);
        return !read.ok() ? found : (*read ? Lookup::kFound : Lookup::kAbsent);
    }
    return found;
}

std::size_t TieredEngine::find_all(std::span<const ByteView> keys, std::span<ByteView> values) {
    tables_.unobserved(Table::kCurrent).find_all(keys, values);
    if (tables_.is_whole()) {
        return keys.size();
    }
    const auto found = values.first(keys.size());
    const auto count = static_cast<std::size_t>(std::ranges::find(found, nullptr, &ByteView::data) -
                                                found.begin());
    for (const ByteView key : keys.first(count)) {
        tuner_.model().note_read(key);
    }
    return count;
}

// After a flush, a row that was read before it may have been changed, written and evicted again.
bool TieredEngine::is_fresh(std::uint64_t epoch) const {
    return epoch == residence_.epoch() || planted_bug(bugs::kEngineKeepsStaleLoads);
}

async::Task<Result<std::optional<Bytes>>> TieredEngine::load(Table table, Bytes key) {
    ByteView held;
    if (const Lookup found = find_in_memory(table, key, &held); found != Lookup::kMustWait) {
        co_return found == Lookup::kFound ? std::optional<Bytes>(held) : std::nullopt;
    }
    const async::GateGuard inside(gate_);
    if (!inside.is_inside()) {
        co_return engine_closing_status();
    }
    ++load_count_;
    if (table != Table::kCurrent) {
        co_return co_await load_through_view(table, std::move(key));
    }
    const std::uint64_t epoch = residence_.epoch();
    std::vector<Bytes> keys;
    keys.push_back(std::move(key));
    sorted::Load read{.keys = &keys};
    KVSTORE_CO_TRY_OK(co_await loads_.load(&read));
    std::optional<Bytes>& value = read.values.front();
    if (value) {
        tuner_.model().note_read(keys.front());
        tuner_.note_misses(1);
    }
    if (value && value->size() < share_.budget() / kKeptRowDivisor && is_fresh(epoch) &&
        find_in_memory(table, keys.front(), &held) == Lookup::kMustWait) {
        residence_.bring(keys.front(), *value);
        residence_.adjust_later();
    }
    co_return std::move(value);
}

async::Task<Result<std::optional<Bytes>>> TieredEngine::load_through_view(Table table, Bytes key) {
    const std::unique_ptr<View> rows = view();
    using Loaded = Result<std::optional<Bytes>>;
    Callback<Loaded()> work = [&rows, table, &key]() -> Loaded {
        ByteView stored;
        KVSTORE_TRY(const bool found, rows->find(table, key, &stored));
        return found ? std::optional<Bytes>(stored) : std::nullopt;
    };
    co_return co_await run_off_core(&env_.disk, std::move(work));
}

// Returns: the places of those that must be read from the files.
std::vector<std::size_t> TieredEngine::find_missing(const std::vector<Bytes>& keys) {
    std::vector<std::size_t> places;
    ByteView ignored;
    for (std::size_t i = 0; i < keys.size() + kHintedAhead; ++i) {
        if (i < keys.size()) {
            tables_.hint(Table::kCurrent, keys[i]);
            changes_.hint_passing(keys[i]);
        }
        if (i >= kHintedAhead &&
            find_in_memory(Table::kCurrent, keys[i - kHintedAhead], &ignored) ==
                Lookup::kMustWait) {
            places.push_back(i - kHintedAhead);
        }
    }
    return places;
}

// In order, and no key twice: RocksDB 7.8 answers a MultiGet with duplicates wrongly.
std::vector<Bytes> TieredEngine::missing_among(const std::vector<Bytes>& keys) {
    std::vector<Bytes> missing;
    for (const std::size_t place : find_missing(keys)) {
        missing.push_back(keys[place]);
    }
    std::ranges::sort(missing);
    missing.erase(std::ranges::unique(missing).begin(), missing.end());
    return missing;
}

// Some loads always enter the tables, so that keys which are written again and again end up there.
bool TieredEngine::may_pass(std::size_t key_count) {
    return residence_.stage() == Stage::kPartial && key_count >= kPassingKeysMin &&
           ++passing_load_count_ % kLoadsPerAdmission != 0;
}

void TieredEngine::keep(const std::vector<Bytes>& keys,
                        const std::vector<std::optional<Bytes>>& values,
                        Purpose purpose) {
    const bool passes = purpose == Purpose::kWrite && may_pass(keys.size());
    const std::uint64_t unwritten_bytes_max = std::min(kUnwrittenBytesMax, share_.buffer_bytes());
    std::vector<memory::MemoryTable::Row> rows;
    for (const std::size_t place : find_missing(keys)) {
        const std::optional<Bytes>& value = values[place];
        // The read counts when find() returns the row.
        tuner_.note_misses(value ? 1 : 0);
        if (!value) {
            changes_.note_not_found(keys[place]);
        } else if (passes && keys[place].size() + value->size() <= kPassingRowBytesMax &&
                   changes_.may_fetch_passing(unwritten_bytes_max)) {
            changes_.fetch_passing(keys[place], *value);
        } else {
            rows.push_back({.key = keys[place], .value = *value});
        }
    }
    residence_.bring_all(rows);
    residence_.adjust_later();
}

async::Task<Status> TieredEngine::fetch(std::vector<Bytes> keys,
                                        std::size_t bytes_max,
                                        Purpose purpose) {
    const async::GateGuard inside(gate_);
    if (!inside.is_inside()) {
        co_return engine_closing_status();
    }
    for (int tries = 0; tries < kPrefetchTriesMax && !tables_.is_whole(); ++tries) {
        const std::vector<Bytes> missing = missing_among(keys);
        if (missing.empty()) {
            break;
        }
        load_count_ += missing.size();
        const std::uint64_t epoch = residence_.epoch();
        const std::uint64_t rounds = residence_.hand_rounds();
        sorted::Load read{.keys = &missing, .bytes_max = bytes_max};
        KVSTORE_CO_TRY_OK(co_await loads_.load(&read));
        if (!is_fresh(epoch)) {
            continue;
        }
        keep(missing, read.values, purpose);
        // The rows that were in memory count as used, and stay until the hand has met them twice.
        if (residence_.hand_rounds() == rounds) {
            break;
        }
    }
    co_return Status();
}

async::Task<Result<KeySlice>> TieredEngine::prefetch_range(Bytes from,
                                                           Bytes to,
                                                           SliceBounds bounds) {
    if (tables_.is_whole()) {
        co_return read_slice(*view(), from, to, bounds, /*values=*/nullptr);
    }
    const async::GateGuard inside(gate_);
    if (!inside.is_inside()) {
        co_return engine_closing_status();
    }
    const std::unique_ptr<View> rows =
        residence_.view(sorted::Use::kOnce, Residence::Pieces::kLeftOut);
    std::vector<Bytes> values;
    Callback<Result<KeySlice>()> work = [&] {
        return read_slice(*rows, from, to, bounds, &values);
    };
    KVSTORE_CO_TRY(KeySlice slice, co_await run_off_core(&env_.disk, std::move(work)));
    ByteView ignored;
    for (std::size_t i = 0; i < values.size(); ++i) {
        if (find_in_memory(Table::kCurrent, slice.keys[i], &ignored) == Lookup::kMustWait) {
            residence_.bring(slice.keys[i], values[i]);
            ++load_count_;
        }
    }
    co_return slice;
}

Result<bool> TieredEngine::find_blocking(Table table, ByteView key, ByteView* value) {
    if (const Lookup found = find_in_memory(table, key, value); found != Lookup::kMustWait) {
        return found == Lookup::kFound;
    }
    ++blocking_read_count_;
    bool exists = false;
    {
        const std::unique_ptr<View> rows =
            table == Table::kCurrent ? files_->view(sorted::Use::kUsual) : view();
        KVSTORE_TRY(exists, rows->find(table, key, value));
        found_ = exists ? Bytes(*value) : Bytes();
    }
    *value = found_;
    tuner_.note_misses(exists && table == Table::kCurrent ? 1 : 0);
    residence_.note_blocking_read();
    return exists;
}

Status TieredEngine::visit_ledger(RowVisitor visitor) {
    return visit_ledger_in(memory::MemoryView(&tables_), visitor);
}

std::unique_ptr<View> TieredEngine::view() {
    if (tables_.is_whole()) {
        return std::make_unique<memory::MemoryView>(&tables_);
    }
    return expiry_floor_.apply_to(
        residence_.view(sorted::Use::kUsual, Residence::Pieces::kLeftOut));
}

}  // namespace kvstore::storage::tiered
