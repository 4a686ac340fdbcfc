// The engine of one shard replica: ordered tables of bytes, written by one core in batches that are
// atomic with the applied index.
//
// An engine keeps no log of its own. It is brought up to date after a crash by applying again, from
// the write-ahead log, every entry above durable_index(); entries at or below applied_index() are
// never applied twice.
//
// tiered/ implements it; engines.h opens one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/status.h"
#include "storage/row_bounds.h"
#include "storage/splice.h"

namespace kvstore::storage {

class ChangeLog;

// Each table is an ordered space of keys of its own. What they hold is mvcc's business. Point reads
// go to kCurrent, and kMeta is always in memory.
enum class Table : std::uint8_t {
    kMeta,     // a few small facts about the shard
    kCurrent,  // key -> newest record
    kLog,      // revision -> change
    kIndex,    // key and revision -> presence
    kExpiry,   // expiry time and key -> nothing
    kLookup,   // entry of a secondary index -> key
    // No table: parts of history files, in a state for another replica (ChangeLog::with_files()).
    kHistory,
};
inline constexpr std::size_t kTableCount = 6;

// Rows of kMeta with this prefix may be many. A view need not show them: see visit_ledger().
inline constexpr ByteView kLedgerPrefix = "~";

// A run is a few keys that are looked up together, so that their cache misses overlap.
inline constexpr std::size_t kRunKeysMax = 16;

enum class Lookup : std::uint8_t {
    kFound,
    kAbsent,
    kMustWait,  // not known without a wait: ask an engine with load() or a view
};

// A place in one table of a view. Blocks where the view does.
class Cursor {
public:
    virtual ~Cursor() = default;

    // To the first entry at or after `key`; seek("") is the first of all.
    virtual void seek(ByteView key) = 0;
    // To the last entry before `key`.
    virtual void seek_before(ByteView key) = 0;
    virtual void seek_to_last() = 0;

    // Requires: valid().
    virtual void next() = 0;
    virtual void previous() = 0;

    // False at either end, and after an error: ask status() then.
    [[nodiscard]] virtual bool valid() const = 0;
    // Requires: valid(). Views last until the cursor moves.
    [[nodiscard]] virtual ByteView key() const = 0;
    [[nodiscard]] virtual ByteView value() const = 0;
    // The row hides an older one and has no value. No cursor of a view shows such rows.
    [[nodiscard]] virtual bool is_erased() const { return false; }

    // Errors: kCorruption, kIoError.
    [[nodiscard]] virtual Status status() const = 0;
};

// The tables as they stood at one moment.
//
// Runs on   Where Engine::view_blocks() was true at its creation: one thread of any kind at a time,
//           and it may block on the disk. Otherwise the engine's core, without suspending between
//           its creation and its end, since the next write invalidates it (asserted).
class View {
public:
    virtual ~View() = default;

    // Returns: whether `key` exists; `*value` is set then, and lasts until the next call.
    // Errors:  kCorruption, kIoError.
    virtual Result<bool> find(Table table, ByteView key, ByteView* value) = 0;

    [[nodiscard]] virtual std::unique_ptr<Cursor> cursor(Table table) const = 0;
    // False: it is read on the engine's core.
    [[nodiscard]] virtual bool may_block() const { return true; }
};

// Rows of a consistent state, in table order and key order; for snapshots to files and to peers.
// Writes go on while it is read.
//
// Lifetime  Ends before its engine is closed.
// Runs on   The engine's core.
class SnapshotSource {
public:
    struct Row {
        Table table;
        Bytes key;
        Bytes value;
    };

    virtual ~SnapshotSource() = default;

    // The index whose effects, and all before it, the rows show.
    [[nodiscard]] virtual Index applied_index() const = 0;

    // The next rows, about `bytes_max` of them; empty at the end.
    // Errors: kCorruption, kIoError. kUnavailable: the rows have left memory; take another source.
    virtual async::Task<Result<std::vector<Row>>> next(std::size_t bytes_max) = 0;
};

// Reads single rows of kCurrent on another core than the engine's, without a lock. It sees what was
// put, committed or not.
//
// Lifetime  Made on the engine's core; ends before the engine is closed.
// Runs on   One core at a time, any.
class PointReader {
public:
    virtual ~PointReader() = default;

