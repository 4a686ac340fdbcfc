// The deterministic state machine of a strong shard, over the tables of an engine.
//
//     kCurrent  key                               -> record
//     kLog      revision (BE64) + number (BE32)   -> change: kind, key, record
//     kIndex    key (escaped) + ~revision (BE64)  -> put or delete, number in the log
//     kExpiry   expires_at_ms (BE64) + key        -> empty
//     kLookup   index id + entry                  -> key (table/index_states.h)
//     kMeta     "shard"                           -> ShardState
//               "clock"                           -> its clock_ahead_ms, where that was ever said
//               "hidden"                          -> its HiddenCounts, where it ever had pages
//               "cleared"...                      -> deletes of all records that are being swept
//               "split"                           -> an announced split, or the close (split/)
//               "indexes"                         -> IndexStates
//               "filed"                           -> the revision after which history is in files
//               "~"...                            -> the ledger (ledger/ledger.h)
//               "history"...                      -> of those files (storage/history/catalog.h)
//
// From level 2 on, history goes to files (past.h). Below it, and on an engine without files,
// kLog and kIndex are written while history is kept, and reach back to compacted_revision:
// what a record was before that is kept in kIndex only where it has changed since (a base, see
// docs/internals/mvcc.md), and in kCurrent where it has not. So history costs memory for what
// changes, and none for what stays.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "mvcc/apply/long_delete.h"
#include "mvcc/bundle.h"
#include "mvcc/change.h"
#include "mvcc/command.h"
#include "mvcc/record.h"
#include "mvcc/scan_request.h"
#include "mvcc/shard_state.h"
#include "mvcc/split/read_sampler.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

namespace internal {
class Applier;
}  // namespace internal

class PublishedState;
struct Ledger;
struct ShardCache;
struct SplitState;
struct SweepSlice;

struct ExpiryScan;

struct ExpiredKey {
    Bytes key;
    Revision mod_revision;
};

// A key whose end a client named as a date.
struct DatedKey {
    Bytes key;
    Revision mod_revision;
    std::uint64_t expires_at_ms = 0;  // by the shard's time
    std::uint64_t wall_ms = 0;        // the date
};

// Some of them, in the order of their ends.
struct DatedKeys {
    std::vector<DatedKey> keys;
    Bytes next;  // where to go on; empty: these were the last
};

// Lifetime   Owned by its group, over an engine that outlives it.
// Runs on    The core of its group.
// Never      Decides by anything but the command and its own state.
//
// Invariants
//   revision rises by one with every command that changes anything
//   the state in kMeta and the records are of the same applied index
class Shard {
public:
    // Requires: `engine` is open. `history_ms` is for a shard that has no state yet.
    // Errors: kCorruption when the stored state cannot be read, or is newer than the engine's
    //         applied index (entries would be applied twice). kUnimplemented: the shard is at a
    //         level that this program does not understand. kIoError.
    static async::Task<Result<std::unique_ptr<Shard>>> open(storage::Engine* engine,
                                                            std::uint64_t history_ms);

    Shard(const Shard&) = delete;
    Shard& operator=(const Shard&) = delete;
    ~Shard();

    // ---- apply: in log order, each index once ----

    // Applies one command or bundle. Its effects are seen at once; they are durable as the engine says, with
    // the next finish_batch(). One that needs a higher level than the shard has does nothing, on
    // any replica, whether or not the program there could read it; `sink` is told so.
    // `sink` may be null.
    // Errors: kCorruption (not a command, or an unreadable record), kIoError, kUnimplemented (the
    //         shard rises to a level that this program does not understand): this replica must be
    //         quarantined; `sink` may have been told a part. Every later call that writes gives the
    //         same error, so that nothing of the open batch becomes durable.
    Status apply(Index index, ByteView encoded, ApplySink* sink);
    // The same for a bundle whose records are too large to be prefetched together. All its commands
    // are left to apply_slice().
    Status begin_bundle(Index index, ByteView encoded, ApplySink* sink);
    // As apply() for one operation that was never encoded, since no log has to hold it.
    // Requires: its views are not bytes of the engine, and within the limits of a command.
    Status apply(Index index, Version stamp, const Operation& operation, ApplySink* sink);

    // From now on, an encoded command that only deletes a range is left unfinished by apply() where
    // that is longer than a slice or needs the disk. Its sink is told when it ends. Meanwhile point
    // reads go on; nothing may be applied or committed, and no view taken.
    // A bundle pauses in the same way between two of its commands, once it has written a slice's
    // bytes or the history files are behind.
    void delete_in_slices(storage::SliceBounds bounds);
    [[nodiscard]] bool is_in_command() const { return long_delete_ || paused_bundle_; }
    // Inside the outcome of a bundled command: how many follow it in its bundle. Otherwise 0, unless
    // the bundle has paused.
    [[nodiscard]] std::size_t bundled_commands_left() const { return bundled_left_; }
    // Requires: is_in_command(). Errors: as apply(); the command is never finished then.
    async::Task<Status> apply_slice();

