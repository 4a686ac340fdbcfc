// Reads one key of the past from the tables of a shard.
#pragma once

#include <optional>

#include "mvcc/internal/clearing.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/keys.h"
#include "mvcc/internal/reading.h"
#include "mvcc/shard/shard.h"

namespace kvstore::mvcc::testing {

// As of `revision`; the record's value is in `*value`. Nullopt: absent then.
// Errors: as Shard::scan().
inline Result<std::optional<Record>> find_as_of(storage::View* view,
                                                ByteView key,
                                                Revision revision,
                                                Bytes* value) {
    KVSTORE_TRY(const ShardState state, internal::read_state(*view));
    KVSTORE_TRY_OK(internal::check_in_tables(*view, state, revision));
    KVSTORE_TRY(const Revision cleared, internal::read_cleared_below(*view, revision));
    const auto index = view->cursor(storage::Table::kIndex);
    Bytes scratch;
    internal::PastRecord past;
    KVSTORE_TRY(const auto filed_after, internal::read_filed_after(*view));
    if (!filed_after || revision < *filed_after) {
        KVSTORE_TRY(past, internal::read_past(*view, *index, key, revision, scratch));
    }
    if (past.answer == internal::PastRecord::Answer::kAbsent) {
        return std::optional<Record>();
    }
    const bool is_current = past.answer == internal::PastRecord::Answer::kUnchanged;
    if (is_current) {
        KVSTORE_TRY(const bool found, view->find(storage::Table::kCurrent, key, &past.stored));
        if (!found) {
            return std::optional<Record>();
        }
    }
    auto record = decode_record(past.stored);
    if (!record) {
        return internal::corruption("unreadable record of key", key);
    }
    if ((is_current && record->mod_revision > revision) || record->mod_revision < cleared) {
        return std::optional<Record>();
    }
    value->assign(record->value);
    record->value = *value;
    return record;
}

}  // namespace kvstore::mvcc::testing
