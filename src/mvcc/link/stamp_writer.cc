#include "mvcc/link/stamp_writer.h"

#include <algorithm>

#include "base/fields.h"
#include "base/hash.h"
#include "collection/header.h"
#include "collection/restored_header.h"
#include "mvcc/internal/entries.h"
#include "mvcc/page_key.h"
#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc::internal {
namespace {

Record page_record(ByteView value) {
    Record record;
    record.kind = ValueKind::kPage;
    record.value = value;
    return record;
}

// Whether neither writer had seen the other's write, and one of them loses a value.
bool is_conflict(const LinkStamp& own, const LinkStamp& other) {
    const WriteId& own_id = own.written();
    const WriteId& other_id = other.written();
    const bool has_own_seen_it = own.seen.site == other_id.site && own.seen.time >= other_id.time;
    const bool is_same_value =
        (own.rank || other.rank) && own.rank_or_id().value == other.rank_or_id().value;
    return own_id.site != other_id.site && other.seen != own_id && !has_own_seen_it &&
           !(own.is_deleted && other.is_deleted) && !own.has_expired && !other.has_expired &&
           !is_same_value;
}

// The stamp under which `winner` goes to all sites, also to the one from which it came.
LinkStamp raised_above(const LinkStamp& loser, LinkStamp winner, const std::string& site) {
    winner.rank = winner.rank_or_id();
    winner.id = {.time = loser.id.time + 1, .site = site};
    winner.via.clear();
    return winner;
}

}  // namespace

Result<std::optional<StoredStamp>> StampWriter::load(ByteView key) {
    make_page_key(key, kStampPage, row_key_);
    KVSTORE_TRY_OK(store_.look_up(row_key_, row_));
    if (!row_.exists) {
        return std::optional<StoredStamp>();
    }
    std::optional<StoredStamp> stored = decode_stamp(row_.record.value, row_.record.mod_revision);
    if (!stored) {
        return corruption("unreadable link stamp of key", key);
    }
    return stored;
}

void StampWriter::store_row(ByteView value) {
    store_.put(row_key_, row_, page_record(value), Change::Cause::kNone);
}

Status StampWriter::store_stamp(ByteView key, const LinkStamp& stamp) {
    make_page_key(key, kStampPage, row_key_);
    KVSTORE_TRY_OK(store_.look_up(row_key_, row_));
    encoded_.clear();
    put_field(encoded_, stamp);
    store_row(encoded_);
    return {};
}

// It beats everything that its writer could have seen, whatever the clocks say.
LinkStamp StampWriter::next_stamp(const std::optional<LinkStamp>& replaced) const {
    const Version shard_time = state_.last_stamp;
    const std::int64_t date_ms =
        static_cast<std::int64_t>(shard_time.milliseconds()) - state_.clock_ahead_ms;
    const Version now(static_cast<std::uint64_t>(std::max<std::int64_t>(date_ms, 0)),
                      shard_time.counter());
    LinkStamp stamp{.id = {.time = now.raw(), .site = rules_.site}};
    if (replaced) {
        const WriteId& written = replaced->written();
        stamp.seen = written.site != rules_.site ? written : replaced->seen;
        if (!planted_bug(bugs::kLinkStampNotRaised)) {
            stamp.id.time = std::max(stamp.id.time, replaced->id.time + 1);
        }
    }
    return stamp;
}

