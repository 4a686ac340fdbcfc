// Operations on keys as a whole, and on the shard.
#include <algorithm>
#include <array>
#include <limits>
#include <span>
#include <vector>

#include "base/coding.h"
#include "base/landmark.h"
#include "mvcc/apply/internal/applier.h"
#include "mvcc/edit.h"
#include "mvcc/internal/condition.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/keys.h"
#include "mvcc/internal/reading.h"
#include "mvcc/page_key.h"
#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc::internal {
namespace {

using storage::Table;

bool is_valid(const Operation& operation, const Edit& edit, std::size_t old_size) {
    const std::size_t trailer = edit.has_trailer ? Edit::kTrailerBytes : 0;
    const std::size_t new_size = operation.argument.size();
    const bool has_known_cause =
        edit.cause == Change::Cause::kNone ||
        (names_operation(edit.cause) && edit.is_erase == is_of_delete(edit.cause));
    return edit.pack() == (operation.delta & ~(kRevisionBreak | kEditHasSplices)) &&
           is_known(edit.kind) && has_known_cause &&
           (edit.is_erase || (edit.kind == ValueKind::kPage) == is_page_key(operation.key)) &&
           edit.front + edit.back + trailer <= old_size && trailer <= new_size &&
           edit.front + new_size + edit.back <= kValueBytesMax;
}

}  // namespace

Status Applier::get_and_note_clock(const Operation& operation) {
    if (operation.expiry_mode != ExpiryMode::kAt) {
        return get(operation);
    }
    if (!operation.key.empty() && found_.present) {
        keep_previous();
    }
    state_.clock_ahead_ms = operation.delta;
    value_.clear();
    put_varint(value_, zigzag_encode(operation.delta));
    engine_.put(Table::kMeta, kClockKey, value_);
    return {};
}

Status Applier::watch_missing(const Operation& operation) {
    if (!found_.present) {
        ledger_.missing_keys.watch(operation.key, state_.revision, writer_.now_ms());
        result_.number = static_cast<std::int64_t>(state_.revision.value());
    }
    return {};
}

Status Applier::put_if_leased(const Operation& operation) {
    if (operation.delta == kLeaseFailsAlone) [[unlikely]] {
        refuse(check_lease(operation));
    }
    return result_.code == Code::kOk ? put(operation) : Status();
}

// The old record may have expired since the program read it.
Status Applier::edit(const Operation& operation) {
    const Edit edit = Edit::unpack(operation.delta);
    const ByteView old = found_.record.value;
    if (!is_valid(operation, edit, old.size())) {
        refuse(Code::kInvalidArgument);
        return {};
    }
    result_.changed = found_.exists || !edit.is_erase;
    if (edit.is_erase) {
        if (found_.exists) {
            writer_.erase(operation.key, found_, Change::Kind::kDelete, edit.cause);
        }
        return {};
    }
    const bool keeps = operation.expiry_mode == ExpiryMode::kKeep;
    Record record;
    record.kind = edit.kind;
    record.expires_at_ms = keeps ? found_.record.expires_at_ms : operation.expires_at_ms;
    record.lease = keeps ? found_.record.lease : operation.lease;
    if ((operation.delta & kEditHasSplices) != 0) [[unlikely]] {
        std::vector<storage::Splice> splices;
        if (storage::decode_splices(operation.argument, old.size(), splices) &&
            storage::keeps_offsets(splices, old.size()) &&
            storage::size_after(old.size(), splices) <= kValueBytesMax) {
            put_spliced(operation.key, record, splices, edit.cause);
        } else {
            result_.changed = false;
            refuse(Code::kInvalidArgument);
        }
        return {};
    }
    if (edit.front + edit.back == 0) {
        record.value = operation.argument;
        writer_.put(operation.key, found_, record, edit.cause);
        return {};
    }
    const std::size_t trailer = edit.has_trailer ? Edit::kTrailerBytes : 0;
    const std::size_t middle = operation.argument.size() - trailer;
    const std::array<storage::Splice, 2> splices{{
        {.offset = edit.front,
         .size = old.size() - edit.front - edit.back - trailer,
         .bytes = operation.argument.substr(0, middle)},
        {.offset = old.size() - trailer,
         .size = trailer,
         .bytes = operation.argument.substr(middle)},
    }};
    const bool changes_middle = splices[0].size + middle > 0;
    put_spliced(operation.key,
                record,
                std::span(splices).first(edit.has_trailer ? 2 : 1).subspan(changes_middle ? 0 : 1),
                edit.cause);
    return {};
}

