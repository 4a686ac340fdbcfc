// A check of every table against the others, for `verify-data`, tests and the simulator.
#include <map>
#include <optional>

#include "base/hash.h"
#include "mvcc/internal/clearing.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/keys.h"
#include "mvcc/internal/reading.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/field_timers.h"
#include "mvcc/record_reader.h"
#include "mvcc/shard/internal/verify_collections.h"
#include "mvcc/shard/shard.h"
#include "mvcc/table/index_states.h"

namespace kvstore::mvcc {
namespace {

using internal::corruption;
using internal::IndexEntry;
using internal::LogEntry;
using internal::LogPosition;
using storage::Table;

class Verification {
public:
    Verification(storage::View& view, const ShardState& state) : view_(view), state_(state) {}

    Status run() {
        KVSTORE_TRY(clearings_, internal::Clearings::read(view_));
        KVSTORE_TRY(const auto filed_after, internal::read_filed_after(view_));
        is_filed_ = filed_after.has_value();
        KVSTORE_TRY_OK(check_records());
        KVSTORE_TRY_OK(check_expiries());
        if (state_.level >= kCollectionLevel) {
            KVSTORE_TRY_OK(internal::verify_collections(view_, state_, clearings_.cleared_below()));
        }
        KVSTORE_TRY_OK(verify_indexes(view_, clearings_.cleared_below()));
        if (is_filed_) {
            return {};  // what is left in kLog and kIndex fits an earlier kCurrent
        }
        KVSTORE_TRY_OK(check_log());
        return check_index();
    }

private:
    // ---- kCurrent ----

    Status check_records() {
        std::uint64_t count = 0;
        std::uint64_t digest = 0;
        std::map<Revision, std::uint64_t> cleared;
        const auto cursor = view_.cursor(Table::kCurrent);
        for (cursor->seek({}); cursor->valid(); cursor->next()) {
            const auto record = decode_record(cursor->value());
            if (!record) {
                return corruption("unreadable record of key", cursor->key());
            }
            if (is_flushed(*record, clearings_.cleared_below())) {
                ++cleared[clearings_.deleter_of(record->mod_revision).revision];
                continue;
            }
            const ByteView stored = cursor->value();
            const ByteView head = stored.substr(0, stored.size() - record->value.size());
            digest += internal::entry_hash(hash64(cursor->key()), head, record->value);
            ++count;
            KVSTORE_TRY_OK(check_record(cursor->key(), *record));
        }
        KVSTORE_TRY_OK(cursor->status());
        for (const internal::Clearing& clearing : clearings_.list()) {
            if (cleared[clearing.revision] != clearing.remaining()) {
                return mismatch(
                    "cleared records", cleared[clearing.revision], clearing.remaining());
            }
        }
        if (count != state_.record_count()) {
            return mismatch("records", count, state_.record_count());
        }
        if (digest != state_.digest) {
            return mismatch("digest", digest, state_.digest);
        }
        return {};
    }

    Status check_record(ByteView key, const Record& record) {
        if (record.mod_revision > state_.revision || record.version > state_.last_stamp ||
            record.mod_revision == Revision() || record.version_count == 0) {
            return corruption("the record is newer than the shard or has no revision, for key",
                              key);
        }
        if (record.expires_at_ms != 0) {
            internal::make_expiry_key(record.expires_at_ms, key, scratch_);
            KVSTORE_TRY(const bool found, has(Table::kExpiry, scratch_));
            if (!found) {
                return corruption("no expiry entry of key", key);
            }
            ++expiring_count_;
        }
        if (const std::uint64_t deadline_ms = timer_of(record); deadline_ms != 0) {
            make_timer_key(deadline_ms, key, scratch_);
            KVSTORE_TRY(const bool found, has(Table::kExpiry, scratch_));
            if (!found) {
                return corruption("no timer for the expiring fields of key", key);
            }
            ++expiring_count_;
        }
        if (record.mod_revision > state_.compacted_revision && !is_filed_) {
            internal::make_index_key(key, record.mod_revision, scratch_);
            KVSTORE_TRY(const bool found, has(Table::kIndex, scratch_));
            if (!found) {
                return corruption("no index entry of the newest record of key", key);
            }
        }
        return {};
    }

    // ---- kExpiry ----

    // Every expiring record has an entry; if there are no more entries than those, all is told.
    Status check_expiries() {
        std::uint64_t count = 0;
        const auto cursor = view_.cursor(Table::kExpiry);
        for (cursor->seek({}); cursor->valid(); cursor->next()) {
            KVSTORE_TRY_OK(internal::read_expiry_key(cursor->key()).status());
            ++count;
        }
        KVSTORE_TRY_OK(cursor->status());
        if (count != expiring_count_) {
            return mismatch("expiry entries", count, expiring_count_);
        }
        const std::uint64_t expected = state_.expiring_key_count + state_.hidden.expiring_count;
        if (count != expected) {
            return mismatch("expiring records", count, expected);
        }
        return {};
    }

    // ---- kLog ----