void StampWriter::stamp_local_write(ByteView key,
                                    const Found& old,
                                    const Record* written,
                                    WriteKind kind) {
    // Keys with a lease stay in their site, so other sites see them as deleted.
    const bool was_shown = old.exists && !is_lease(old.record.lease);
    const bool is_shown = written != nullptr && !is_lease(written->lease);
    if (is_merging_ || rules_.find(key) == nullptr || key.size() > kCollectionKeyBytesMax ||
        (!was_shown && !is_shown)) {
        return;
    }
    const bool is_new_write = kind == WriteKind::kWrite || kind == WriteKind::kNewTtl;
    if (is_new_write && rules_.is_ordered_copy(key)) {
        return;  // the write brings the stamp of its source
    }
    const Result<std::optional<StoredStamp>> stored = load(key);
    if (!stored.ok()) {
        failure_ = stored.status();
        return;
    }
    const std::optional<LinkStamp> replaced =
        stamp_of(old.exists ? &old.record : nullptr, *stored, rules_.site);
    const bool expires = kind == WriteKind::kExpiry;
    // An expiry is no new write, so a renewal from another site beats it.
    const bool keeps_stamp = was_shown && !is_new_write;
    LinkStamp stamp = keeps_stamp ? replaced.value_or(LinkStamp()) : next_stamp(replaced);
    if (kind == WriteKind::kNewTtl && was_shown && is_shown && replaced &&
        state_.level >= kStampRankLevel && rules_.find(key)->is_two_way) {
        stamp.rank = {.value = replaced->rank_or_id().value, .ttl = stamp.id};
    }
    stamp.is_deleted = !is_shown;
    stamp.has_expired = expires;
    encoded_.clear();
    put_field(encoded_, stamp);
    store_row(encoded_);
}

Status StampWriter::store_conflict(ByteView key, LinkConflict conflict) {
    make_page_key(key, kConflictPage, row_key_);
    KVSTORE_TRY_OK(store_.look_up(row_key_, row_));
    const auto earlier = decode_fields<LinkConflict>(row_.record.value, "a conflict");
    if (earlier.ok() && earlier->own == conflict.own && earlier->other == conflict.other) {
        return {};
    }
    // A write that this site has lost stays listed, also if its next write wins.
    if (earlier.ok() && !earlier->has_own_won && conflict.has_own_won) {
        conflict = *earlier;
    }
    conflict.count = (earlier.ok() ? earlier->count : 0) + 1;
    store_row(encode_fields(conflict));
    return {};
}

Result<bool> StampWriter::store_merged(const Operation& operation, const LinkStamp& stamp) {
    Found found;
    if (stamp.is_deleted) {
        KVSTORE_TRY_OK(store_.look_up(operation.key, found));
        if (found.exists && !is_lease(found.record.lease)) {
            const bool expires = stamp.has_expired || !found.present;
            store_.erase(
                operation.key, found, expires ? Change::Kind::kExpire : Change::Kind::kDelete, {});
        }
        return true;
    }
    Record record;
    record.kind = static_cast<ValueKind>(operation.delta);
    record.value = operation.argument;
    record.expires_at_ms = operation.expiry_mode == ExpiryMode::kAt ? operation.expires_at_ms : 0;
    record.lease = is_lease(operation.lease) ? 0 : operation.lease;
    std::optional<Bytes> header;
    if (is_collection(record.kind)) {
        const auto whole = decode_fields<WholeCollection>(operation.argument, "a collection");
        const std::uint64_t id = hash64(operation.condition.value, state_.last_stamp.raw()) | 1U;
        header = whole.ok() && whole->is_well_formed()
                     ? collection::restored_header(whole->header, id)
                     : std::nullopt;
        if (!header) {
            return false;
        }
        for (const auto& [number, node] : whole->pages) {
            make_page_key(operation.key, {.id = id, .number = number}, row_key_);
            KVSTORE_TRY_OK(store_.look_up(row_key_, row_));
            store_row(node);
        }
        record.value = *header;
    }
    KVSTORE_TRY_OK(store_.look_up(operation.key, found));
    store_.put(operation.key, found, record, Change::Cause::kNone);
    return true;
}

Status StampWriter::keep_under(ByteView key, LinkStamp stamp) {
    Found found;
    KVSTORE_TRY_OK(store_.look_up(key, found));
    is_merging_ = true;
    if (!stamp.is_deleted && found.present) {
        // A stamp counts only if it has the revision of its record.
        const Bytes value(found.record.value);
        Record record = found.record;
        record.value = value;
        store_.put(key, found, record, Change::Cause::kNone);
    } else if (!stamp.is_deleted) {
        store_.erase(key, found, Change::Kind::kExpire, Change::Cause::kNone);
        stamp.is_deleted = true;
    }
    is_merging_ = false;
    stamp.has_expired = false;
    return store_stamp(key, stamp);
}

