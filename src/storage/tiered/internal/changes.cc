#include "storage/tiered/internal/changes.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "base/hash.h"
#include "storage/planted_bugs.h"

namespace kvstore::storage::tiered {
namespace {

using memory::Entry;
using memory::kUsedMark;
using memory::MemoryTable;

// The marks of an entry, beside kUsedMark.
constexpr std::uint8_t kUnfiledMark = 2;  // listed, and its key has no row in files or journals
constexpr std::array<std::uint8_t, 2> kListedMarks{4, 8};  // periods take turns
// The number of the period that wrote it, from 1 to 15 and round again; 0: it was read from files.
constexpr std::uint8_t kNumberMarks = 0xf0;
constexpr unsigned kNumberShift = 4;
constexpr unsigned kNumberCount = 15;

constexpr std::size_t kListChunkBytes = 64U << 10U;

// Copied in one turn.
constexpr std::size_t kGatheredCountMax = 4096;
constexpr std::size_t kGatheredBytesMax = 2U << 20U;
constexpr std::size_t kHintedCount = 8;

constexpr std::uint8_t kFetchedRow = 2;

}  // namespace

Changes::Changes(memory::TableSet& tables) : tables_(tables) {
    open_period();
}

void Changes::open_period() {
    ++period_count_;
    open_ = std::make_unique<Period>();
    open_->listed_mark = kListedMarks[period_count_ % 2];
    open_->number_marks =
        static_cast<std::uint8_t>((1 + (period_count_ % kNumberCount)) << kNumberShift);
}

// ---- the open period ----

// The entry has been replaced or erased. A flush that has not copied it yet gets it now.
void Changes::leave_list(Table table, const Entry& entry) {
    open_->of(table).removed_bytes += entry.size();
    const std::uint8_t marks = entry.marks();
    if ((marks & open_->listed_mark) != 0) {
        open_->of(table).listed_row_bytes -= entry.size();
    } else if (has_frozen() && (marks & frozen_->listed_mark) != 0) {
        frozen_->of(table).listed_row_bytes -= entry.size();
        if (!planted_bug(bugs::kEngineCutShowsLaterWrites)) {
            frozen_->of(table).journal.put(entry.key, entry.value, {});
        }
    }
}

void Changes::note_put(Table table, const MemoryTable::Written& written, Noting noting) {
    const Entry& entry = written.entry;
    open_->of(table).added_bytes += entry.size();
    if (written.replaced) {
        leave_list(table, *written.replaced);
    }
    if (noting == Noting::kCopied) {
        entry.set_marks(kUsedMark | open_->number_marks);
        copy_put(table, entry.key, entry.value, {});
        return;
    }
    OfTable& changes = open_->of(table);
    const std::uint8_t before = written.replaced ? written.replaced->marks() : kUnfiledMark;
    if ((before & open_->listed_mark) == 0) {
        if (changes.list.empty() || changes.list.back().size() >= kListChunkBytes) {
            changes.list.emplace_back();
        }
        put_length_prefixed(changes.list.back(), entry.key);
        changes.list_bytes += entry.key.size() + 1;
    }
    // A row that a frozen period has listed is on its way to the files.
    const bool is_unfiled =
        (before & kUnfiledMark) != 0 && (!written.replaced || (before & open_->listed_mark) != 0);
    entry.set_marks(kUsedMark | open_->number_marks | open_->listed_mark |
                    (is_unfiled ? kUnfiledMark : 0));
    changes.listed_row_bytes += entry.size();
    if (table != Table::kMeta) {
        open_->has_listed = true;
        open_->written_bytes += entry.size();
    }
}

void Changes::note_first_overwrite(const Entry& old, std::size_t value_size) {
    const Entry entry = old.with_value_size(value_size);
    note_put(Table::kCurrent, {.entry = entry, .replaced = old}, Noting::kListed);
}

void Changes::copy_put(Table table, ByteView key, ByteView head, ByteView tail) {
    KVSTORE_DEBUG_ASSERT(table != Table::kMeta);
    open_->of(table).journal.put(key, head, tail);
}

void Changes::note_erase(Table table, ByteView key, std::optional<Entry> erased, Noting noting) {
    if (erased) {
        leave_list(table, *erased);
    } else if (noting == Noting::kListed) {
        return;  // memory holds every row
    } else if (table == Table::kCurrent) {
        open_->of(table).removed_bytes += find_passing(key).value_or(ByteView()).size();
    }
    const std::uint8_t unfiled = kUnfiledMark | open_->listed_mark;
    if (!erased || (erased->marks() & unfiled) != unfiled) {
        open_->of(table).journal.erase(key);
    }
    open_->has_listed = open_->has_listed || (noting == Noting::kListed && table != Table::kMeta);
}

void Changes::note_clear(Table table) {
    open_->of(table) = OfTable();
    open_->of(table).is_cleared = true;
}

void Changes::add_key(std::unique_ptr<MemoryTable>& keys, ByteView key) {
    if (keys == nullptr) {
        keys = std::make_unique<MemoryTable>(
            &absent_epochs_, MemoryTable::Access::kHashedAndOrdered, tables_.hash_seed());
    }
    if (!keys->find_entry(key)) {
        keys->put(key, {}, {});
    }
}

void Changes::note_absent(Table table, ByteView key) {
    add_key(open_->of(table).absent, key);
}

void Changes::note_not_found(ByteView key) {
    add_key(open_->not_found, key);
}

bool Changes::is_absent(Table table, ByteView key) const {
    const auto has_key = [key](const std::unique_ptr<MemoryTable>& keys) {
        return keys != nullptr && keys->find_entry(key);
    };
    return std::ranges::any_of(std::array{open_.get(), frozen_.get()}, [=](Period* period) {
        return period != nullptr && (has_key(period->of(table).absent) ||
                                     (table == Table::kCurrent && has_key(period->not_found)));
    });
}

void Changes::forget_absent(Table table) {
    open_->of(table).absent.reset();
    if (has_frozen()) {
        frozen_->of(table).absent.reset();
    }
}

void Changes::forget_not_found(std::uint64_t above_bytes) {
    for (Period* const period : {open_.get(), frozen_.get()}) {
        if (period != nullptr && period->not_found != nullptr &&
            period->not_found->used_bytes() > above_bytes) {
            period->not_found.reset();
        }
    }
}

bool Changes::is_cleared(Table table) const {
    return open_->of(table).is_cleared || (has_frozen() && frozen_->of(table).is_cleared);
}

// ---- passing rows ----

bool Changes::has_passing() const {
    return !open_->of(Table::kCurrent).passing.empty() ||
           (has_frozen() && !frozen_->of(Table::kCurrent).passing.empty());
}

const char* Changes::find_passing_row(std::uint64_t hash, ByteView key) const {
    const char* const row = open_->of(Table::kCurrent).passing.find(hash, key);
    return row != nullptr || !has_frozen() ? row
                                           : frozen_->of(Table::kCurrent).passing.find(hash, key);
}

bool Changes::may_fetch_passing(std::uint64_t bytes) const {
    const OfTable& changes = open_->of(Table::kCurrent);
    return changes.fetched.bytes() <= changes.journal.bytes() + bytes;
}

void Changes::fetch_passing(ByteView key, ByteView value) {
    OfTable& changes = open_->of(Table::kCurrent);
    changes.passing.put(hash64(key, tables_.hash_seed()),
                        changes.fetched.put_marked(key, value, kFetchedRow));
}

std::optional<ByteView> Changes::find_passing(ByteView key) const {
    const char* const row =
        has_passing() ? find_passing_row(hash64(key, tables_.hash_seed()), key) : nullptr;
    return row != nullptr ? std::optional(memory::read_entry(row).value) : std::nullopt;
}

void Changes::hint_passing(ByteView key) const {
    if (has_passing()) {
        const std::uint64_t hash = hash64(key, tables_.hash_seed());
        open_->of(Table::kCurrent).passing.hint(hash);
        if (has_frozen()) {
            frozen_->of(Table::kCurrent).passing.hint(hash);
        }
    }
}

bool Changes::try_put_passing(ByteView key, ByteView head, ByteView tail) {
    if (!has_passing()) {
        return false;
    }
    const std::uint64_t hash = hash64(key, tables_.hash_seed());
    const char* const row = find_passing_row(hash, key);
    if (row == nullptr || memory::read_entry(row).marks() != kFetchedRow) {
        return false;
    }
    ByteView ignored;
    const bool is_hidden = tables_.rows(Table::kCurrent).find(key, &ignored) ||
                           is_cleared(Table::kCurrent) || is_absent(Table::kCurrent, key);
    if (is_hidden && !planted_bug(bugs::kEngineHidesPassingWrites)) {
        return false;
    }
    OfTable& changes = open_->of(Table::kCurrent);
    changes.removed_bytes += memory::read_entry(row).value.size();
    changes.added_bytes += head.size() + tail.size();
    changes.passing.put(hash, changes.journal.put(key, head, tail));
    return true;
}

// ---- flushes ----

void Changes::freeze() {
    KVSTORE_ASSERT(!has_frozen());
    KVSTORE_ASSERT(!tables_.batch_is_open());
    frozen_ = std::move(open_);
    frozen_->applied = tables_.applied();
    for (std::size_t table = 0; table < kTableCount; ++table) {
        if (!frozen_->tables[table].list.empty()) {
            frozen_->tables[table].listed_in = tables_.share(static_cast<Table>(table));
        }
    }
    open_period();
}

bool Changes::gather_some() {
    for (OfTable& changes : frozen_->tables) {
        if (gather_some(changes)) {
            return true;
        }
    }
    return false;
}

bool Changes::gather_some(OfTable& changes) const {
    const std::uint64_t bytes_end = changes.journal.bytes() + kGatheredBytesMax;
    for (std::size_t count = 0; !changes.list.empty(); count += kHintedCount) {
        if (count >= kGatheredCountMax || changes.journal.bytes() >= bytes_end) {
            return true;
        }
        Decoder list(ByteView(changes.list.front()).substr(changes.gathered));
        std::array<ByteView, kHintedCount> keys;
        std::size_t key_count = 0;
        for (; key_count < keys.size() && !list.at_end(); ++key_count) {
            keys[key_count] = list.length_prefixed();
            changes.listed_in->hint(keys[key_count]);
        }
        for (std::size_t i = 0; i < key_count; ++i) {
            changes.list_bytes -= keys[i].size() + 1;
            const std::optional<Entry> entry = changes.listed_in->find_entry(keys[i]);
            if (entry && (entry->marks() & frozen_->listed_mark) != 0) {
                entry->set_marks(entry->marks() & (kUsedMark | kNumberMarks));
                changes.listed_row_bytes -= entry->size();
                changes.journal.put(entry->key, entry->value, {});
            }
        }
        changes.gathered = changes.list.front().size() - list.rest().size();
        if (list.at_end()) {
            changes.list.pop_front();
            changes.gathered = 0;
        }
    }
    KVSTORE_ASSERT(changes.listed_row_bytes == 0);
    changes.listed_in.reset();
    return false;
}

sorted::Flush Changes::frozen_flush() {
    sorted::Flush flush;
    flush.applied = frozen_->applied;
    for (std::size_t table = 0; table < kTableCount; ++table) {
        OfTable& changes = frozen_->tables[table];
        KVSTORE_ASSERT(changes.list.empty());
        Runs runs;
        changes.journal.share(runs);
        flush.tables[table] = {.is_cleared = changes.is_cleared, .rows = merge_runs(runs)};
    }
    flush.shrunk_bytes = frozen_->of(Table::kCurrent).shrunk_bytes() +
                         frozen_->of(Table::kMeta).shrunk_bytes();  // by pieces of history
    return flush;
}

// ---- readers ----

bool Changes::has_listed() const {
    return open_->has_listed || (has_frozen() && frozen_->has_listed);
}

Layers Changes::layers(Table table) {
    KVSTORE_ASSERT(!has_listed());
    Layers layers{.runs = {}, .shows_files = !is_cleared(table)};
    if (has_frozen() && !open_->of(table).is_cleared) {
        frozen_->of(table).journal.share(layers.runs);
    }
    open_->of(table).journal.share(layers.runs);
    return layers;
}

bool Changes::may_be_changed(const Entry& entry) const {
    const auto is_of = [number = entry.marks() & kNumberMarks](Period* period) {
        return period != nullptr && period->number_marks == number &&
               period->of(Table::kCurrent).journal.bytes() > 0;
    };
    return (is_of(open_.get()) || is_of(frozen_.get())) &&
           !planted_bug(bugs::kEngineEvictsChangedRows);
}

Changes::Sizes Changes::sizes_of(const Period& period) {
    Sizes sizes;
    sizes.own = period.tables.front().list_bytes;
    static_assert(Table::kMeta == Table{0});
    for (std::size_t table = 1; table < kTableCount; ++table) {
        const OfTable& changes = period.tables[table];
        sizes.own += changes.journal.bytes() + changes.list_bytes +
                     (changes.absent != nullptr ? changes.absent->used_bytes() : 0);
        sizes.changed += changes.listed_row_bytes;
    }
    sizes.changed += sizes.own;
    const OfTable& records = period.tables[static_cast<std::size_t>(Table::kCurrent)];
    sizes.own += records.fetched.bytes() + records.passing.memory_bytes();
    return sizes;
}

}  // namespace kvstore::storage::tiered
