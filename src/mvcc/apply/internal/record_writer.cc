#include "mvcc/apply/internal/record_writer.h"

#include <algorithm>
#include <map>

#include "base/assert.h"
#include "base/hash.h"
#include "collection/restored_header.h"
#include "mvcc/cost_limit.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/inline_decoding.h"
#include "mvcc/internal/keys.h"
#include "mvcc/page_key.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/programs/element_records.h"
#include "mvcc/programs/field_timers.h"
#include "mvcc/record_reader.h"

namespace kvstore::mvcc::internal {
namespace {

using storage::Table;

[[gnu::always_inline]] inline std::uint64_t hash_of(const Found& found) {
    const ByteView value = found.record.value;
    return entry_hash(found.key_hash, {found.stored.begin(), value.begin()}, value);
}

std::uint8_t filed_kind(Change::Kind kind, Change::Cause cause = {}) {
    return cause != Change::Cause::kNone ? static_cast<std::uint8_t>(cause)
                                         : static_cast<std::uint8_t>(kind);
}

[[gnu::noinline]] bool only_deletes_pages(const Found& old, const Record& record) {
    return old.present && collection::has_dropped_pages(old.record.value) &&
           record.kind == old.record.kind && pages_id_of(record) == pages_id_of(old.record) &&
           record.expires_at_ms == old.record.expires_at_ms && record.lease == old.record.lease &&
           collection::has_only_deleted_pages(old.record.value, record.value);
}

Record record_of(ByteView value) {
    Record record;
    record.value = value;
    return record;
}

}  // namespace

[[gnu::always_inline]] inline void RecordWriter::begin_change() {
    if (changed_) {
        return;
    }
    changed_ = true;
    state_.revision = state_.revision.next();
    if (published_ != nullptr && !planted_bug(bugs::kCoreForgetsRevision)) {
        published_->set_revision(state_.revision);
    }
    if (!keeps_history()) {
        state_.compacted_revision = state_.revision;
    } else if (!mark_.empty() && keeps_files()) [[unlikely]] {
        file_mark();
    }
}

[[gnu::always_inline]] inline storage::history::Entry RecordWriter::entry_of(
    std::uint8_t kind, ByteView key, ByteView head, ByteView value, const Found* old) {
    storage::history::Entry entry;
    entry.kind = kind;
    entry.revision = state_.revision;
    entry.time_ms = state_.last_stamp.milliseconds();
    entry.key = key;
    entry.head = head;
    entry.tail = value;
    if (old != nullptr) {
        entry.born = old->record.mod_revision;
        entry.replaced = old->stored;
    }
    written_bytes_ += value.size() + entry.replaced.size();
    return entry;
}

[[gnu::always_inline]] inline void RecordWriter::file_change(
    std::uint8_t kind, ByteView key, ByteView head, ByteView value, const Found* old) {
    history_.append(entry_of(kind, key, head, value, old));
}

[[gnu::always_inline]] inline std::uint64_t RecordWriter::old_hash(ByteView key, const Found& old) {
    const ByteView value = old.record.value;
    return is_large(value)
               ? large_hashes_.of_old(key, old.key_hash, {old.stored.begin(), value.begin()}, value)
               : hash_of(old);
}

[[gnu::noinline]] void RecordWriter::file_mark() {
    file_change(filed_kind(Change::Kind::kMark), {}, mark_, {}, /*old=*/nullptr);
}

void RecordWriter::begin_command(Version stamp) {
    const Version before = state_.last_stamp;
    state_.last_stamp = std::max(stamp, Version(before.raw() + 1));
    if (ledger_.leases.is_restart_due()) [[unlikely]] {
        ledger_.leases.restart(before.milliseconds(), state_.last_stamp.milliseconds());
    }
    now_ms_ = state_.last_stamp.milliseconds();
    if (planted_bug(bugs::kMvccExpiryIgnoresStamp)) {
        now_ms_ = 0;
    }
    changed_ = false;
    number_ = 0;
    mark_.clear();
    if (is_collecting_) {
        is_collecting_ = false;
        own_keys_ = std::vector<Bytes>();
    }
    // A clearing that was begun in the tables has to log its deletes there.
    if (history_.is_due() && clearings_.empty()) [[unlikely]] {
        end_tracking();
        history_.begin();
    }
}

void RecordWriter::publish_to(PublishedState* published) {
    hide_rows();
    published_ = published;
    if (published != nullptr) {
        published->set_revision(state_.revision);
        published->set_last_deletion(state_.revision);
        published->hide_rows();
        publish_locks();
    }
}

[[gnu::noinline]] bool RecordWriter::look_up_unstored(ByteView key, Found& found) {
    std::optional<Record> record;
    if (const DeferredValue* const deferred = find_deferred(key)) {
        record = deferred->newest.record();
    } else if (kept_ == nullptr || !kept_->find(key, record)) {
        return false;
    }
    found.record = record.value_or(Record());
    found.stored = found.record.value;
    found.exists = record.has_value();
    found.present = found.exists && (kept_ != nullptr || !found.record.has_expired(now_ms_));
    return true;
}

[[gnu::noinline]] Result<bool> RecordWriter::find_cold(ByteView key, ByteView* stored) {
    if (const std::optional<ByteView> kept = cold_rows_.find(key)) {
        *stored = *kept;
        return true;
    }
    KVSTORE_TRY(const bool exists, engine_.find_blocking(Table::kCurrent, key, stored));
    if (exists && is_merging_) {
        cold_rows_.keep(key, *stored);
    }
    return exists;
}

Status RecordWriter::look_up(ByteView key, Found& found) {
    found.exists = false;
    found.present = false;
    found.was_cleared = false;
    found.key_hash = hash64(key);
    if ((kept_ != nullptr || deferred_ != nullptr) && look_up_unstored(key, found)) [[unlikely]] {
        return {};
    }
    switch (engine_.find(Table::kCurrent, key, &found.stored)) {
        case storage::Lookup::kFound: found.exists = true; break;
        case storage::Lookup::kAbsent: break;
        case storage::Lookup::kMustWait: {
            KVSTORE_TRY(found.exists, find_cold(key, &found.stored));
        }
    }
    if (!found.exists) {
        found.record = Record();
        return {};
    }
    if (!decode_record_inline(found.stored, found.record)) {
        return corruption("unreadable record of key", key);
    }
    if (is_flushed(found.record, clearings_.cleared_below())) [[unlikely]] {
        return drop_cleared(key, found);
    }
    found.present = !found.record.has_expired(now_ms_);
    return {};
}

Status RecordWriter::drop_cleared(ByteView key, Found& found) {
    Clearing& clearing = clearings_.deleter_of(found.record.mod_revision);
    cold_rows_.note_change(key);
    track(key, found);
    KVSTORE_TRY_OK(remove_cleared(key, found, clearing));
    Clearings::store(engine_, clearing);
    clearings_.drop_finished(engine_);
    found = {.stored = {}, .record = {}, .key_hash = found.key_hash, .was_cleared = true};
    return {};
}

void RecordWriter::keep(ByteView key, const Found& old, Record record, Change::Cause cause) {
    fill_in(old, state_.revision.next(), record);
    kept_->add(key, &record, cause);
    overwritten_bytes_ += old.record.mod_revision > state_.revision ? old.record.value.size() : 0;
    // The merged writes are replicated state, unlike the history.
    if (is_merging_ && overwritten_bytes_ > overwritten_bytes_max_ &&
        state_.level >= kCostLimitLevel) {
        kept_->begin_merging();
    }
}

void RecordWriter::move_lease(ByteView key, std::uint64_t from, std::uint64_t to) {
    if (is_lease(from)) {
        ledger_.leases.untie(from, key);
    }
    if (is_lease(to)) {
        ledger_.leases.tie(to, key, now_ms_);
    }
}

[[gnu::noinline]] void RecordWriter::count_in_cache(ByteView key,
                                                    const Found& old,
                                                    std::uint64_t bytes) {
    const std::uint64_t before = old.exists ? cache_bytes_of(key, old.record) : 0;
    cache_->usage.on_change(key,
                            before + indexes_.old_cache_bytes(),
                            bytes + indexes_.new_cache_bytes(),
                            state_.revision);
    cache_->on_usage_change();
}

[[gnu::noinline]] void RecordWriter::observe(ByteView key,
                                             const Found& old,
                                             const Record* written) {
    if (old.exists) {
        const Revision revision = changed_ ? state_.revision : state_.revision.next();
        ledger_.recorders.note(key, old.stored, old.record.mod_revision, revision);
    }
    indexes_.prepare(key, old.exists ? &old.record : nullptr, written);
}

// The first step of a put, while the bytes that `old` views are still there.
[[gnu::always_inline]] inline void RecordWriter::begin_put(const Found& old,
                                                           std::uint64_t old_hash) {
    begin_change();
    if (!old.exists) {
        ++state_.key_count;
    } else if (!planted_bug(bugs::kMvccDigestNotRolled)) {
        state_.digest -= old_hash;
    }
}

[[gnu::always_inline]] inline void RecordWriter::write_row(ByteView key,
                                                           const Found& old,
                                                           ByteView head,
                                                           ByteView value) {
    state_.digest += entry_hash(old.key_hash, head, value);
    engine_.replace(key, head, value);
}

// The last step of a put. It needs only the numbers of `old`.
[[gnu::always_inline]] inline void RecordWriter::end_put(ByteView key,
                                                         const Found& old,
                                                         const Record& record) {
    if (old.record.expires_at_ms != record.expires_at_ms) {
        move_expiry(key, old.record.expires_at_ms, record.expires_at_ms);
    }
    written_bytes_ += record.value.size();
    if (!ledger_.missing_keys.empty() && !old.present) [[unlikely]] {
        ledger_.missing_keys.forget(key);
    }
    if (old.record.lease != record.lease) [[unlikely]] {
        move_lease(key, old.record.lease, record.lease);
    }
    if (cache_ != nullptr) [[unlikely]] {
        count_in_cache(key, old, cache_bytes_of(key, record));
    }
}

[[gnu::always_inline]] inline void RecordWriter::add_put_to_history(ByteView key,
                                                                    const Found& old,
                                                                    const Record& record,
                                                                    ByteView head,
                                                                    Change::Cause cause,
                                                                    const Patch* patch) {
    const bool had_expired = old.exists && !old.present;
    if (keeps_files()) {
        if (had_expired) {
            file_removal(Change::Kind::kExpire, key, old);
        }
        const std::uint8_t kind = filed_kind(Change::Kind::kPut, cause);
        const Found* const ended = old.present ? &old : nullptr;
        if (is_large(record.value)) [[unlikely]] {
            file_large_put(entry_of(kind, key, head, record.value, ended), old, record.kind, patch);
        } else {
            file_change(kind, key, head, record.value, ended);
        }
        if (is_collecting_) {
            own_keys_.emplace_back(key);
        }
    } else if (keeps_history()) {
        if (old.exists) {
            keep_base(key, old);
        }
        if (had_expired) {
            log_removal(Change::Kind::kExpire, key, old);
        }
        log_change(Change::Kind::kPut, key, record, number_++);
    }
}

// NOLINTNEXTLINE(google-default-arguments): the default serves only callers that know this class
void RecordWriter::put(ByteView key, const Found& old, Record record, Change::Cause cause) {
    store(key, old, record, cause, /*patch=*/nullptr);
}

[[gnu::noinline]] void RecordWriter::store(
    ByteView key, const Found& old, Record& record, Change::Cause cause, const Patch* patch) {
    if (kept_ != nullptr) [[unlikely]] {
        keep(key, old, record, cause);
        return;
    }
    if (record.kind == ValueKind::kPage && is_elements_key(key)) [[unlikely]] {
        has_filed_elements_ = true;
        begin_change();
        history_.append_elements(key, record.value);
        return;
    }
    cold_rows_.note_change(key);
    const std::uint64_t old_pages = pages_id_of(old.record);
    const std::uint64_t old_timer = timer_of(old.record);
    expired_count_ += old.exists && !old.present ? 1U : 0U;
    const bool overwrites = is_own(old);
    overwritten_bytes_ += overwrites ? old.record.value.size() : 0;
    own_bytes_ += record.value.size();
    // Merged writes have the cause of the last one, so the values are compared.
    const bool is_new_ttl = cause == Change::Cause::kSetExpiry && !ledger_.links.empty() &&
                            old.present && old.record.value == record.value;
    if (must_defer(record, overwritten_bytes_)) [[unlikely]] {
        KVSTORE_ASSERT(patch == nullptr);
        defer(key, old, record, cause);
    } else {
        if (is_observed()) [[unlikely]] {
            observe(key, old, &record);
        }
        begin_put(old, old.exists ? old_hash(key, old) : 0);
        fill_in(old, state_.revision, record);
        if (old_timer != 0 && !overwrites && only_deletes_pages(old, record)) [[unlikely]] {
            cause = Change::Cause::kDeletedPages;
            record.version_count = old.record.version_count;
        }
        const RecordHead head(record);
        add_put_to_history(key, old, record, head.bytes(), cause, patch);
        if (is_large(record.value)) [[unlikely]] {
            write_large_row(key, old, head.bytes(), record.value, patch);
        } else {
            write_row(key, old, head.bytes(), record.value);
        }
        end_put(key, old, record);
        const std::uint64_t index_bytes = indexes_.write(key);
        written_bytes_ += index_bytes;
        overwritten_bytes_ += overwrites && state_.level >= kCostLimitLevel ? index_bytes : 0;
    }
    count_as_hidden(old.record, -1);
    count_as_hidden(record, 1);
    if (const std::uint64_t timer = timer_of(record); timer != old_timer) {
        move_timer(key, old_timer, timer);
    }
    count_for_split(key);
    const bool keeps_date = cause == Change::Cause::kSetExpiry && wall_time_of(record.lease) != 0 &&
                            record.lease == old.record.lease && record.expires_at_ms != 0 &&
                            old.record.expires_at_ms != 0;
    const WriteKind kind = is_new_ttl ? WriteKind::kNewTtl : WriteKind::kWrite;
    stamps_.on_write(key, old, &record, keeps_date ? WriteKind::kSameDate : kind);
    if (old_pages != 0 && old_pages != pages_id_of(record)) {
        drop_pages(key, old_pages);
    }
}

// Below kCostLimitLevel, other replicas may not merge. So merging begins only when the revision is
// too large for any reader of their history.
void RecordWriter::begin_merging() {
    KVSTORE_ASSERT(deferred_ == nullptr);
    is_merging_ = true;
    has_filed_elements_ = false;
    own_bytes_ = overwritten_bytes_ = 0;
    overwritten_bytes_max_ = state_.level >= kCostLimitLevel
                                 ? kOverwrittenBytesMax
                                 : storage::LoggedChange::kRevisionBytesMax;
}

void RecordWriter::end_merging() {
    is_merging_ = false;
    if (deferred_ == nullptr) {
        return;
    }
    std::map<std::uint64_t, ByteView> in_order;
    for (const auto& [key, value] : deferred_->by_key) {
        in_order.emplace(value.order, key);
    }
    for (const auto& [order, key] : in_order) {
        store_deferred(key);
    }
    KVSTORE_ASSERT(deferred_->by_key.empty());
    deferred_.reset();
}

DeferredValue* RecordWriter::find_deferred(ByteView key) {
    if (deferred_ == nullptr) {
        return nullptr;
    }
    const auto found = deferred_->by_key.find(key);
    return found != deferred_->by_key.end() ? &found->second : nullptr;
}

Bytes* RecordWriter::find_buffer(ByteView key) {
    if (kept_ != nullptr) {
        return kept_->find_buffer(key);
    }
    DeferredValue* const deferred = find_deferred(key);
    return deferred != nullptr ? &deferred->newest.value : nullptr;
}

Found RecordWriter::replaced_by(ByteView key, const DeferredValue& value) const {
    Found old{.stored = value.replaced,
              .record = decode_record(value.replaced).value_or(Record()),
              .key_hash = hash64(key),
              .exists = !value.replaced.empty()};
    old.present = old.exists && !old.record.has_expired(now_ms_);
    return old;
}

// Does the part of a put whose cost does not depend on the value. store_deferred() does the rest.
void RecordWriter::defer(ByteView key, const Found& old, Record& record, Change::Cause cause) {
    KVSTORE_ASSERT(changed_);
    if (deferred_ == nullptr) {
        deferred_ = std::make_unique<DeferredValues>();
    }
    if (is_collection(record.kind) && cause != Change::Cause::kSetExpiry && !has_filed_elements_ &&
        ledger_.recorded.has(key)) {
        history_.append_unknown_elements(key);  // a later new expiry would hide this write
    }
    const auto [entry, is_new] = deferred_->by_key.try_emplace(Bytes(key));
    DeferredValue& deferred = entry->second;
    if (is_new && old.exists) {
        deferred.replaced = old.stored;
    }
    fill_in(old, state_.revision, record);
    deferred.newest.assign(record, cause);
    deferred.order = deferred_->write_count++;
    if (is_collecting_) {
        own_keys_.emplace_back(key);
    }
    state_.key_count += old.exists ? 0U : 1U;
    if (old.record.expires_at_ms != record.expires_at_ms) {
        move_expiry(key, old.record.expires_at_ms, record.expires_at_ms);
    }
    engine_.put(Table::kCurrent, key, RecordHead(record).bytes());
    if (!ledger_.missing_keys.empty() && !old.present) {
        ledger_.missing_keys.forget(key);
    }
    if (old.record.lease != record.lease) {
        move_lease(key, old.record.lease, record.lease);
    }
}

void RecordWriter::store_deferred(ByteView key) {
    const auto entry = deferred_->by_key.find(key);
    if (entry == deferred_->by_key.end()) {
        return;
    }
    const Found old = replaced_by(key, entry->second);
    const Record record = entry->second.newest.record();
    const RecordHead head(record);
    observe(key, old, &record);
    state_.digest -= old.exists ? old_hash(key, old) : 0;
    state_.digest += new_hash(old, head.bytes(), record.value);
    add_put_to_history(
        key, old, record, head.bytes(), entry->second.newest.cause, /*patch=*/nullptr);
    engine_.put(Table::kCurrent, key, head.bytes(), record.value);
    if (cache_ != nullptr) {
        count_in_cache(key, old, cache_bytes_of(key, record));
    }
    written_bytes_ += record.value.size() + indexes_.write(key);
    count_for_split(key);
    deferred_->by_key.erase(entry);
}

// A page was counted like any record. This moves it to the hidden counts, or back with -1.
void RecordWriter::count_as_hidden(const Record& record, int sign) {
    if (record.kind != ValueKind::kPage) {
        return;
    }
    const auto step = static_cast<std::uint64_t>(sign);
    state_.key_count -= step;
    state_.hidden.count += step;
    if (record.expires_at_ms != 0) {
        state_.expiring_key_count -= step;
        state_.hidden.expiring_count += step;
    }
}

// An id has no marker while it has a header, so none is looked up.
void RecordWriter::drop_pages(ByteView key, std::uint64_t id) {
    if (skips_drop_markers_ || planted_bug(bugs::kPagesLackDropMarker)) {
        return;
    }
    Bytes marker_key;
    make_page_key(key, {.id = id, .number = 0}, marker_key);
    Record marker;
    marker.kind = ValueKind::kPage;
    marker.expires_at_ms = std::max<std::uint64_t>(now_ms_, 1);
    if (cache_ != nullptr) {
        cache_->usage.on_dropped(id);
    }
    put(marker_key, {.stored = {}, .record = {}, .key_hash = hash64(marker_key)}, marker);
}

#ifdef __clang__  // GCC would also inline the callees of callees, which takes gigabytes.
[[gnu::flatten]]
#endif
Status RecordWriter::apply_put(Version stamp, ByteView key, ByteView value, ApplySink* sink) {
    KVSTORE_DEBUG_ASSERT(kept_ == nullptr);
    begin_command(stamp);
    Found& old = replaced_by_put_;
    KVSTORE_TRY_OK(look_up(key, old));
    if (old.exists != old.present || old.record.kind != ValueKind::kString || keeps_tables() ||
        state_.announcement != 0 || is_observed() || is_large(value) || is_large(old.record.value))
        [[unlikely]] {
        put(key, old, record_of(value));
    } else {
        // What remains of put(). The compiler drops all that concerns an expiry or a lease.
        begin_put(old, old.exists ? hash_of(old) : 0);
        Record record = record_of(value);
        fill_in(old, state_.revision, record);
        const RecordHead head(record);
        const ByteView head_bytes = head.bytes();
        if (keeps_history()) {
            const Found* const ended = old.present ? &old : nullptr;
            file_change(filed_kind(Change::Kind::kPut), key, head_bytes, value, ended);
        }
        write_row(key, old, head_bytes, value);
        end_put(key, old, record);
    }
    publish();
    if (sink != nullptr) {
        sink->on_put({.revision = state_.revision, .stamp = state_.last_stamp, .changed = true},
                     old.present);
    }
    return {};
}

void RecordWriter::remove_value(ByteView key,
                                const Found& old,
                                Change::Kind kind,
                                Change::Cause cause) {
    if (is_observed()) [[unlikely]] {
        observe(key, old, /*written=*/nullptr);
    }
    state_.digest -= old_hash(key, old);
    if (keeps_files()) {
        file_removal(kind, key, old, cause);
    } else if (keeps_history()) {
        keep_base(key, old);
        log_removal(kind, key, old);
    }
    if (cache_ != nullptr) [[unlikely]] {
        count_in_cache(key, old, 0);
    }
    indexes_.write(key);
}

void RecordWriter::erase(ByteView key, const Found& old, Change::Kind kind, Change::Cause cause) {
    KVSTORE_ASSERT(old.exists);
    KVSTORE_ASSERT(kind != Change::Kind::kPut);
    if (kept_ != nullptr) [[unlikely]] {
        kept_->add(key, /*record=*/nullptr, cause);
        return;
    }
    overwritten_bytes_ += is_own(old) ? old.record.value.size() : 0;
    begin_change();
    cold_rows_.note_change(key);
    const bool is_page = old.record.kind == ValueKind::kPage;
    const std::uint64_t old_pages = pages_id_of(old.record);
    const std::uint64_t old_timer = timer_of(old.record);
    expired_count_ += old.present || is_page ? 0U : 1U;
    --state_.key_count;
    if (const DeferredValue* const deferred = find_deferred(key)) [[unlikely]] {
        if (const Found replaced = replaced_by(key, *deferred); replaced.present) {
            remove_value(key, replaced, kind, cause);
        } else if (replaced.exists) {
            remove_value(key, replaced, Change::Kind::kExpire, Change::Cause::kNone);
        }
        deferred_->by_key.erase(Bytes(key));
    } else {
        remove_value(key, old, kind, cause);
    }
    move_expiry(key, old.record.expires_at_ms, 0);
    if (published_ != nullptr) {
        published_->set_last_deletion(state_.revision);
    }
    engine_.erase(Table::kCurrent, key);
    move_lease(key, old.record.lease, 0);
    if (is_page) {
        count_as_hidden(old.record, -1);
        count_for_split(key);
        return;
    }
    ledger_.deletions.note(old.key_hash, state_.revision);
    if (old.present) {  // an expired key had left its range before
        ledger_.deleted_keys.note(key, state_.revision);
    }
    if (old_timer != 0) {
        move_timer(key, old_timer, 0);
    }
    count_for_split(key);
    stamps_.on_write(key,
                     old,
                     /*written=*/nullptr,
                     kind == Change::Kind::kExpire ? WriteKind::kExpiry : WriteKind::kWrite);
    if (deferred_ != nullptr && !ledger_.links.empty() && key.size() <= kCollectionKeyBytesMax) {
        Bytes stamp_key;
        make_page_key(key, kStampPage, stamp_key);
        store_deferred(stamp_key);  // it must follow the delete in the history
    }
    if (old_pages != 0) {
        drop_pages(key, old_pages);
    }
}

void RecordWriter::load(ByteView key, const Found& nothing, const Record& record) {
    KVSTORE_ASSERT(!nothing.exists);
    const RecordHead head(record);
    ++state_.key_count;
    state_.digest += entry_hash(nothing.key_hash, head.bytes(), record.value);
    move_expiry(key, 0, record.expires_at_ms);
    engine_.put(Table::kCurrent, key, head.bytes(), record.value);
    written_bytes_ += record.value.size();
    indexes_.prepare(key, /*old=*/nullptr, &record);
    if (!ledger_.missing_keys.empty()) {
        ledger_.missing_keys.forget(key);
    }
    move_lease(key, 0, record.lease);
    move_timer(key, 0, timer_of(record));
    count_as_hidden(record, 1);
    if (cache_ != nullptr) {
        count_in_cache(key, nothing, cache_bytes_of(key, record));
    }
    written_bytes_ += indexes_.write(key);
}

void RecordWriter::jump_to(Revision revision) {
    KVSTORE_ASSERT(revision > state_.revision);
    state_.revision = Revision(revision.value() - 1);
    changed_ = false;
    begin_change();
}

void RecordWriter::erase_all() {
    begin_change();
    if (published_ != nullptr) {
        published_->set_last_deletion(state_.revision);
    }
    if (keeps_files()) {
        file_removal(Change::Kind::kClear, {}, Found());
    }
    if (keeps_history()) {
        const std::uint32_t first = number_;
        number_ += static_cast<std::uint32_t>(state_.record_count());
        clearings_.add(engine_,
                       {.revision = state_.revision,
                        .stamp = state_.last_stamp,
                        .next_number = first,
                        .end_number = number_});
    } else {
        engine_.erase_range(Table::kCurrent, {}, {});
        overwritten_bytes_ += std::exchange(own_bytes_, 0);
        deferred_.reset();
        clearings_.forget(engine_);
        end_tracking();
    }
    if (state_.has_expiring_records()) {
        engine_.erase_range(Table::kExpiry, {}, {});
    }
    indexes_.erase_all();
    ledger_.recorders.abandon_all();
    ledger_.leases.untie_all();
    ledger_.deletions.note_all(state_.revision);
    ledger_.deleted_keys.note_all(state_.revision);
    state_.key_count = 0;
    state_.expiring_key_count = 0;
    state_.hidden = {};
    state_.digest = 0;
    large_hashes_.take_postponed();
    cold_rows_.clear();
    split_.set(std::nullopt);
    if (cache_ != nullptr) {
        cache_->usage.on_cleared();
        cache_->on_usage_change();
    }
}

void RecordWriter::move_expiry(ByteView key, std::uint64_t from_ms, std::uint64_t to_ms) {
    if (from_ms != 0) {
        make_expiry_key(from_ms, key, table_key_);
        engine_.erase(Table::kExpiry, table_key_);
        --state_.expiring_key_count;
    }
    if (to_ms != 0) {
        make_expiry_key(to_ms, key, table_key_);
        engine_.put(Table::kExpiry, table_key_, ByteView());
        ++state_.expiring_key_count;
    }
}

void RecordWriter::move_timer(ByteView key, std::uint64_t from_ms, std::uint64_t to_ms) {
    if (from_ms != 0) {
        make_timer_key(from_ms, key, table_key_);
        engine_.erase(Table::kExpiry, table_key_);
        --state_.hidden.expiring_count;
    }
    if (to_ms != 0) {
        make_timer_key(to_ms, key, table_key_);
        engine_.put(Table::kExpiry, table_key_, ByteView());
        ++state_.hidden.expiring_count;
        if (table_key_ < timer_floor_) {
            timer_floor_ = table_key_;
        }
    }
}

void RecordWriter::file_removal(Change::Kind kind,
                                ByteView key,
                                const Found& old,
                                Change::Cause cause) {
    const RecordHead head(removal_of(old, state_.last_stamp, state_.revision));
    file_change(filed_kind(kind, cause), key, head.bytes(), {}, old.exists ? &old : nullptr);
}

}  // namespace kvstore::mvcc::internal
