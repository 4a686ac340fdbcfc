// What has changed in the tables since the last flush.
//
// Changes belong to a *period*, which ends with a commit and becomes a flush. One period is open, and
// the one before it may be frozen while its flush is written. A change is noted in one of two ways:
//
//     listed   its key is listed once, however often it is written. The row is copied to the
//              journal after the period has ended, or when it is about to be replaced then.
//     copied   it goes to the journal at once. That costs more, and a view can be made of journals
//              and files alone.
//
// An erasure always goes to the journal, unless its row was never anywhere but in memory.
//
// A cold row that is read only to be replaced may *pass* the tables by: the period keeps the old
// row and finds the new one in its journal. That spares ordering and evicting it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "storage/memory/table_set.h"
#include "storage/sorted/sorted_files.h"
#include "storage/tiered/internal/journal.h"
#include "storage/tiered/internal/layers.h"
#include "storage/tiered/internal/row_index.h"

namespace kvstore::storage::tiered {

enum class Noting : std::uint8_t { kListed, kCopied };

// Lifetime    Ends before the tables.
// Runs on     The engine's core.
// Invariants  an entry that bears a period's mark is in that period's list, and not in its journal
//             a listed row is the last change of its key in its period
//             kMeta is always listed
//             a later change of a passing key hides it, and is forgotten no sooner than it is
class Changes {
public:
    explicit Changes(memory::TableSet& tables);

    // ---- the open period ----

    void note_put(Table table, const memory::MemoryTable::Written& written, Noting noting);
    // The same with Noting::kListed, for a row of kCurrent that is about to get a new value in place.
    void note_overwrite(const memory::Entry& old, std::size_t value_size) {
        Period& period = *open_;
        if ((old.marks() & period.listed_mark) == 0) {
            note_first_overwrite(old, value_size);
            return;
        }
        const std::size_t size = old.key.size() + value_size;
        OfTable& changes = period.of(Table::kCurrent);
        changes.removed_bytes += old.size();
        changes.listed_row_bytes += size - old.size();
        changes.added_bytes += size;
        period.written_bytes += size;
    }
    // The same for a row of which only `bytes` are written.
    void note_patch(const memory::Entry& row, std::size_t value_size, std::size_t bytes) {
        const std::uint64_t before = open_->written_bytes;
        note_overwrite(row, value_size);
        open_->written_bytes = before + row.key.size() + bytes;
    }
    // Of a table that is not in memory.
    void copy_put(Table table, ByteView key, ByteView head, ByteView tail);
    // `erased`: the entry that memory held.
    void note_erase(Table table, ByteView key, std::optional<memory::Entry> erased, Noting noting);
    void note_clear(Table table);

    // Remembers that a key which memory lacks does not exist, at least until the files say so too.
    void note_absent(Table table, ByteView key);
    [[nodiscard]] bool is_absent(Table table, ByteView key) const;
    void forget_absent(Table table);
    // The same for a key of kCurrent that the files lack. These may be forgotten at any time.
    void note_not_found(ByteView key);
    void forget_not_found(std::uint64_t above_bytes);
    // Whether the files hold rows of the table that mean nothing any more.
    [[nodiscard]] bool is_cleared(Table table) const;

    // ---- passing rows, all of kCurrent ----

    // Whether the open period has fetched at most `bytes` more than it has written.
    [[nodiscard]] bool may_fetch_passing(std::uint64_t bytes) const;
    // Requires: the row is as in the files, and its key is neither in memory nor absent.
    void fetch_passing(ByteView key, ByteView value);
    // Counts only for a key that memory lacks and that is not absent.
    [[nodiscard]] std::optional<ByteView> find_passing(ByteView key) const;
    void hint_passing(ByteView key) const;
    // Returns: false, with nothing done, unless the key's row was fetched and not written since.
    bool try_put_passing(ByteView key, ByteView head, ByteView tail);

    // ---- flushes ----

