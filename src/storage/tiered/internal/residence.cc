// The stages, and eviction. residence_fill.cc reads rows back.
#include "storage/tiered/internal/residence.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/landmark.h"
#include "storage/history/catalog.h"

namespace kvstore::storage::tiered {
namespace {

using memory::MemoryTable;

// Percents of the budget. Leaving takes a flush, during which memory still grows.
constexpr std::uint64_t kFillingMax = 85;
constexpr std::uint64_t kWholeMax = 90;
constexpr std::uint64_t kTrimmedTo = 95;
constexpr std::uint64_t kFull = 100;
constexpr std::uint64_t kHeldMax = 200;

// Of the bytes that a table can address.
constexpr double kTableFillMax = 0.75;

// While the hand meets only used rows, memory grows by one row for so many that it passes.
constexpr std::size_t kLooksPerAddedRow = 32;
constexpr std::size_t kLooksPerTurn = 2048;

// Of keys that the files are known to lack; more than the commands that are read ahead name.
constexpr std::uint64_t kNotFoundBytesMax = 2U << 20U;

// Tables are defragmented when that frees this part of their memory. An engine that evicts refills
// its free slots all the time. One that does not may be refusing writes until they are freed.
constexpr std::uint64_t kEvictingWasteDivisor = 16;
constexpr std::uint64_t kKeepingWasteDivisor = 32;
constexpr std::uint64_t kWasteBytesMin = 1U << 20U;
constexpr int kDefragmentStepsPerTurn = 4;

constexpr std::array kColdTables{Table::kLog, Table::kIndex, Table::kExpiry, Table::kLookup};

}  // namespace

Residence::Residence(env::Env& env, Parts parts)
    : env_(env),
      tables_(parts.tables),
      changes_(parts.changes),
      share_(parts.share),
      gate_(env.scheduler) {}

void Residence::attach(sorted::SortedFiles* files, bool is_loaded) {
    files_ = files;
    if (!is_loaded) {
        enter(Stage::kFilling);
        fill_table_ = 0;
    }
}

void Residence::enter(Stage stage) {
    stage_ = stage;
    ++epoch_;
    tables_.set_whole(stage == Stage::kWhole || stage == Stage::kLeaving);
    if (stage == Stage::kFilling) {
        fill_table_ = static_cast<std::size_t>(Table::kCurrent);
        fill_from_.clear();
    } else if (stage == Stage::kPartial) {
        // Only views read them, and those do not look at the tables any more.
        for (const Table table : kColdTables) {
            if (tables_.rows(table).key_count() > 0) {
                tables_.drop(table);
            }
            changes_.forget_absent(table);
        }
        report();
    }
}

void Residence::note_clear() {
    ++epoch_;
    fill_pause_ = 1;
    fill_wait_ = 0;
}

void Residence::report() {
    const Changes::Sizes open = changes_.open_sizes();
    const Changes::Sizes frozen = changes_.frozen_sizes();
    std::uint64_t used = open.own + frozen.own + side_bytes_;
    for (std::size_t table = 1; table < kTableCount; ++table) {
        used += tables_.rows(static_cast<Table>(table)).used_bytes();
    }
    share_.report(used, open.changed + frozen.changed);
}

std::uint64_t Residence::excess(std::uint64_t percent) const {
    const std::uint64_t over_budget = share_.excess(percent);
    if (over_budget > 0 || !share_.evicts()) {
        return over_budget;
    }
    for (std::size_t number = 1; number < kTableCount; ++number) {
        const MemoryTable& rows = tables_.rows(static_cast<Table>(number));
        const double beyond = rows.fill() - (kTableFillMax * static_cast<double>(percent) / kFull);
        if (beyond > 0) {
            return 1 + static_cast<std::uint64_t>(beyond * static_cast<double>(rows.used_bytes()));
        }
    }
    return 0;
}

void Residence::adjust() {
    changes_.forget_not_found(kNotFoundBytesMax);
    report();
    if (stage_ == Stage::kWhole && excess(kWholeMax) > 0) {
        enter(Stage::kLeaving);
    }
    if (stage_ == Stage::kLeaving && !changes_.has_listed() &&
        (!is_held_ || excess(kHeldMax) > 0)) {
        enter(Stage::kPartial);
    }
    if (stage_ == Stage::kFilling && fill_table_ > 0 && excess(kFillingMax) > 0) {
        stop_filling();
    }
    const std::size_t added = std::exchange(added_count_, 0);
    if (const std::uint64_t bytes = stage_ == Stage::kPartial ? excess(kFull) : 0; bytes > 0) {
        evict(bytes, kLooksPerAddedRow * (added + 1));
    }
    if (tables_.has_dying() && !is_collecting_ && !gate_.is_closing()) {
        is_collecting_ = true;
        gate_.spawn(collect());
    }
    if (!is_defragmenting_ && is_fragmented() && !gate_.is_closing()) {
        is_defragmenting_ = true;
        gate_.spawn(defragment());
    }
}

bool Residence::is_fragmented() const {
    const std::uint64_t waste = tables_.reclaimable_bytes();
    const std::uint64_t divisor = share_.evicts() ? kEvictingWasteDivisor : kKeepingWasteDivisor;
    return waste > kWasteBytesMin && waste > tables_.memory_bytes() / divisor;
}

// Moves rows out of sparse pages, and gives those pages back to the system.
async::Task<void> Residence::defragment() {
    for (bool has_more = true; has_more && !gate_.is_closing();) {
        // First, since the caller may still use a row that it has found.
        co_await async::next_turn(env_.scheduler);
        for (int step = 0; has_more && step < kDefragmentStepsPerTurn; ++step) {
            has_more = tables_.compact_step();
        }
    }
    is_defragmenting_ = false;
}

void Residence::adjust_later() {
    if (!is_adjust_due_ && !gate_.is_closing()) {
        is_adjust_due_ = true;
        gate_.spawn(adjust_soon());
    }
}

async::Task<void> Residence::adjust_soon() {
    co_await async::yield(env_.scheduler);
    is_adjust_due_ = false;
    adjust();
}

// Takes a cleared table apart a little in each turn, also when no more writes come.
async::Task<void> Residence::collect() {
    co_await async::yield(env_.scheduler);
    while (!gate_.is_closing() && tables_.collect()) {
        co_await async::next_turn(env_.scheduler);
    }
    is_collecting_ = false;
}

void Residence::tend() {
    changes_.forget_not_found(0);
    adjust();
    if (stage_ != Stage::kPartial || gate_.is_closing()) {
        return;
    }
    fill_wait_ -= fill_wait_ > 0 ? 1 : 0;
    if (fill_wait_ == 0 && !has_met_damage_ && share_.has_much_room() && excess(kFillingMax) == 0) {
        enter(Stage::kFilling);
        gate_.spawn(fill_in_background());
    } else if (!is_trimming_) {
        is_trimming_ = true;
        gate_.spawn(trim());
    }
}

// Leaves room for the engines that are busy.
async::Task<void> Residence::trim() {
    std::uint64_t wanted = share_.part_of_excess(kTrimmedTo);
    // Twice round, since the first look at a used row only takes its mark.
    for (std::uint64_t looks = 2 * tables_.rows(Table::kCurrent).key_count();
         wanted > 0 && looks > 0 && stage_ == Stage::kPartial && !gate_.is_closing();
         looks -= std::min<std::uint64_t>(looks, kLooksPerTurn)) {
        wanted -= std::min(wanted, evict(wanted, kLooksPerTurn));
        co_await async::next_turn(env_.scheduler);
    }
    is_trimming_ = false;
}

// A clock: the hand takes the mark of a used row, and evicts a row that has none.
// Returns: about how many bytes went.
std::uint64_t Residence::evict(std::uint64_t bytes, std::size_t looks_max) {
    constexpr std::uint64_t kRowOverhead = 16;
    MemoryTable& rows = tables_.unobserved(Table::kCurrent);
    std::vector<ByteView> victims;
    std::uint64_t freed = 0;
    MemoryTable::Cursor hand(&rows);
    hand.seek(hand_);
    for (looks_max = std::min<std::uint64_t>(looks_max, rows.key_count());
         looks_max > 0 && freed < bytes;
         --looks_max, hand.next()) {
        if (!hand.valid()) {
            hand.seek({});
            ++hand_rounds_;
        }
        const memory::Entry& entry = hand.entry();
        if (changes_.may_be_changed(entry)) {
            continue;
        }
        if (const std::uint8_t marks = entry.marks(); (marks & memory::kUsedMark) != 0) {
            entry.set_marks(marks ^ memory::kUsedMark);
        } else {
            victims.push_back(entry.key);
            freed += entry.size() + kRowOverhead;
        }
    }
    hand_rounds_ += hand.valid() ? 0U : 1U;
    hand_.assign(hand.valid() ? hand.key() : ByteView());
    constexpr std::size_t kAhead = 16;
    for (std::size_t i = 0; i < victims.size() + kAhead; ++i) {
        if (i < victims.size()) {
            rows.hint(victims[i]);
        }
        if (i >= kAhead) {
            rows.erase(victims[i - kAhead]);
        }
    }
    if (!victims.empty()) {
        reach(Landmark::kRowsEvicted);
        tables_.collect();
        report();
    }
    return freed;
}

ByteView Residence::bring(ByteView key, ByteView value) {
    KVSTORE_ASSERT(!tables_.is_whole());
    const MemoryTable::Written written = tables_.unobserved(Table::kCurrent).write(key, value, {});
    KVSTORE_ASSERT(!written.replaced);
    ++added_count_;
    return written.entry.value;
}

void Residence::bring_all(std::span<const MemoryTable::Row> rows) {
    if (!rows.empty()) {
        KVSTORE_ASSERT(!tables_.is_whole());
        tables_.unobserved(Table::kCurrent).add_all(rows);
        added_count_ += rows.size();
    }
}

std::unique_ptr<View> Residence::view(sorted::Use use, Pieces pieces) {
    KVSTORE_ASSERT(!tables_.is_whole());
    std::array<Layers, kTableCount> layers;
    for (std::size_t table = 1; table < kTableCount; ++table) {
        layers[table] = changes_.layers(static_cast<Table>(table));
    }
    // While it is read at the start, the files have all of kMeta.
    layers.front().shows_files = stage_ == Stage::kFilling && fill_table_ == 0;
    Journal meta;
    MemoryTable::Cursor rows(&tables_.rows(Table::kMeta));
    for (rows.seek({}); rows.valid();) {
        if (pieces == Pieces::kLeftOut && history::is_piece_key(rows.key())) {
            rows.seek(prefix_end(history::kPiecePrefix));
        } else if (pieces == Pieces::kLeftOut && rows.key().starts_with(kLedgerPrefix)) {
            rows.seek(prefix_end(kLedgerPrefix));
        } else {
            meta.put(rows.key(), rows.value(), {});
            rows.next();
        }
    }
    meta.share(layers.front().runs);
    return std::make_unique<LayeredView>(files_->view(use), std::move(layers));
}

}  // namespace kvstore::storage::tiered
