// Changes to single records, with all that hangs on them: revision, counts, digest, expiry table,
// log and index. The operations above it decide what to write; how it is written stands here.
#pragma once

#include <cstdint>
#include <memory>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/hlc.h"
#include "base/status.h"
#include "mvcc/apply/internal/filed_history.h"
#include "mvcc/apply/internal/kept_records.h"
#include "mvcc/apply/internal/large_hashes.h"
#include "mvcc/apply/internal/sweep_slice.h"
#include "mvcc/cache/shard_cache.h"
#include "mvcc/cost/cold_rows.h"
#include "mvcc/cost/deferred_values.h"
#include "mvcc/internal/clearing.h"
#include "mvcc/internal/key_operations.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/link/stamp_writer.h"
#include "mvcc/published_state.h"
#include "mvcc/record.h"
#include "mvcc/shard_state.h"
#include "mvcc/split/split_tracker.h"
#include "mvcc/table/index_writer.h"
#include "storage/engine.h"

namespace kvstore::mvcc::internal {

// Lifetime   Owned by the shard's Applier.
// Runs on    The core of its group.
//
// Invariants
//   the digest, the counts, the expiry table and the indexes agree with kCurrent between any two
//     calls, apart from deferred values and postponed hashes
//   every change of a command has the command's one revision; the log numbers them from 0
//   when the header of a collection with pages goes, its drop marker is written
//   a hash has a timer exactly if its header has a deadline
class RecordWriter final : public RecordStore {
public:
    RecordWriter(storage::Engine& engine, ShardState& state, Ledger& ledger)
        : engine_(engine), state_(state), ledger_(ledger), history_(engine, state) {}
    virtual ~RecordWriter() = default;

    // Begins a command: its time is `stamp`, raised above the last command's where it is not.
    void begin_command(Version stamp);

    [[nodiscard]] Version stamp() const { return state_.last_stamp; }
    [[nodiscard]] std::uint64_t now_ms() const override { return now_ms_; }
    // Whether the command has changed any record so far.
    [[nodiscard]] bool has_changed() const { return changed_; }

    // Finds the record of `key`. A cleared one is removed and counts as absent.
    // Errors: kCorruption, kIoError.
    Status look_up(ByteView key, Found& found) override;

    // Stores value, kind, expiry and lease of `record` at `key`; the rest of the record follows
    // from `old` and the command.
    // Requires: `old` was looked up at `key` since its last change. `key` and the value are not
    //           bytes of the engine.
    // NOLINTNEXTLINE(google-default-arguments): the base class has no other default
    void put(ByteView key, const Found& old, Record record, Change::Cause cause = {}) override;
    // Only large values are patched, and only from kPatchLevel on.
    bool put_spliced(ByteView key,
                     const Found& old,
                     const Record& record,
                     storage::Splices splices,
                     Change::Cause cause) override;
    // Applies a whole command that is a plain put, and tells `sink`, which may be null.
    // Requires: no key is locked. Errors: as look_up().
    Status apply_put(Version stamp, ByteView key, ByteView value, ApplySink* sink);
    // Removes what was found at `key`.
    // Requires: as put(), and old.exists. `kind` is kDelete or kExpire.
    // NOLINTNEXTLINE(google-default-arguments): as put()
    void erase(ByteView key,
               const Found& old,
               Change::Kind kind,
               Change::Cause cause = {}) override;
    // Deletes all records at once. With history that is a clearing (clearing.h).
    // Requires: there are records. With history, none is of the command's own revision.
    void erase_all();
    void skip_drop_markers(bool skips) { skips_drop_markers_ = skips; }

    // ---- commands that rewrite keys (cost/deferred_values.h) ----
    // From now on, values are deferred once the command has overwritten too much of its own.
    void begin_merging();
    void allow_overwriting(std::size_t bytes) { overwritten_bytes_max_ += bytes; }
    // Stores the deferred values, and defers no more.
    void end_merging();
    // The same, and completes the digest. Errors: as look_up().
    Status finish_operations();
    Bytes* find_buffer(ByteView key) override;

    // ---- a restore; both require a shard without history ----
    // Stores `record` as it is, and takes no revision. Requires: nothing was found at `key`.
    void load(ByteView key, const Found& nothing, const Record& record);
    // The command takes this revision. Requires: it is above the shard's.
    void jump_to(Revision revision);

    // ---- transactions over shards ----
    // Puts and erasures go to `kept` from now on, and change nothing else. Null: not any more.
    void keep_in(KeptRecords* kept) { kept_ = kept; }
    [[nodiscard]] bool has_kept_too_much() const {
        return kept_ != nullptr && kept_->is_too_large();
    }
    // If the command changes anything, its history begins with this txn::Mark.
    void mark_changes(Bytes mark) { mark_ = std::move(mark); }

