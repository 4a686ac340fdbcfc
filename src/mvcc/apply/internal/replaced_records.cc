// How the RecordWriter keeps replaced records: the history in tables, and the records of a clearing.
#include <map>

#include "mvcc/apply/internal/record_writer.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/keys.h"
#include "mvcc/record_reader.h"

namespace kvstore::mvcc::internal {

using storage::Table;

Record RecordWriter::removal_of(const Found& old, Version stamp, Revision revision) {
    Record removal;
    removal.version = stamp;
    removal.mod_revision = revision;
    removal.create_revision = old.record.create_revision;
    return removal;
}

Status RecordWriter::remove_cleared(const std::vector<SweepSlice::Row>& rows) {
    std::map<Revision, const Clearing*> advanced;
    for (const SweepSlice::Row& row : rows) {
        const Found old{.stored = row.stored,
                        .record = decode_record(row.stored).value_or(Record())};
        make_index_key(row.key, old.record.mod_revision, table_key_);
        if (was_replaced(table_key_)) {
            continue;
        }
        if (!is_flushed(old.record, clearings_.cleared_below())) {
            return corruption("a record outlived a delete of all keys:", row.key);
        }
        Clearing& clearing = clearings_.deleter_of(old.record.mod_revision);
        KVSTORE_TRY_OK(remove_cleared(row.key, old, clearing));
        advanced.emplace(clearing.revision, &clearing);
    }
    for (const auto& [revision, clearing] : advanced) {
        Clearings::store(engine_, *clearing);
    }
    clearings_.drop_finished(engine_);
    return {};
}

// Writes the history that a delete of this one record would have written.
Status RecordWriter::remove_cleared(ByteView key, const Found& old, Clearing& clearing) {
    if (clearing.remaining() == 0) {
        return corruption("a delete of all keys did not count the record of key", key);
    }
    const std::uint32_t number = clearing.next_number++;
    const bool had_expired = old.record.has_expired(clearing.stamp.milliseconds());
    expired_count_ += had_expired && old.record.kind != ValueKind::kPage ? 1U : 0U;
    if (keeps_files()) {
        storage::history::Entry ended;
        ended.revision = clearing.revision;
        ended.key = key;
        ended.born = old.record.mod_revision;
        ended.replaced = old.stored;
        history_.append(ended);
    } else if (keeps_history()) {
        keep_base(key, old);
        log_change(had_expired ? Change::Kind::kExpire : Change::Kind::kDelete,
                   key,
                   removal_of(old, clearing.stamp, clearing.revision),
                   number);
    }
    engine_.erase(Table::kCurrent, key);
    return {};
}

void RecordWriter::track(ByteView key, const Found& old) {
    if (is_tracking_) {
        make_index_key(key, old.record.mod_revision, table_key_);
        replaced_.insert(table_key_);
    }
}

void RecordWriter::end_tracking() {
    is_tracking_ = false;
    replaced_ = std::unordered_set<Bytes>();
}

void RecordWriter::keep_history(std::uint64_t history_ms) {
    if (history_ms == 0 && keeps_files()) {
        state_.compacted_revision = state_.revision;
    } else if (history_ms == 0 && keeps_history()) {
        // At once and not in slices: entries of before must not be met by readers of a history that
        // begins again later, after changes that were not logged.
        engine_.erase_range(Table::kLog, {}, {});
        engine_.erase_range(Table::kIndex, {}, {});
        end_tracking();
        state_.compacted_revision = state_.revision;
    }
    state_.history_ms = history_ms;
}

// The log tells what a record was before a change only as far back as it goes; what is older is
// kept in the index when it is first changed.
void RecordWriter::keep_base(ByteView key, const Found& old) {
    if (old.record.mod_revision > state_.compacted_revision) {
        return;
    }
    track(key, old);
    entry_.assign(old.stored);
    make_index_key(key, old.record.mod_revision, table_key_);
    engine_.put(Table::kIndex, table_key_, kBaseHead, entry_);
    written_bytes_ += entry_.size();
}

void RecordWriter::log_removal(Change::Kind kind, ByteView key, const Found& old) {
    log_change(kind, key, removal_of(old, state_.last_stamp, state_.revision), number_++);
}

void RecordWriter::log_change(Change::Kind kind,
                              ByteView key,
                              const Record& record,
                              std::uint32_t number) {
    make_log_key({.revision = record.mod_revision, .number = number}, table_key_);
    make_log_head(kind, key, entry_);
    entry_.append(RecordHead(record).bytes());
    engine_.put(Table::kLog, table_key_, entry_, record.value);
    written_bytes_ += record.value.size();

    const auto index_kind =
        kind == Change::Kind::kPut ? IndexEntry::Kind::kPut : IndexEntry::Kind::kDelete;
    make_index_key(key, record.mod_revision, table_key_);
    make_index_value(index_kind, number, entry_);
    engine_.put(Table::kIndex, table_key_, entry_);
}

}  // namespace kvstore::mvcc::internal