    Status check_log() {
        LogPosition next{.revision = state_.compacted_revision.next()};
        const auto cursor = view_.cursor(Table::kLog);
        for (cursor->seek({}); cursor->valid(); cursor->next()) {
            const auto position = internal::parse_log_key(cursor->key());
            const auto entry = internal::decode_log_entry(cursor->value());
            if (!position || !entry || entry->record.mod_revision != position->revision) {
                return corruption("unreadable log entry", cursor->key());
            }
            if (position->revision <= state_.compacted_revision) {
                continue;  // waits for the sweep
            }
            if (!pass_reserved(next, *position) || !pass(next, *position, 1)) {
                return corruption("the log is missing a change before", cursor->key());
            }
            KVSTORE_TRY_OK(check_logged(*position, *entry));
        }
        KVSTORE_TRY_OK(cursor->status());
        if (!pass_reserved(next, {.revision = state_.revision.next()})) {
            return {Code::kCorruption, "the log is missing a change before a delete of all keys"};
        }
        const Revision last = next.number > 0 ? next.revision : state_.compacted_revision;
        if (last != state_.revision) {
            return mismatch("the log's last revision", last.value(), state_.revision.value());
        }
        return {};
    }

    // Moves `next` over `count` changes from `first` on. Returns: false when they do not follow it.
    static bool pass(LogPosition& next, LogPosition first, std::uint32_t count) {
        if (first.revision == next.revision.next() && next.number > 0) {
            next = {.revision = first.revision};
        }
        const bool follows = first == next;
        next.number += count;
        return follows;
    }

    // The same for the numbers before `end` that clearings have reserved.
    bool pass_reserved(LogPosition& next, LogPosition end) {
        for (; passed_clearings_ < clearings_.list().size(); ++passed_clearings_) {
            const internal::Clearing& clearing = clearings_.list()[passed_clearings_];
            const LogPosition first{.revision = clearing.revision, .number = clearing.next_number};
            if (first > end) {
                break;
            }
            if (first.revision > state_.compacted_revision &&
                !pass(next, first, clearing.remaining())) {
                return false;
            }
        }
        return true;
    }

    Status check_logged(LogPosition position, const LogEntry& entry) {
        internal::make_index_key(entry.key, position.revision, scratch_);
        ByteView value;
        KVSTORE_TRY(const bool found, view_.find(Table::kIndex, scratch_, &value));
        const auto indexed =
            found ? internal::decode_index_entry(value) : std::optional<IndexEntry>();
        if (!indexed || indexed->kind == IndexEntry::Kind::kBase ||
            indexed->number < position.number) {
            return corruption("no index entry of a logged change of key", entry.key);
        }
        return {};
    }

    // ---- kIndex ----

    Status check_index() {
        Bytes key;
        Bytes newer_key;
        Revision revision;
        const auto cursor = view_.cursor(Table::kIndex);
        for (cursor->seek({}); cursor->valid(); cursor->next()) {
            if (!internal::parse_index_key(cursor->key(), key, revision)) {
                return corruption("unreadable index key", cursor->key());
            }
            const auto entry = internal::decode_index_entry(cursor->value());
            if (!entry || revision > state_.revision) {
                return corruption("unreadable index entry of key", key);
            }
            const bool is_newest = !any_indexed_ || key != newer_key;
            any_indexed_ = true;
            newer_key = key;
            KVSTORE_TRY_OK(check_indexed(key, revision, *entry, is_newest));
        }
        return cursor->status();
    }

    Status check_indexed(ByteView key, Revision revision, const IndexEntry& entry, bool is_newest) {
        if (entry.kind == IndexEntry::Kind::kBase) {
            const auto record = decode_record(entry.stored);
            const bool fits = record && record->mod_revision == revision;
            if (!fits || is_newest || revision > state_.compacted_revision) {
                return corruption("wrong base in the index of key", key);
            }
            return {};
        }
        const LogPosition position{.revision = revision, .number = entry.number};
        internal::make_log_key(position, scratch_);
        ByteView value;
        KVSTORE_TRY(const bool found, view_.find(Table::kLog, scratch_, &value));
        const auto logged = found ? internal::decode_log_entry(value) : std::optional<LogEntry>();
        const bool is_put = entry.kind == IndexEntry::Kind::kPut;
        if (!logged || logged->key != key || (logged->kind == Change::Kind::kPut) != is_put) {
            return corruption("the log entry differs from the index entry of key", key);
        }
        return is_newest ? check_newest(key, is_put, Bytes(logged->stored)) : Status();
    }

    Status check_newest(ByteView key, bool is_put, const Bytes& logged) {
        ByteView stored;
        KVSTORE_TRY(const bool found, view_.find(Table::kCurrent, key, &stored));
        if (found != is_put || (found && stored != logged)) {
            return corruption("the newest change differs from the stored record of key", key);
        }
        return {};
    }

    Result<bool> has(Table table, ByteView key) {
        ByteView value;
        return view_.find(table, key, &value);
    }

    static Status mismatch(const char* what, std::uint64_t found, std::uint64_t expected) {
        return {Code::kCorruption,
                std::string(what) + ": " + std::to_string(found) + " found, " +
                    std::to_string(expected) + " expected"};
    }

    storage::View& view_;
    const ShardState& state_;
    internal::Clearings clearings_;
    std::size_t passed_clearings_ = 0;
    std::uint64_t expiring_count_ = 0;
    bool is_filed_ = false;
    bool any_indexed_ = false;
    Bytes scratch_;
};

}  // namespace

Status Shard::verify(storage::View* view) {
    KVSTORE_TRY(const ShardState state, internal::read_state(*view));
    return Verification(*view, state).run();
}

}  // namespace kvstore::mvcc
