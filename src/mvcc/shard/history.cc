// Reads of the past: changes in order, revisions by time.
#include <algorithm>

#include "mvcc/internal/clearing.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/keys.h"
#include "mvcc/internal/reading.h"
#include "mvcc/shard/shard.h"

namespace kvstore::mvcc {
namespace {

using storage::Table;

// What a change weighs beside its key and record, so that many small ones have a bound too.
constexpr std::size_t kChangeOverhead = 32;

Result<Change> decode_change(ByteView log_key, ByteView log_value) {
    const auto position = internal::parse_log_key(log_key);
    const auto entry = internal::decode_log_entry(log_value);
    if (!position || !entry) {
        return internal::corruption("unreadable log entry", log_key);
    }
    return Change{.kind = entry->kind,
                  .revision = position->revision,
                  .number = position->number,
                  .key = Bytes(entry->key),
                  .stored_record = Bytes(entry->stored)};
}

// When the change at `revision` was made. Requires: it is retained.
Result<std::uint64_t> change_time_ms(storage::View& view, storage::Cursor& log, Revision revision) {
    Bytes log_key;
    internal::make_log_key({.revision = revision}, log_key);
    log.seek(log_key);
    KVSTORE_TRY_OK(log.status());
    const auto position =
        log.valid() ? internal::parse_log_key(log.key()) : std::optional<internal::LogPosition>();
    const auto entry =
        log.valid() ? internal::decode_log_entry(log.value()) : std::optional<internal::LogEntry>();
    if (!position || !entry || position->revision != revision) {
        KVSTORE_TRY(const auto clearing, internal::read_clearing(view, revision));
        if (clearing) {
            return clearing->stamp.milliseconds();
        }
        return internal::corruption("missing or unreadable log entry", log_key);
    }
    return entry->record.version.milliseconds();
}

}  // namespace

Result<std::vector<Change>> Shard::changes(storage::View* view,
                                           Revision from,
                                           std::size_t bytes_max) {
    KVSTORE_TRY(const ShardState state, internal::read_state(*view));
    KVSTORE_TRY_OK(internal::check_changes_retained(state.compacted_revision, from));
    KVSTORE_TRY(const auto clearings, internal::Clearings::read(*view));
    const auto unlogged =
        std::ranges::lower_bound(clearings.list(), from, {}, &internal::Clearing::revision);
    const Revision end =
        unlogged != clearings.list().end() ? unlogged->revision : state.revision.next();
    if (from == end && from <= state.revision) {
        return Status(Code::kUnavailable, "the deletes of this revision are still being logged");
    }
    std::vector<Change> changes;
    std::size_t bytes = 0;
    Bytes log_key;
    internal::make_log_key({.revision = from}, log_key);
    const auto log = view->cursor(Table::kLog);
    for (log->seek(log_key); log->valid(); log->next()) {
        KVSTORE_TRY(Change change, decode_change(log->key(), log->value()));
        const bool is_next = !changes.empty() && changes.back().revision != change.revision;
        if (change.revision >= end || (bytes >= bytes_max && is_next)) {
            break;
        }
        bytes += kChangeOverhead + change.key.size() + change.stored_record.size();
        changes.push_back(std::move(change));
    }
    KVSTORE_TRY_OK(log->status());
    return changes;
}

// Stamps rise with revisions, so the answer is found by halving.
Result<std::optional<Revision>> Shard::revision_before(storage::View* view,
                                                       std::uint64_t before_ms) {
    KVSTORE_TRY(const ShardState state, internal::read_state(*view));
    const auto log = view->cursor(Table::kLog);
    Revision older = state.compacted_revision;
    KVSTORE_TRY(const auto filed_after, internal::read_filed_after(*view));
    Revision not_older = filed_after.value_or(state.revision).next();
    while (older.next() < not_older) {
        const Revision middle(older.value() + ((not_older.value() - older.value()) / 2));
        KVSTORE_TRY(const std::uint64_t time_ms, change_time_ms(*view, *log, middle));
        if (time_ms < before_ms) {
            older = middle;
        } else {
            not_older = middle;
        }
    }
    if (older == state.compacted_revision) {
        return std::optional<Revision>();
    }
    return std::optional<Revision>(older);
}

}  // namespace kvstore::mvcc