    // With kFound, `*value` is a copy of the value. With kMustWait, ask the engine's core.
    virtual Lookup find(ByteView key, Bytes* value) = 0;
    // As Engine::hint().
    virtual void hint(ByteView key) = 0;
};

struct SliceBounds {
    std::size_t count_max = 1024;
    std::size_t bytes_max = 4U << 20U;  // of keys and values
};

// The first keys of a range.
struct KeySlice {
    std::vector<Bytes> keys;
    bool has_more = false;
};

// Of kCurrent. `values` may be null. Errors: kCorruption, kIoError.
Result<KeySlice> read_slice(
    const View& view, ByteView from, ByteView to, SliceBounds bounds, std::vector<Bytes>* values);

// Engine::visit_ledger() over a view that shows those rows.
Status visit_ledger_in(const View& view, Callback<Status(ByteView key, ByteView value)>& visitor);

struct EngineStatistics {
    std::uint64_t key_count = 0;     // of kCurrent; an estimate where rows were evicted
    std::uint64_t memory_bytes = 0;  // held in memory for this shard
    std::uint64_t disk_bytes = 0;    // with history_bytes
    std::uint64_t history_bytes = 0;
    std::uint64_t load_count = 0;           // reads that had to go to the disk
    std::uint64_t blocking_read_count = 0;  // reads that blocked the core (see find_blocking)
    std::uint64_t compaction_count = 0;
    std::uint64_t compaction_nanoseconds = 0;
    // Of the sorted files, and of the changes that wait for a cut. Without history.
    std::uint64_t data_bytes = 0;
    bool has_foreign_rows = false;  // the files still hold rows outside the RowBounds
};

// The share, from 0 to 1, that the fullest table uses of the size that the engine can address.
struct TableFill {
    double records = 0;  // kCurrent, kExpiry, kLookup
    double history = 0;  // kLog, kIndex
};

// The first state of an engine that begins with a part of another one's rows.
struct FirstState {
    Index applied;
    RowBounds bounds;
    std::vector<std::pair<Bytes, Bytes>> meta;  // all rows of kMeta
};

// Whether a commit only asks to wait, and has lost nothing.
[[nodiscard]] inline bool lacks_room(const Status& committed) {
    return committed.code() == Code::kUnavailable || committed.code() == Code::kDiskFull;
}

// Lifetime  Owned by its shard replica. close() before destruction.
// Runs on   One core, but for what says otherwise.
// Never     Serves bytes that failed their checksum.
class Engine {
public:
    virtual ~Engine() = default;

    // ---- reads: what was put is seen at once, before commit ----

    // Never blocks. `*value` lasts until the next call on this engine or the end of the turn.
    virtual Lookup find(Table table, ByteView key, ByteView* value) = 0;

    // Says that `key` will soon be looked up or written, so that memory can fetch it meanwhile. For
    // a batch: hint at all keys, then touch the first.
    virtual void hint(Table /*table*/, ByteView /*key*/) {}
    // The same, faster, for a run of keys of kCurrent that find() will be asked for in this order.
    virtual void hint_all(std::span<const ByteView> /*keys*/) {}
    // As find() for a run of keys of kCurrent, from memory alone. An absent key gets a null view.
    // Returns: for how many of the first keys it has an answer.
    virtual std::size_t find_all(std::span<const ByteView> /*keys*/,
                                 std::span<ByteView> /*values*/) {
        return 0;
    }

    // Reads from the disk off the core. Sees what was committed before the call.
    // Errors: kCorruption, kIoError.
    virtual async::Task<Result<std::optional<Bytes>>> load(Table table, Bytes key) = 0;

    // True when find() would not answer kMustWait for any key of kCurrent now: prefetch() has
    // nothing to do.
    [[nodiscard]] virtual bool is_resident() const = 0;
    // While rows are held, an engine that was resident may cease to say so, but find() still
    // answers. It evicts nothing below twice its budget; above that, find() and views may block.
    virtual void hold_rows(bool /*are_held*/) {}
    [[nodiscard]] virtual bool holds_rows() const { return false; }

    // Brings the records of these keys of kCurrent to where find() sees them, at least until the
    // next commit or the end of the turn, so that applying commands does not block.
    // Errors: kTooLarge: those on the disk have more than `bytes_max`; none was brought.
    //         kCorruption, kIoError.
    virtual async::Task<Status> prefetch(std::vector<Bytes> keys, std::size_t bytes_max) = 0;
    // The same for records that are about to be replaced, and that nobody may read for long.
    virtual async::Task<Status> prefetch_to_write(std::vector<Bytes> keys, std::size_t bytes_max) {
        return prefetch(std::move(keys), bytes_max);
    }

    // The first keys of a range of kCurrent, as in erase_range(), with their records brought as by
    // prefetch(). There is at least one, unless the range is empty.
    // Requires: kCurrent is not written until it returns.
    // Errors:   kCorruption, kIoError.
    virtual async::Task<Result<KeySlice>> prefetch_range(Bytes from, Bytes to, SliceBounds bounds);

    // As find(), and blocks the core on the disk where it must (counted): the last resort of apply
    // when a prefetched record was dropped again.
    // Errors: kCorruption, kIoError.
    virtual Result<bool> find_blocking(Table table, ByteView key, ByteView* value) = 0;

    // Null where only the engine's own core can read it.
    [[nodiscard]] virtual std::unique_ptr<PointReader> add_reader() { return nullptr; }

    // A view of everything committed and put so far.
    [[nodiscard]] virtual std::unique_ptr<View> view() = 0;
    [[nodiscard]] virtual bool view_blocks() const = 0;