Status Applier::refuse_unlogged(const Operation& /*operation*/) {
    refuse(Code::kInvalidArgument);
    return {};
}

// A staged write may have renewed the marker since the leader looked at it, or have its last command
// prepared.
Result<bool> Applier::is_dropped(ByteView page_key) {
    const std::optional<PageName> page = parse_page_key(page_key);
    if (!page) {
        return false;
    }
    make_page_key(page->owner, {.id = page->address.id, .number = 0}, value_);
    KVSTORE_TRY_OK(writer_.look_up(value_, found_));
    return found_.exists && !found_.present && !is_locked(value_);
}

Status Applier::expire(const Operation& operation) {
    KVSTORE_TRY(const bool is_dropped_page, is_dropped(operation.key));
    KVSTORE_TRY_OK(writer_.look_up(operation.key, found_));
    result_.had_previous = found_.present;
    const bool is_the_same = (!found_.present || is_dropped_page) &&
                             found_.record.mod_revision == operation.condition.revision;
    if (!found_.exists || is_locked(operation.key) ||
        (!is_the_same && !planted_bug(bugs::kMvccExpiresRewritten))) {
        refuse(Code::kConflict);
        return {};
    }
    writer_.erase(operation.key, found_, Change::Kind::kExpire);
    result_.changed = true;
    return {};
}

Status Applier::evict(const Operation& operation) {
    KVSTORE_TRY_OK(writer_.look_up(operation.key, found_));
    result_.had_previous = found_.present;
    if (!found_.exists || found_.record.kind == ValueKind::kPage || is_locked(operation.key) ||
        found_.record.mod_revision != operation.condition.revision) {
        refuse(Code::kConflict);
        return {};
    }
    if (!found_.present) {
        writer_.erase(operation.key, found_, Change::Kind::kExpire);
    } else {
        writer_.erase(operation.key, found_, Change::Kind::kDelete, Change::Cause::kEvicted);
        if (ShardCache* const cache = writer_.cache()) {
            ++cache->evicted_count;
        }
    }
    result_.changed = true;
    return {};
}

Status Applier::erase_range(const Operation& operation) {
    if (operation.condition.kind != ConditionKind::kNone) {
        KVSTORE_TRY(const bool admitted, admit(operation, operation.key));
        if (!admitted) {
            return {};
        }
    }
    const bool is_everything = operation.key.empty() && operation.argument.empty();
    if (is_everything && can_erase_all()) {
        return erase_all();
    }
    // In slices, since a view must not stand while the engine is written.
    const ShardState before = state_;
    Bytes next(operation.key);
    for (bool may_go_on = !engine_.view_blocks(); unfinished_ == nullptr || may_go_on;
         may_go_on = false) {
        auto read = storage::read_slice(
            *engine_.view(), next, operation.argument, slice_bounds_, /*values=*/nullptr);
        KVSTORE_TRY(const storage::KeySlice slice, std::move(read));
        KVSTORE_TRY_OK(erase_keys(slice.keys));
        if (!slice.has_more) {
            return {};
        }
        next = next_to_delete(slice.keys.back(), operation.argument);
    }
    *unfinished_ = LongDelete{.before = before,
                              .from = Bytes(operation.key),
                              .to = Bytes(operation.argument),
                              .next = std::move(next)};
    return {};
}

// Only the cost depends on this: readers see the same either way.
bool Applier::can_erase_all() const {
    const bool logs_own_writes =
        !writer_.has_changed() || state_.compacted_revision < state_.revision;
    const bool has_numbers = state_.record_count() <= std::numeric_limits<std::uint32_t>::max() / 2;
    return !writer_.keeps_history() ||
           (state_.level >= kClearingLevel && logs_own_writes && has_numbers);
}