Status StampWriter::refuse_merge(ByteView key,
                                 const std::optional<StoredStamp>& stored,
                                 const LinkStamp& current,
                                 const LinkStamp& arriving,
                                 OperationResult& result) {
    const bool needs_answer = current.is_deleted && !arriving.is_deleted &&
                              !(current.has_expired && current.id == arriving.id);
    result.number |= static_cast<std::int64_t>(needs_answer ? MergeOutcome::kLostToTombstone
                                                            : MergeOutcome::kLost);
    encoded_ = needs_answer ? encode_fields(current) : Bytes();
    result.text = encoded_;
    if (needs_answer && stored && rules_.find(key)->is_two_way) {
        // The put may be repeated, and its sender will not return the answer. So the tombstone is
        // renewed (rule 5).
        make_page_key(key, kStampPage, row_key_);
        KVSTORE_TRY_OK(store_.look_up(row_key_, row_));
        store_row(encoded_ + encode_fields(stored->revision));
    }
    return {};
}

Status StampWriter::merge(const Operation& operation, OperationResult& result) {
    const ByteView key = operation.key;
    std::optional<StoredStamp> arriving = decode_stamp(operation.condition.value, Revision());
    if (!arriving || operation.delta < 0 ||
        operation.delta > static_cast<std::int64_t>(ValueKind::kStream) ||
        key.size() > kCollectionKeyBytesMax) {
        result.code = Code::kInvalidArgument;
        return {};
    }
    if (rules_.find(key) == nullptr) {
        result.code = Code::kNotFound;
        return {};
    }
    LinkStamp& stamp = arriving->stamp;
    stamp.is_deleted |=
        operation.expiry_mode == ExpiryMode::kAt && operation.expires_at_ms <= store_.now_ms();

    KVSTORE_TRY(const std::optional<StoredStamp> stored, load(key));
    Found found;
    KVSTORE_TRY_OK(store_.look_up(key, found));
    const std::optional<LinkStamp> current =
        stamp_of(found.exists ? &found.record : nullptr, stored, rules_.site);
    const Revision changed_at =
        std::max(found.record.mod_revision, stored ? stored->revision : Revision());
    const bool is_forced = current && current->id.time != 0 &&
                           current->id.time == operation.condition.revision.value();
    const bool is_reversed = current && !is_forced && rules_.find(key)->is_two_way &&
                             (stamp.outranks(*current) || current->outranks(stamp));
    const bool wins = is_forced || !current || stamp.beats(*current) != is_reversed;
    // Two sites that were loaded with the same data have no conflict.
    const bool is_same_data = !stored && found.exists && found.record.value == operation.argument;

    if (current && current->written().site == rules_.site && is_conflict(*current, stamp) &&
        !is_same_data && stamp.id.time != 0) {
        result.number = kMergeConflictFlag;
        KVSTORE_TRY_OK(store_conflict(key,
                                      {.own = current->written(),
                                       .other = stamp.written(),
                                       .is_own_delete = current->is_deleted,
                                       .is_other_delete = stamp.is_deleted,
                                       .has_own_won = !wins,
                                       .own_revision = changed_at}));
    }
    if (is_reversed && !wins) {
        result.changed = true;
        return keep_under(key, raised_above(stamp, *current, rules_.site));
    }
    if (!wins) {
        return refuse_merge(key, stored, *current, stamp, result);
    }
    if (is_reversed) {
        stamp = raised_above(*current, stamp, rules_.site);
    }
    if (current && (is_forced || current->passed_time != 0)) {
        const std::uint64_t above = std::max(current->id.time, current->passed_time) + 1;
        stamp.passed_time = above > stamp.id.time ? above : 0;
    }
    is_merging_ = true;
    const Result<bool> is_stored = store_merged(operation, stamp);
    is_merging_ = false;
    KVSTORE_TRY_OK(is_stored.status());
    result.changed = *is_stored;
    result.code = *is_stored ? Code::kOk : Code::kInvalidArgument;
    // Sites further on may lack the write that has expired.
    stamp.has_expired = false;
    return *is_stored ? store_stamp(key, stamp) : Status();
}

}  // namespace kvstore::mvcc::internal