    // The revision of the first change to come.
    // Requires: nothing was ever applied.
    void begin_at(Revision first);
    // Raises the revision to `revision` and drops the history. No log entry records this.
    // Requires: it is higher than the current one, and this is the shard's only replica.
    void skip_to(Revision revision);
    // An entry without a command.
    void apply_nothing(Index index);
    // The same for a leader's first entry.
    void apply_new_leader(Index index);

    // Ends a batch of applied commands: they become atomic in the engine.
    // Requires: not is_in_command(), unless that has failed.
    // Errors: as Engine::commit(). kUnavailable: call finish_batch_when_ready(). That of apply(),
    //         where it failed.
    Status finish_batch();
    async::Task<Status> finish_batch_when_ready();
    // Whether the open batch should end before the next command. A short command such as APPEND can
    // write a long value, and an engine that evicts holds a copy of each until the next cut.
    [[nodiscard]] bool is_batch_full() const;
    // Whether the open batch is small, and nothing waits for its end.
    [[nodiscard]] bool can_extend_batch() const;
    // The history files are far behind. The batch counts as full, also when it has ended, until
    // finish_batch_when_ready() has waited for them.
    [[nodiscard]] bool is_history_behind() const;

    // ---- reads at the newest state ----

    // The record of `key`, if it has not expired at `now_ms`. Views last until the next call on the
    // shard or the end of the turn. kMustWait also where the record is unreadable, which load()
    // names, or locked for writing, which load() ignores.
    storage::Lookup find(ByteView key, std::uint64_t now_ms, Record* record);
    // As find() for a run of keys, but it also shows expired records. Nullopt: absent.
    // Returns: for how many of the first keys it has an answer.
    std::size_t find_all(std::span<const ByteView> keys, std::span<std::optional<Record>> records);
    // For a key of which find() answers kMustWait. `*stored` holds the bytes that the record views.
    async::Task<Result<std::optional<Record>>> load(Bytes key, std::uint64_t now_ms, Bytes* stored);
    // Rows of kCurrent with a lower mod_revision are deleted and wait for the sweep. Code that
    // reads the table itself must skip them.
    [[nodiscard]] Revision cleared_below() const;

    [[nodiscard]] const Ledger& ledger() const { return *ledger_; }
    // As of the last whole command.
    [[nodiscard]] const ShardState& state() const {
        return long_delete_ ? long_delete_->before : state_;
    }
    // As of applied_index(), for comparing replicas. It lacks the commands of a paused bundle.
    [[nodiscard]] const ShardState& applied_state() const {
        return paused_bundle_ ? paused_bundle_->before : state();
    }
    // That point reads show. They see all of a long delete from its first change on.
    [[nodiscard]] Revision shown_revision() const { return state_.revision; }
    // Whether the shard takes a command that needs `level` (level_of()). A leader proposes no
    // other: a member of an older version would take it for damage.
    [[nodiscard]] bool allows(Level level) const { return level <= state_.level; }
    [[nodiscard]] storage::Engine& engine() { return engine_; }
    // The last index given to apply() or apply_nothing().
    [[nodiscard]] Index applied_index() const { return applied_; }

    // The revision after which history stands in files; 0: the tables hold none. Nullopt: they
    // hold all of it.
    [[nodiscard]] std::optional<Revision> filed_after() const;
    // The oldest revision that this replica can show: the compacted one, or a later one where it
    // has given history up.
    [[nodiscard]] Revision retained_from() const;

    // Keeps `published` up to date from now on; null: none any more.
    // Requires: no call that applies is under way.
    void publish_to(PublishedState* published);

    // Records that have expired and went, here and since this object was made.
    [[nodiscard]] std::uint64_t expired_count() const;
    // Of the announcement, or of the close.
    [[nodiscard]] const std::optional<SplitState>& split_state() const;
    // It sees find() and find_all().
    [[nodiscard]] ReadSampler& reads() { return reads_; }

    // Null unless the shard is a cache. Writes keep its usage up to date.
    [[nodiscard]] ShardCache* cache() const;
    void set_cache(std::shared_ptr<ShardCache> cache);

    // A view for the functions below, also within a batch: one that is taken from the engine there
    // shows records that are newer than the state beside them.
    [[nodiscard]] std::unique_ptr<storage::View> view();

    // ---- reads over a view: may run where the view may (View's contract) ----
    // They know the past as far as the tables hold it. Past (past.h) knows all of it.

    // Expired records are hidden in the newest state only; as of a revision the log decides.
    // Errors: kCompacted, kFutureRevision, kUnimplemented (needs files), kCorruption, kIoError.
    static Result<ScanPage> scan(storage::View* view, const ScanRequest& request);
    // Changes from revision `from` on, about `bytes_max` of them (at least one revision), in order,
    // whole revisions only. Empty when `from` is still to come.
    // Errors: kCompacted (`from` is at or below the compacted revision), kCorruption, kIoError;
    //         kUnavailable: `from` deleted all records, and the sweep has not logged them all yet.
    static Result<std::vector<Change>> changes(storage::View* view,
                                               Revision from,
                                               std::size_t bytes_max);
    // Counts records, recomputes the digest and checks every table against the others.
    // Errors: kCorruption with the key (escaped) and what is wrong.
    static Status verify(storage::View* view);