    // ---- readers on other cores ----
    // Requires: the rows are hidden.
    void publish_locks() {
        if (published_ != nullptr) {
            published_->set_locks(ledger_.parts.filter());
        }
    }
    void publish_to(PublishedState* published);
    // Keeps them away until the next publish().
    void hide_rows() {
        if (published_ != nullptr) {
            published_->hide_rows();
        }
    }
    // Shows them the state between two commands.
    void publish() {
        if (published_ != nullptr) {
            published_->set_key_counts(state_.key_count, state_.expiring_key_count);
            published_->set_history_ms(state_.history_ms);
            if (!state_.is_closed() && !state_.is_superseded) {
                published_->show_rows(clearings_.cleared_below());
            }
        }
    }

    [[nodiscard]] Bytes& timer_floor() { return timer_floor_; }

    [[nodiscard]] ShardCache* cache() const { return cache_.get(); }
    void set_cache(std::shared_ptr<ShardCache> cache) { cache_ = std::move(cache); }

    [[nodiscard]] StampWriter& stamps() { return stamps_; }
    [[nodiscard]] IndexWriter& indexes() { return indexes_; }
    // Requires: `found` exists.
    void build_index(std::uint64_t id, ByteView key, const Found& found) {
        written_bytes_ += indexes_.build(id, key, found.record);
    }
    [[nodiscard]] SplitTracker& split() { return split_; }
    [[nodiscard]] FiledHistory& history() { return history_; }
    [[nodiscard]] const FiledHistory& history() const { return history_; }
    // Remembers the keys that the command puts from now on, where history goes to files.
    void collect_own_keys() { is_collecting_ = true; }
    [[nodiscard]] std::vector<Bytes> take_own_keys() { return std::exchange(own_keys_, {}); }

    [[nodiscard]] Clearings& clearings() { return clearings_; }
    // Removes cleared records that the sweep has read, except those that commands removed since.
    // Errors: kCorruption.
    Status remove_cleared(const std::vector<SweepSlice::Row>& rows);

    // Tracking remembers the old records that commands replace while a slice of the sweep is
    // planned. It ends early when whole tables go: the plan is void then.
    void begin_tracking() { is_tracking_ = true; }
    void end_tracking();
    [[nodiscard]] bool is_tracking() const { return is_tracking_; }
    [[nodiscard]] bool was_replaced(const Bytes& index_key) const {
        return replaced_.contains(index_key);
    }

    // Bytes of values that were written to any table.
    [[nodiscard]] std::uint64_t written_bytes() const { return written_bytes_; }
    // Records whose time was up when they were removed or replaced.
    [[nodiscard]] std::uint64_t expired_count() const { return expired_count_; }

    [[nodiscard]] bool keeps_history() const { return state_.history_ms != 0; }
    // From now on history is kept for `history_ms`, 0 for none: then all that was kept is let go.
    void keep_history(std::uint64_t history_ms);

private:
    // How a put changes the old value, where its caller knows that.
    struct Patch {
        storage::Splices splices;
        bool is_in_place = false;  // the record's value then views the old one in the engine
    };