    // Shows the rows under kLedgerPrefix in order, until the visitor fails. Never blocks.
    using RowVisitor = Callback<Status(ByteView key, ByteView value)>;
    virtual Status visit_ledger(RowVisitor visitor);

    // ---- writes: atomic from one commit to the next ----

    // The value is `head` followed by `tail`.
    virtual void put(Table table, ByteView key, ByteView head, ByteView tail) = 0;
    void put(Table table, ByteView key, ByteView value) { put(table, key, value, {}); }
    // As put() into kCurrent. Right after a find() of `key` it may overwrite the old value in place.
    // Requires: `head` and `tail` are not bytes of the engine.
    virtual void replace(ByteView key, ByteView head, ByteView tail) {
        put(Table::kCurrent, key, head, tail);
    }
    // Whether patch() can give `size` bytes to the row of kCurrent that find() has just returned.
    [[nodiscard]] virtual bool can_patch(ByteView /*key*/, std::size_t /*size*/) const {
        return false;
    }
    // Overwrites the row's first bytes with `head`, and changes what follows them by the splices.
    // It takes the time of those bytes alone. The row stays where find() has shown it.
    // Requires: can_patch(), and kCurrent was not used since. The splices keep all offsets.
    virtual void patch(ByteView /*key*/, ByteView /*head*/, Splices /*splices*/) {}
    virtual void erase(Table table, ByteView key) = 0;
    // Everything from `from` (inclusive) to `to` (exclusive; empty: to the end). Takes time in
    // proportion to what it removes, but for a whole table, which is let go at once.
    virtual void erase_range(Table table, ByteView from, ByteView to) = 0;

    // Ends the batch: everything since the last commit is there with `applied`, or none of it,
    // after any crash. The engine may make it durable at any time from now on.
    // Errors: kUnavailable, kDiskFull: too much waits to be written, or finds no room. Nothing is
    //           lost; apply no more until commit_when_ready() has succeeded.
    //         kIoError, kCorruption: this replica must not be used any more.
    virtual Status commit(Index applied) = 0;
    virtual async::Task<Status> commit_when_ready(Index applied) = 0;
    // Opens a batch, as a write does, for a command that only adds to changes().
    virtual void open_batch() {}
    // Budgets are checked only at commits, so a batch is not extended once it has this size.
    static constexpr std::uint64_t kExtendedBatchBytesMax = 64U << 10U;
    // Whether the open batch may go on for a few more turns: nothing waits for its commit.
    [[nodiscard]] virtual bool can_extend_batch() const { return false; }

    // The files of changes in the engine's folder. Null: it has no folder.
    [[nodiscard]] virtual ChangeLog* changes() { return nullptr; }

    // ---- durability ----

    [[nodiscard]] virtual Index applied_index() const = 0;
    // The log up to here is no longer needed by this engine.
    [[nodiscard]] virtual Index durable_index() const = 0;

    // Makes everything that was committed at the call durable without the log. Writes go on
    // meanwhile. An open batch has to end first.
    // Errors: kDiskFull, kIoError, kUnavailable: nothing is lost, the log is still needed.
    virtual async::Task<Status> persist() = 0;

    // Repeats what failed, and yields memory to other engines. About once a second.
    virtual void tend() {}

    // Requires: no batch is open.
    [[nodiscard]] virtual std::unique_ptr<SnapshotSource> snapshot_source() = 0;

    // Fills an empty folder with an engine that has the records, expiry and lookup rows of the last
    // persist() within the bounds, and no history. It shares the files instead of copying rows.
    // Errors: kUnimplemented: this engine has no sorted files. kDiskFull, kIoError, kCorruption,
    //         kUnavailable. The folder is then incomplete.
    virtual async::Task<Status> link_into(std::string /*directory*/,
                                          ShardId /*shard*/,
                                          const FirstState* /*state*/) {
        co_return Status(Code::kUnimplemented, "the engine has no sorted files");
    }
    // Its rows are hardly read from now on, so an engine that evicts leaves its memory to others.
    virtual void give_up_memory() {}
    // Reads everything stored and checks it. Errors: kCorruption with the place.
    virtual async::Task<Status> verify() = 0;
    // Gives back space that deleted data holds.
    // Errors: kDiskFull, kCorruption, kIoError; kUnavailable: it was cancelled.
    virtual async::Task<Status> compact() = 0;
    // As persist() and compact(), until no file holds a row that was erased or replaced before.
    // Errors: those of both; kUnavailable also where a read keeps such rows for long.
    virtual async::Task<Status> scrub() { return compact(); }
    // Ends a compact() under way soon. close() does so too.
    virtual void cancel_compaction() {}

    [[nodiscard]] virtual EngineStatistics statistics() const = 0;
    // Cheap, and allowed after close(). Zero for an engine without such a bound.
    [[nodiscard]] virtual TableFill fill() const { return {}; }

    // Ends background work. Nothing may be called after it but statistics() and the destructor.
    virtual async::Task<Status> close() = 0;
};

}  // namespace kvstore::storage