    // ---- what a leader proposes by itself ----

    // No timer (programs/field_timers.h) is below it. Writes lower it, and scans raise it.
    [[nodiscard]] Bytes& timer_floor();
    // Up to `count_max` records that have expired at `now_ms`, oldest first; fewer of large ones.
    // Behind them come pages whose drop marker has expired, and markers that have no pages left.
    // With `scan`, it leaves out what only the source of a link may remove.
    static Result<std::vector<ExpiredKey>> expired(storage::View* view,
                                                   std::uint64_t now_ms,
                                                   std::size_t count_max,
                                                   ExpiryScan* scan = nullptr);
    // Keys whose end was named as a date, among about `count_max` that expire, from `from` on.
    static Result<DatedKeys> dated(storage::View* view, ByteView from, std::size_t count_max);
    // The newest revision whose change is older than `before_ms`; nullopt: none is that old.
    static Result<std::optional<Revision>> revision_before(storage::View* view,
                                                           std::uint64_t before_ms);

    // ---- the sweep: removes compacted history and cleared records, a slice at a time ----
    // It is not part of the logged state: reads find the same before, between and after.

    [[nodiscard]] bool has_compaction_due() const {
        return state_.history_ms != 0 && state_.compacted_revision > swept_ && !filed_after();
    }
    [[nodiscard]] bool has_sweep_due() const {
        return has_compaction_due() || cleared_below() != Revision();
    }
    // Begins a slice of about `count_max` rows. Commands may be applied until it is written.
    // Requires: has_sweep_due(), and the slice before it is written.
    [[nodiscard]] std::shared_ptr<SweepSlice> begin_sweep(std::size_t count_max);
    // Reads what the slice needs, from a view that was taken right after begin_sweep().
    // Errors: kCorruption, kIoError.
    static Status plan_sweep(storage::View* view, SweepSlice* slice);
    // Hands the slice back. The next finish_batch() writes it, unless its plan failed.
    void end_sweep(std::shared_ptr<SweepSlice> slice);
    [[nodiscard]] bool has_sweep_unwritten() const { return unwritten_ != nullptr; }
    // Plans one slice and writes it into the open batch. Blocks where the engine's views do.
    // Errors: kCorruption, kIoError.
    Status sweep_compacted(std::size_t count_max);

private:
    struct OnlyByOpen {
        explicit OnlyByOpen() = default;
    };

public:
    Shard(OnlyByOpen, storage::Engine& engine, const ShardState& state, Index applied);

private:
    struct PausedBundle {
        ShardState before;
        Index index;
        ApplySink* sink = nullptr;
        BundleReader reader;        // views `bytes`
        std::size_t count_max = 0;  // of commands in the next slice
        Bytes bytes{};
    };

    // ---- apply_bundle.cc ----
    Status apply_bundle(Index index, ByteView encoded, ApplySink* sink, std::size_t count_max);
    Status apply_commands(BundleReader& reader, ApplySink* sink, std::size_t count_max);
    Result<std::size_t> apply_run(BundleReader& reader,
                                  ApplySink* sink,
                                  std::size_t count,
                                  std::uint64_t bytes_end);
    async::Task<Status> apply_bundle_slice();

    // Returns: whether the shard is superseded, and has refused the command or bundle for that.
    bool refuse_if_superseded(ByteView encoded, ApplySink* sink) const;
    // Puts the state and the ledger's deferred rows beside the records of the open batch.
    void store_state();
    Status write_sweep();
    Status note_commit(Status committed);
    Status fail(Status failure);
    Status note_applied(Index index, const Status& applied);
    [[nodiscard]] bool is_being_deleted(ByteView key) const;

    storage::Engine& engine_;
    ShardState state_;
    Index applied_;
    Revision swept_;                 // of compaction: everything at and below is gone
    Bytes sweep_from_;               // the log key at which the next slice begins
    HiddenCounts stored_hidden_;     // in kMeta
    bool stored_ = true;             // kMeta has state_
    bool is_engine_behind_ = false;  // said its last commit
    Status failure_;                 // of apply() or the sweep; final
    std::unique_ptr<Ledger> ledger_;
    std::unique_ptr<internal::Applier> applier_;
    ReadSampler reads_;
    std::optional<LongDelete> long_delete_;
    std::unique_ptr<PausedBundle> paused_bundle_;
    std::size_t bundled_left_ = 0;
    std::uint64_t committed_bytes_ = 0;  // of the values written before the open batch
    std::shared_ptr<SweepSlice> unwritten_;
    Bytes clear_from_;  // the key at which the next slice of cleared records begins
    bool is_sweeping_clearing_ = false;  // the kind of the last slice
};

}  // namespace kvstore::mvcc