    // `patch` may be null, here and below.
    void store(
        ByteView key, const Found& old, Record& record, Change::Cause cause, const Patch* patch);
    void begin_change();
    void begin_put(const Found& old, std::uint64_t old_hash);
    void end_put(ByteView key, const Found& old, const Record& record);
    void write_row(ByteView key, const Found& old, ByteView head, ByteView value);
    [[nodiscard]] bool must_defer(const Record& record, std::uint64_t overwritten_bytes) const {
        // Deferring never begins with a link's stamp row, which must follow its key in the history.
        return deferred_ != nullptr || (overwritten_bytes > overwritten_bytes_max_ && is_merging_ &&
                                        record.kind != ValueKind::kPage);
    }
    void file_mark();
    void add_put_to_history(ByteView key,
                            const Found& old,
                            const Record& record,
                            ByteView head,
                            Change::Cause cause,
                            const Patch* patch);
    // Takes `old` out of the digest, the indexes and the cache's usage, and tells the history.
    void remove_value(ByteView key, const Found& old, Change::Kind kind, Change::Cause cause);
    [[nodiscard]] bool is_own(const Found& found) const {
        return changed_ && found.record.mod_revision == state_.revision;
    }
    // Returns: whether the key has a kept or deferred record, which is then in `found`.
    bool look_up_unstored(ByteView key, Found& found);
    // Returns: whether the key exists. Errors: as look_up().
    Result<bool> find_cold(ByteView key, ByteView* stored);
    [[nodiscard]] DeferredValue* find_deferred(ByteView key);
    [[nodiscard]] Found replaced_by(ByteView key, const DeferredValue& value) const;
    void defer(ByteView key, const Found& old, Record& record, Change::Cause cause);
    // Does nothing unless the key's value is deferred.
    void store_deferred(ByteView key);
    // Whether an index or a running query needs to know of changes.
    [[nodiscard]] bool is_observed() const {
        return !ledger_.indexes.all.empty() || !ledger_.recorders.empty();
    }
    // `written` is null for a removal. Requires: the engine was not written since `old` was found.
    void observe(ByteView key, const Found& old, const Record* written);
    void count_for_split(ByteView key) {
        if (state_.announcement != 0) [[unlikely]] {
            split_.count_change(key);
        }
    }
    void count_as_hidden(const Record& record, int sign);
    // `bytes` is 0 for a removal. Requires: the record's index entries are prepared, not written.
    void count_in_cache(ByteView key, const Found& old, std::uint64_t bytes);
    void drop_pages(ByteView key, std::uint64_t id);
    Status drop_cleared(ByteView key, Found& found);
    void keep(ByteView key, const Found& old, Record record, Change::Cause cause);
    [[gnu::always_inline]] void fill_in(const Found& old, Revision revision, Record& record) const {
        record.version = state_.last_stamp;
        record.mod_revision = revision;
        record.create_revision = old.present ? old.record.create_revision : revision;
        record.version_count = old.present ? old.record.version_count + 1 : 1;
    }
    [[nodiscard]] static Record removal_of(const Found& old, Version stamp, Revision revision);
    void move_lease(ByteView key, std::uint64_t from, std::uint64_t to);
    void move_expiry(ByteView key, std::uint64_t from_ms, std::uint64_t to_ms);
    void move_timer(ByteView key, std::uint64_t from_ms, std::uint64_t to_ms);
    void keep_base(ByteView key, const Found& old);
    void track(ByteView key, const Found& old);
    Status remove_cleared(ByteView key, const Found& old, Clearing& clearing);
    void log_change(Change::Kind kind, ByteView key, const Record& record, std::uint32_t number);
    void log_removal(Change::Kind kind, ByteView key, const Found& old);
    [[nodiscard]] bool keeps_tables() const { return keeps_history() && !history_.filed_after(); }
    [[nodiscard]] bool keeps_files() const { return keeps_history() && history_.filed_after(); }
    // `old`: the record that it ends; null: none. Requires: the engine was not written since.
    [[nodiscard]] storage::history::Entry entry_of(
        std::uint8_t kind, ByteView key, ByteView head, ByteView value, const Found* old);
    void file_change(
        std::uint8_t kind, ByteView key, ByteView head, ByteView value, const Found* old);
    void file_removal(Change::Kind kind, ByteView key, const Found& old, Change::Cause cause = {});

    // ---- large values ----
    [[nodiscard]] bool is_large(ByteView value) const { return value.size() >= large_bytes_min_; }
    // What the digest has of a stored record, and what it gets for a new one.
    [[nodiscard]] std::uint64_t old_hash(ByteView key, const Found& old);
    [[nodiscard]] std::uint64_t new_hash(const Found& old, ByteView head, ByteView value);
    void write_large_row(
        ByteView key, const Found& old, ByteView head, ByteView value, const Patch* patch);
    // `entry` has all of a put. `old` may be absent.
    void file_large_put(const storage::history::Entry& entry,
                        const Found& old,
                        ValueKind kind,
                        const Patch* patch);
    [[nodiscard]] bool can_patch(const Found& old, ValueKind kind) const;
    [[nodiscard]] bool can_patch_in_place(ByteView key,
                                          const Found& old,
                                          Record record,
                                          storage::Splices splices) const;

    storage::Engine& engine_;
    ShardState& state_;
    Ledger& ledger_;
    FiledHistory history_;
    const std::size_t large_bytes_min_ = history_.patched_bytes_min();
    LargeHashes large_hashes_;
    ColdRows cold_rows_;  // while merging
    KeptRecords* kept_ = nullptr;
    std::unique_ptr<DeferredValues> deferred_;  // null: values are stored at once
    bool is_merging_ = false;
    bool has_filed_elements_ = false;  // since begin_merging()
    std::uint64_t own_bytes_ = 0;      // of the values put since begin_merging() or erase_all()
    std::uint64_t overwritten_bytes_ = 0;
    std::uint64_t overwritten_bytes_max_ = 0;
    Bytes mark_;
    bool is_collecting_ = false;
    bool skips_drop_markers_ = false;
    std::vector<Bytes> own_keys_;
    PublishedState* published_ = nullptr;
    std::shared_ptr<ShardCache> cache_;  // null: the shard is not a cache
    std::uint64_t now_ms_ = 0;
    bool changed_ = false;
    std::uint64_t expired_count_ = 0;
    std::uint64_t written_bytes_ = 0;
    std::uint32_t number_ = 0;  // of the next change within the revision
    Clearings clearings_;
    bool is_tracking_ = false;
    std::unordered_set<Bytes> replaced_;  // index keys
    // Reused, so that a command need not allocate.
    Bytes table_key_;
    Bytes entry_;
    Found replaced_by_put_;
    Bytes spliced_;
    std::vector<storage::Splice> found_splices_;

    Bytes timer_floor_;
    SplitTracker split_{state_};
    StampWriter stamps_{*this, state_, ledger_.links};
    IndexWriter indexes_{engine_, ledger_.indexes};
};

}  // namespace kvstore::mvcc::internal