Status Applier::erase_all() {
    if (writer_.keeps_history() && writer_.has_changed()) {
        KVSTORE_TRY_OK(erase_own_writes());
    }
    std::uint64_t expired = 0;
    if (state_.expiring_key_count > 0) {
        KVSTORE_TRY(expired, count_expired(*engine_.view(), state_, writer_.now_ms()));
    }
    if (state_.record_count() > 0) {
        result_.number += static_cast<std::int64_t>(state_.key_count - expired);
        result_.changed = true;
        writer_.erase_all();
    }
    return {};
}

// A clearing spares the records of its own revision, which the command may write behind it.
Status Applier::erase_own_writes() {
    std::vector<Bytes> keys = writer_.take_own_keys();
    if (!writer_.history().filed_after()) {
        const auto view = engine_.view();
        const auto log = view->cursor(Table::kLog);
        Bytes first;
        make_log_key(std::max(LogPosition{.revision = state_.revision}, erased_until_), first);
        for (log->seek(first); log->valid(); log->next()) {
            const auto position = parse_log_key(log->key());
            const auto entry = decode_log_entry(log->value());
            if (!position || !entry) {
                return corruption("unreadable log entry", log->key());
            }
            erased_until_ = *position;
            keys.emplace_back(entry->key);
        }
        KVSTORE_TRY_OK(log->status());
    }
    for (const Bytes& key : keys) {
        KVSTORE_TRY_OK(writer_.look_up(key, found_));
        // The clearing takes the pages too, and would spare a new drop marker.
        writer_.skip_drop_markers(/*skips=*/true);
        erase_found(key);
        writer_.skip_drop_markers(/*skips=*/false);
    }
    return {};
}

void Applier::erase_found(ByteView key) {
    if (found_.exists) {
        result_.number += found_.present && found_.record.kind != ValueKind::kPage ? 1 : 0;
        result_.changed = true;
        writer_.erase(key, found_, found_.present ? Change::Kind::kDelete : Change::Kind::kExpire);
    }
}

Status Applier::erase_keys(const std::vector<Bytes>& keys) {
    for (const Bytes& key : keys) {
        if (is_page_key(key)) {
            continue;  // it goes with its collection
        }
        KVSTORE_TRY_OK(writer_.look_up(key, found_));
        if (!found_.exists && !found_.was_cleared) {
            return corruption("a view shows a key that the engine does not find:", key);
        }
        erase_found(key);
    }
    return {};
}

Status Applier::compact(const Operation& operation) {
    if (operation.delta <= 0 ||
        static_cast<std::uint64_t>(operation.delta) <= state_.compacted_revision.value()) {
        refuse(Code::kCompacted);
        return {};
    }
    const Revision upto(static_cast<std::uint64_t>(operation.delta));
    if (upto > state_.revision) {
        refuse(Code::kFutureRevision);
        return {};
    }
    state_.compacted_revision = upto;
    reach(Landmark::kHistoryCompacted);
    return {};
}

Status Applier::limit_reads(const Operation& operation) {
    const Revision floor(static_cast<std::uint64_t>(operation.delta));
    if (operation.delta <= 0 || floor <= ledger_.read_floor) {
        refuse(Code::kCompacted);
    } else if (floor > state_.revision) {
        refuse(Code::kFutureRevision);
    } else {
        ledger_.read_floor = floor;
        value_.clear();
        put_varint(value_, floor.value());
        ledger_.rows.put(RowKind::kReadFloor, {}, value_);
    }
    return {};
}

Status Applier::configure(const Operation& operation) {
    if (operation.delta < 0) {
        refuse(Code::kInvalidArgument);
        return {};
    }
    if (state_.is_closed()) {
        refuse(Code::kNotFound);  // only kReopen opens it again
        return {};
    }
    writer_.keep_history(static_cast<std::uint64_t>(operation.delta));
    return {};
}

Status Applier::raise_level(const Operation& operation) {
    if (operation.delta <= 0 || operation.delta > std::numeric_limits<std::uint32_t>::max()) {
        refuse(Code::kInvalidArgument);
        return {};
    }
    const Level level(static_cast<std::uint32_t>(operation.delta));
    if (level > kNewestLevel) {
        return above_newest(level);
    }
    state_.level = std::max(state_.level, level);
    if (level >= kCompleteIndexLevel && !ledger_.indexes.all.empty()) {
        update_index_states();
    }
    return {};
}

}  // namespace kvstore::mvcc::internal