    // Requires: no batch is open, and no period is frozen.
    void freeze();
    [[nodiscard]] bool has_frozen() const { return frozen_ != nullptr; }
    // Copies some listed rows of the frozen period. Returns: whether there are more.
    bool gather_some();
    // Requires: all are gathered.
    [[nodiscard]] sorted::Flush frozen_flush();
    // The files have it now.
    void drop_frozen() { frozen_.reset(); }

    // ---- readers ----

    // Whether anything but kMeta was listed that the files lack.
    [[nodiscard]] bool has_listed() const;
    [[nodiscard]] bool has_listed_since_freeze() const { return open_->has_listed; }
    // Requires: not has_listed().
    [[nodiscard]] Layers layers(Table table);
    // False: the files have this row of kCurrent. It is true of a few such rows too.
    [[nodiscard]] bool may_be_changed(const memory::Entry& entry) const;

    // ---- sizes; rows of kMeta do not count, since history passes through them ----

    struct Sizes {
        std::uint64_t changed = 0;  // what a flush would hold
        std::uint64_t own = 0;      // memory beside the tables
    };
    [[nodiscard]] Sizes open_sizes() const { return sizes_of(*open_); }
    [[nodiscard]] Sizes frozen_sizes() const { return has_frozen() ? sizes_of(*frozen_) : Sizes(); }
    // What kMeta has lost in the open period, and the files still hold.
    [[nodiscard]] std::uint64_t shrunk_meta_bytes() const {
        return open_->tables.front().shrunk_bytes();
    }
    // By every put of the open period.
    [[nodiscard]] std::uint64_t written_bytes() const { return open_->written_bytes; }
    // The part of those that came since the last note_commit().
    [[nodiscard]] std::uint64_t uncommitted_bytes() const {
        return open_->written_bytes - open_->committed_bytes;
    }
    void note_commit() { open_->committed_bytes = open_->written_bytes; }

private:
    struct OfTable {
        [[nodiscard]] std::uint64_t shrunk_bytes() const {
            return removed_bytes > added_bytes ? removed_bytes - added_bytes : 0;
        }

        Journal journal;
        std::deque<Bytes> list;    // chunks of keys, each behind its length
        std::size_t gathered = 0;  // bytes of the first chunk
        std::uint64_t list_bytes = 0;
        std::uint64_t listed_row_bytes = 0;
        std::uint64_t added_bytes = 0;    // of rows that were put
        std::uint64_t removed_bytes = 0;  // of rows that were replaced or erased, where known
        std::shared_ptr<memory::MemoryTable> listed_in;  // once frozen, since it may be cleared
        std::unique_ptr<memory::MemoryTable> absent;
        Journal fetched;
        RowIndex passing;  // over `fetched` and `journal`
        bool is_cleared = false;
    };
    struct Period {
        std::array<OfTable, kTableCount> tables;
        std::unique_ptr<memory::MemoryTable> not_found;
        std::uint8_t listed_mark = 0;
        std::uint8_t number_marks = 0;
        bool has_listed = false;
        std::uint64_t written_bytes = 0;
        std::uint64_t committed_bytes = 0;  // of those
        Index applied;                      // once frozen

        [[nodiscard]] OfTable& of(Table table) { return tables[static_cast<std::size_t>(table)]; }
    };

    void open_period();
    [[nodiscard]] bool has_passing() const;
    [[nodiscard]] const char* find_passing_row(std::uint64_t hash, ByteView key) const;
    void add_key(std::unique_ptr<memory::MemoryTable>& keys, ByteView key);
    void note_first_overwrite(const memory::Entry& old, std::size_t value_size);
    void leave_list(Table table, const memory::Entry& entry);
    bool gather_some(OfTable& changes) const;
    [[nodiscard]] static Sizes sizes_of(const Period& period);

    memory::TableSet& tables_;
    memory::EpochDomain absent_epochs_;  // never has a reader
    std::uint64_t period_count_ = 0;
    std::unique_ptr<Period> open_;
    std::unique_ptr<Period> frozen_;
};

}  // namespace kvstore::storage::tiered
