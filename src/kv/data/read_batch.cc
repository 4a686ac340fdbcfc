#include "kv/data/read_batch.h"

#include <algorithm>
#include <chrono>

#include "base/assert.h"
#include "kv/data/internal/batch_reader.h"
#include "kv/planted_bugs.h"
#include "kv/shard/internal/read_place.h"
#include "replication/host/shown_end.h"

namespace kvstore::kv {
namespace {

// A run of single reads ends once it has copied this much.
constexpr std::size_t kRunCopiedBytesMax = 32U << 10U;
// The pool keeps many small readers for single gets, or a few large ones for pipelines.
constexpr std::size_t kPoolBytesMax = 4U << 20U;
constexpr std::size_t kPooledBytesPerKey = 256;
// For this long, a replica is not checked again for having lost its log. A new shard map ends that.
constexpr Duration kPlacementCheckInterval = std::chrono::milliseconds(250);

}  // namespace

// ---- lifetime ----

BatchReader::BatchReader(Reads& reads)
    : reads_(reads), core_(reads.core_), records_(storage::kRunKeysMax), lists_(reads.client_) {}

BatchReader::~BatchReader() {
    KVSTORE_ASSERT(wait_count_ == 0);
}

[[gnu::always_inline]] inline void BatchReader::add(std::span<const ByteView> keys,
                                                    bool is_together,
                                                    ReadValues values) {
    KVSTORE_ASSERT(parts_.empty() && !kept_);
    if (keys.size() == 1) {
        keys_.push_back(keys.front());
    } else {
        keys_.insert(keys_.end(), keys.begin(), keys.end());
    }
    if (is_together || segments_.empty() || segments_.back().is_together ||
        segments_.back().values != values) {
        segments_.push_back({.end = keys_.size(), .is_together = is_together, .values = values});
    } else {
        segments_.back().end = keys_.size();
    }
}

void BatchReader::keep() {
    if (kept_) {
        return;
    }
    kept_ = Kept{.context = *context_,
                 .keyspace = *keyspace_,
                 .account = options_.account != nullptr ? *options_.account : nullptr};
    context_ = &kept_->context;
    keyspace_ = &kept_->keyspace;
    const std::span<ByteView> keys = std::span(keys_).subspan(next_key_);
    std::size_t bytes = 0;
    for (const ByteView key : keys) {
        bytes += key.size();
    }
    kept_keys_.resize(bytes);
    char* to = kept_keys_.data();
    for (ByteView& key : keys) {
        key = ByteView(to, key.copy(to, key.size()));
        to += key.size();
    }
}

void BatchReader::begin_wait() {
    if (wait_count_++ == 0) {
        keep();
        drop_copies();
        const bool has_entered = core_.gate().try_enter();
        KVSTORE_ASSERT(has_entered);  // peek() has checked
    }
}

void BatchReader::end_wait() {
    KVSTORE_ASSERT(wait_count_ > 0);
    if (--wait_count_ > 0) {
        return;
    }
    spans_.clear();
    async::Gate& gate = core_.gate();  // both calls may destroy this reader
    if (is_released_) {
        return_to_pool();
    } else if (waiter_ != nullptr) {
        std::exchange(waiter_, nullptr)->on_reads_ready();
    }
    gate.leave();
}

[[gnu::noinline]] void BatchReader::drop_copies() {
    copied_.clear();
    copies_.clear();
    if (copies_.capacity() > 2 * kRunCopiedBytesMax) {
        copies_.shrink_to_fit();
    }
}

[[gnu::noinline]] void BatchReader::drop_kept() {
    drop_fetched();
    kept_.reset();
    fetch_keys_max_ = locked_keys_max_ = kFetchKeysMax;
    undecided_lock_count_ = 0;
    waiter_ = nullptr;
}

void BatchReader::return_to_pool() {
    if (kept_) {
        drop_kept();
    }
    if (!copied_.empty()) {
        drop_copies();
    }
    keys_.clear();
    segments_.clear();
    parts_.clear();
    next_key_ = next_segment_ = 0;
    has_read_of_several_ = copies_local_records_ = has_conflict_ = is_released_ = false;
    conflict_count_ = batch_conflict_count_ = 0;
    error_ = Status();
    pooled_bytes_ = (2 * sizeof(BatchReader)) + (keys_.capacity() * kPooledBytesPerKey) +
                    kept_keys_.capacity() + copies_.capacity();
    if (reads_.pool_bytes_ + pooled_bytes_ > kPoolBytesMax) [[unlikely]] {
        const std::unique_ptr<BatchReader> discarded(this);
        return;
    }
    reads_.pool_bytes_ += pooled_bytes_;
    reads_.pool_.emplace_back(this);
}

// ---- routing and confirming ----

bool BatchReader::is_atomic_across_shards(std::size_t begin, std::size_t end) const {
    if (parts_.size() == 1 || !is_linearizable(context_->consistency)) {
        return false;
    }
    const std::span<const std::uint32_t> parts = std::span(key_parts_).subspan(begin, end - begin);
    return std::ranges::adjacent_find(parts, std::not_equal_to()) != parts.end() &&
           core_.check_level().ok() && !planted_bug(bugs::kTxnSkipsSecondLook);
}

[[gnu::always_inline]] inline void BatchReader::join_round(Part& part) {
    const bool is_current = part.shard->group().can_read_now();
    part.uses_session = !is_current || options_.always_uses_session;
    if (part.uses_session) {
        part.revision_min = std::max(part.revision_min, seen_by(*context_, *part.shard));
    }
    part.freshness = is_current ? Freshness::kCurrent : Freshness::kUnknown;
    if (!is_current && part.error.ok()) {
        confirm(part);
    }
}

[[gnu::always_inline]] inline void BatchReader::start() {
    if (fetch_end_ != 0) {
        drop_fetched();
    }
    parts_.clear();
    key_parts_.clear();
    if (keyspace().is_dropped()) [[unlikely]] {
        begin_wait();
        async::spawn(follow(/*part=*/nullptr, keyspace().check_not_dropped()));
        return;
    }
    if (context_->deadline.at != async::Deadline::never().at) {
        error_ = core_.check_deadline(context_->deadline);
        if (!error_.ok()) {
            return;
        }
    }
    layout_ = keyspace().layout();
    if (keyspace().shards().size() == 1) {
        parts_.emplace_back().shard = keyspace().shards().front().get();
        round_began_.reset();
        join_round(parts_.front());
    } else {
        route_to_shards();
    }
    first_lookup_ = wait_count_ == 0 ? lookup_count_ + 1 : 0;
}

void BatchReader::route_to_shards() {
    const Keyspace& routes = keyspace();
    shard_parts_.resize(std::max(shard_parts_.size(), routes.shards().size()));
    key_parts_.resize(keys_.size());
    for (std::size_t i = next_key_; i < keys_.size(); ++i) {
        const ShardHandle& shard = routes.shard_of(keys_[i]);
        std::uint32_t& at = shard_parts_[static_cast<std::size_t>(&shard - routes.shards().data())];
        if (at >= parts_.size() || parts_[at].shard != shard.get()) {
            at = static_cast<std::uint32_t>(parts_.size());
            parts_.emplace_back().shard = shard.get();
        }
        key_parts_[i] = at;
    }
    // With many shards their state is rarely in the cache. Short loops let those misses overlap.
    for (const Part& part : parts_) {
        __builtin_prefetch(part.shard);
        __builtin_prefetch(&part.shard->restoration());
        __builtin_prefetch(&part.shard->group());
    }
    bool has_remote_shard = false;
    for (Part& part : parts_) {
        part.needs_fetch = !part.shard->group().has_replica();
        has_remote_shard = has_remote_shard || part.needs_fetch;
    }
    // Other nodes are asked during the round.
    if (has_remote_shard && options_.may_forward) {
        choose_fetch_range();
        if (start_fetch()) {
            return;
        }
    }
    begin_round();
}

void BatchReader::begin_round() {
    // All revisions come before the first confirmation.
    if (has_read_of_several_ && parts_.size() > 1) {
        for (Part& part : parts_) {
            part.before_round = part.shard->group().complete_revision();
        }
    }
    round_began_.reset();
    for (Part& part : parts_) {
        join_round(part);
    }
}

void BatchReader::confirm(Part& part) {
    KeyspaceShard& shard = *part.shard;
    if (shard.group().readable_index() == Index()) {
        return;
    }
    if (!round_began_) {
        round_began_ = core_.env().clock.boot_now();
    }
    if (*round_began_ >= shard.placement_check_due()) {
        if (must_read_elsewhere(core_, *context_, shard)) {
            return;
        }
        // Weaker levels check less, and an unlisted leader may step down at any time.
        if (is_linearizable(context_->consistency) && !is_unlisted(core_, shard.id())) {
            shard.set_placement_check_due(*round_began_ + kPlacementCheckInterval);
        }
    }
    if (!is_linearizable(context_->consistency) && suits_level(*context_, shard, shard.group())) {
        part.freshness = Freshness::kAtIndex;
        part.index = Index(1);
        return;
    }
    const auto tag = static_cast<std::uint32_t>(&part - parts_.data());
    begin_wait();
    if (context_->trace.is_set()) [[unlikely]] {
        spans_.resize(parts_.size());
        spans_[tag] = trace::Span(context_->trace, core_.env(), "read barrier");
        spans_[tag].note("kvstore.shard", shard.id().value());
    }
    reads_.confirmer().confirm(shard.id(), context_->deadline, this, tag);
}

void BatchReader::on_confirmed(std::uint32_t tag, Index index) {
    parts_[tag].freshness = Freshness::kAtIndex;
    parts_[tag].index = std::max(index, Index(1));
    if (!spans_.empty()) [[unlikely]] {
        spans_[tag].end();
    }
    end_wait();
}

// A fetch finds out what other failures mean. After an outage it would only wait once more.
void BatchReader::on_unconfirmed(std::uint32_t tag, const Status& why) {
    Part& part = parts_[tag];
    if (is_routed() && is_outage(why) && part.shard->group().readable_index() != Index() &&
        !must_read_elsewhere(core_, *context_, *part.shard)) {
        part.error = unconfirmed(why, part.shard->group());
    }
    end_wait();
}

// ---- reading from memory ----

bool BatchReader::is_readable(const Part& part) {
    replication::Group& group = part.shard->group();
    const bool is_fresh =
        part.freshness == Freshness::kCurrent
            ? group.can_read_now()
            : part.freshness == Freshness::kAtIndex && group.readable_index() >= part.index;
    return is_fresh && (part.revision_min == Revision() || group.revision() >= part.revision_min);
}

// Each find() may end the view of the one before. look_up() points the records to their copies.
std::size_t BatchReader::copy_records(const Part& part, std::size_t begin, std::size_t count) {
    const Segment& segment = segments_[next_segment_];
    const std::size_t bytes_max = segment.is_together ? kCopiedBytesMax : kRunCopiedBytesMax;
    for (std::size_t at = begin; at < begin + count; ++at) {
        if (copies_.size() > bytes_max) {
            return at - begin;
        }
        mvcc::Record& record = records_[at].emplace();
        switch (part.shard->group().find(keys_[next_key_ + at], /*now_ms=*/0, &record)) {
            case storage::Lookup::kMustWait: return at - begin;
            case storage::Lookup::kAbsent: records_[at].reset(); break;
            case storage::Lookup::kFound:
                if (segment.values == ReadValues::kInclude) {
                    copied_.push_back({.record = at, .offset = copies_.size()});
                    copies_.append(record.value);
                }
                break;
        }
    }
    return count;
}

std::size_t BatchReader::count_unchanged(const Part& part,
                                         std::size_t begin,
                                         std::size_t count,
                                         Revision since) {
    for (std::size_t at = begin; at < begin + count; ++at) {
        const bool has_changed =
            records_[at] ? records_[at]->mod_revision > since
                         : part.shard->group().may_have_deleted_after(keys_[next_key_ + at], since);
        if (has_changed && !planted_bug(bugs::kKvTearsReadOfSeveralKeys)) {
            has_conflict_ = true;
            return at - begin;
        }
    }
    return count;
}

// Returns: false if only a new read can tell whether the record has expired. One that expired after
// the round began may have been renewed on the leader, or may have been reported as gone.
bool BatchReader::apply_expiry(Part& part, std::size_t at, Moment moment) {
    std::optional<mvcc::Record>& record = records_[at];
    replication::Group& group = part.shard->group();
    // Another core's replica returns no expired record.
    if (!part.shard->is_far() && part.now_ms == 0) {
        part.expired_ms = part.now_ms = group.now_ms();
        if (part.freshness != Freshness::kCurrent) {
            part.expired_ms = hiding_time(core_.env(), group, {.at = *round_began_});
            part.now_ms = std::max(part.now_ms, part.expired_ms);
            if (planted_bug(bugs::kKvRoundOutlastsExpiry) &&
                is_linearizable(context_->consistency)) {
                part.now_ms = part.expired_ms;
            }
        }
    }
    bool is_in_doubt = false;
    if (!part.shard->is_far() && record->has_expired(part.now_ms + kClockMarginMs)) {
        const ExpiryDoubt doubt = expiry_doubt(core_, *context_, *part.shard, part.expired_ms);
        is_in_doubt = doubt.covers(*record) &&
                      (!doubt.is_on_leader || group.find_pending_renewal(replication::Expired::kKey,
                                                                         keys_[next_key_ + at],
                                                                         record->expires_at_ms));
    }
    if (is_in_doubt && (part.freshness != Freshness::kCurrent || !group.is_in_outcome())) {
        record.reset();
        return false;
    }
    if (is_in_doubt || !record->has_expired(part.now_ms)) {
        replication::show_end(*record, group);
        return true;
    }
    const bool is_gone = record->has_expired(part.expired_ms) && moment != Moment::kBeforeRound;
    record.reset();
    return is_gone;
}

void BatchReader::note_revision(Part& part, Revision revision) {
    if (revision > part.revision_min || !part.is_noted) {
        part.revision_min = std::max(part.revision_min, revision);
        part.is_noted = true;
        context_->note_seen(part.shard->id(), part.revision_min);
    }
}

[[gnu::always_inline]] inline std::size_t BatchReader::read_replica(Part& part,
                                                                    std::size_t begin,
                                                                    std::size_t count,
                                                                    Moment moment) {
    replication::Group& group = part.shard->group();
    const bool is_far = part.shard->is_far();
    if (part.lookup != lookup_count_) {
        // join_round() has just found the replica current, and no session is in the way.
        const bool is_checked = lookup_count_ == first_lookup_ && !part.uses_session;
        if (!is_checked && !is_readable(part)) {
            return 0;
        }
        part.lookup = lookup_count_;
        part.now_ms = 0;
        if (moment == Moment::kBeforeLookup) {
            part.before_lookup = group.complete_revision();
            // Another core can acknowledge a write before it publishes that revision as complete.
            if (is_far && needs_exact_revision() &&
                part.before_lookup < (part.freshness == Freshness::kCurrent ? group.revision()
                                                                            : part.revision_min)) {
                return 0;
            }
        }
    }
    std::optional<mvcc::Record>* const records = records_.data() + begin;
    std::size_t found = 0;
    if (is_far || copies_local_records_) {
        found = copy_records(part, begin, count);
    } else {
        found = group.find_all({keys_.data() + next_key_ + begin, count}, {records, count});
        copies_local_records_ = found < count;
    }
    if (moment == Moment::kBeforeRound) {
        found = count_unchanged(part, begin, found, part.before_round);
    } else if (moment == Moment::kBeforeLookup && is_far) {
        found = count_unchanged(part, begin, found, part.before_lookup);
    }
    for (std::optional<mvcc::Record>& record : std::span(records, found)) {
        const auto at = static_cast<std::size_t>(&record - records);
        if (record && record->expires_at_ms != 0 && !apply_expiry(part, begin + at, moment))
            [[unlikely]] {
            found = at;
            break;
        }
    }
    if (part.uses_session && found > 0) {
        // After the rows, since the shard's core may have gone on meanwhile.
        note_revision(part,
                      moment == Moment::kBeforeLookup ? part.before_lookup : group.revision());
    }
    return found;
}

// In the order of the keys, since other cores go on writing meanwhile.
std::size_t BatchReader::look_up_mixed(std::size_t count, Moment moment) {
    // find_all() prefetches only the keys that it is given.
    std::size_t hinted = parts_.size() == 1 && !parts_.front().shard->is_far() ? count : 0;
    for (std::size_t done = 0; done < count;) {
        const std::size_t key = next_key_ + done;
        Part& part = part_of(key);
        if (const KeyList* const list = list_of(key); list != nullptr && list->status.ok()) {
            if (moment == Moment::kBeforeRound && list->may_have_changed) {
                has_conflict_ = true;
                return done;
            }
            if (part.list != kNoList) {  // other lists have updated the session
                note_revision(part, list->revision);
            }
            records_[done++] = list->record(slots_[key - fetch_begin_].at);
            continue;
        }
        const std::size_t end_max = std::min(count, done + storage::kRunKeysMax);
        std::size_t end = done + 1;
        while (end < end_max && part_index(next_key_ + end) == part_index(key)) {
            ++end;
        }
        if (hinted < end) {
            for (hinted = done + 1; hinted < end_max; ++hinted) {
                part_of(next_key_ + hinted).shard->group().hint(keys_[next_key_ + hinted]);
            }
        }
        done += read_replica(part, done, end - done, moment);
        if (done < end) {
            return done;
        }
    }
    return count;
}

[[gnu::always_inline]] inline std::size_t BatchReader::look_up(std::size_t count, Moment moment) {
    ++lookup_count_;
    has_conflict_ = false;
    if (!copied_.empty()) {
        drop_copies();
    }
    Part& first = parts_.front();
    const bool is_one_run = key_parts_.empty() && fetch_end_ == 0 &&
                            count <= storage::kRunKeysMax && !first.shard->is_far();
    const std::size_t found =
        is_one_run ? read_replica(first, 0, count, moment) : look_up_mixed(count, moment);
    for (const Copy& copy : copied_) {
        if (std::optional<mvcc::Record>& record = records_[copy.record]) {
            record->value = ByteView(copies_.data() + copy.offset, record->value.size());
        }
    }
    return found;
}

[[gnu::always_inline]] inline ReadResults BatchReader::results(std::size_t count) {
    const std::span<std::optional<mvcc::Record>> records(records_.data(), count);
    if (segments_[next_segment_].values == ReadValues::kOmit) {
        for (std::optional<mvcc::Record>& record : records) {
            if (record) {
                record->value = {};
            }
        }
    }
    return {.key_count = count, .records = records};
}

ReadResults BatchReader::failure(const Status& why) const {
    const Segment& segment = segments_[next_segment_];
    return {.key_count = segment.is_together ? segment.end - next_key_ : 1, .error = &why};
}

ReadResults BatchReader::try_together(std::size_t count) {
    if (const KeyList* const list = list_of(next_key_);
        list != nullptr && list->shard == nullptr && !list->status.ok()) {
        return on_failed_list(/*part=*/nullptr, list->status);  // of fetch_with_locks()
    }
    records_.resize(std::max(records_.size(), count));
    const bool is_atomic = is_atomic_across_shards(next_key_, next_key_ + count);
    const bool was_copying = copies_local_records_;
    const std::size_t found =
        look_up(count, is_atomic ? Moment::kBeforeRound : Moment::kBeforeLookup);
    if (found < count) {
        if (has_conflict_ && is_atomic) {
            on_conflict();
            return {};
        }
        return was_copying == copies_local_records_ ? on_miss(next_key_ + found) : ReadResults();
    }
    if (planted_bug(bugs::kKvReadManyMixesShards) &&
        part_index(next_key_) != part_index(next_key_ + 1)) {
        std::swap(records_[0], records_[1]);
    }
    const ReadResults all = results(count);
    if (options_.account != nullptr) {
        return all;
    }
    std::size_t bytes = 0;
    for (const std::optional<mvcc::Record>& record : all.records) {
        bytes += record ? record->value.size() : 0;
    }
    if (bytes > options_.values_bytes_max) {
        read_error_ = too_many_values(options_.values_bytes_max);
        return failure(read_error_);
    }
    return all;
}

[[gnu::always_inline]] inline ReadResults BatchReader::try_next() {
    if (fetch_end_ != 0 && next_key_ >= fetch_end_) {
        drop_fetched();
    }
    const Segment& segment = segments_[next_segment_];
    if (segment.is_together) {
        return try_together(segment.end - next_key_);
    }
    const bool was_copying = copies_local_records_;
    const std::size_t found =
        look_up(std::min(segment.end - next_key_, storage::kRunKeysMax),
                needs_exact_revision() ? Moment::kBeforeLookup : Moment::kAny);
    if (found > 0) {
        return results(found);
    }
    return was_copying == copies_local_records_ ? on_miss(next_key_) : ReadResults();
}

[[gnu::always_inline]] inline ReadResults BatchReader::peek(ReadWaiter* waiter) {
    KVSTORE_ASSERT(wait_count_ == 0);
    if (core_.is_refusing()) [[unlikely]] {
        error_ = core_.enter().status();
    }
    while (wait_count_ == 0) {
        if (!error_.ok()) [[unlikely]] {
            return failure(error_);
        }
        if (!is_routed()) {
            start();
        } else if (const ReadResults next = try_next(); !next.must_wait()) {
            return next;
        }
    }
    waiter_ = waiter;
    return {};
}

// ---- the caller's handle ----

void ReadBatch::begin(Reads& reads,
                      const CallContext& context,
                      const KeyspaceHandle& keyspace,
                      const ReadOptions& options) {
    KVSTORE_ASSERT(context.at == nullptr);
    clear();
    if (reads.pool_.empty()) [[unlikely]] {
        reads.pool_.push_back(std::make_unique<BatchReader>(reads));
    }
    reader_ = reads.pool_.back().release();
    reads.pool_.pop_back();
    reads.pool_bytes_ -= reader_->pooled_bytes_;
    reader_->context_ = &context;
    reader_->keyspace_ = &keyspace;
    reader_->options_ = options;
}

void ReadBatch::add_each(std::span<const ByteView> keys, ReadValues values) {
    if (!keys.empty()) {
        reader_->add(keys, /*is_together=*/false, values);
    }
}

void ReadBatch::add_together(std::span<const ByteView> keys, ReadValues values) {
    KVSTORE_ASSERT(!keys.empty());
    reader_->add(keys, /*is_together=*/keys.size() > 1, values);
    reader_->has_read_of_several_ |= keys.size() > 1;
}

ReadResults ReadBatch::peek(ReadWaiter* waiter) {
    return reader_->peek(waiter);
}

void ReadBatch::advance(std::size_t key_count) {
    BatchReader& reader = *reader_;
    const BatchReader::Segment& segment = reader.segments_[reader.next_segment_];
    reader.next_key_ += key_count;
    reader.conflict_count_ = 0;
    if (reader.next_key_ == segment.end) {
        ++reader.next_segment_;
    } else {
        KVSTORE_ASSERT(reader.next_key_ < segment.end && (!segment.is_together || key_count == 0));
    }
}

// A loan cannot be taken from a client that has stopped reading, so held_bytes() takes its place.
void ReadBatch::keep() {
    if (reader_ != nullptr && !is_waiting()) {
        reader_->keep();
        reader_->drop_copies();
        reader_->loan_.reset();
    }
}

void ReadBatch::catch_up() {
    if (reader_ != nullptr) {
        reader_->catch_up();
    }
}

void ReadBatch::release() {
    BatchReader* const reader = std::exchange(reader_, nullptr);
    if (reader->wait_count_ > 0) {
        reader->is_released_ = true;
    } else {
        reader->return_to_pool();
    }
}

bool ReadBatch::is_done() const {
    return reader_ == nullptr || reader_->next_key_ == reader_->keys_.size();
}

bool ReadBatch::is_waiting() const {
    return reader_ != nullptr && reader_->wait_count_ > 0;
}

std::size_t ReadBatch::held_bytes() const {
    if (reader_ == nullptr || !reader_->kept_) {
        return 0;
    }
    const bool holds_values = reader_->fetch_end_ != 0 && !is_waiting() && !reader_->loan_;
    return reader_->kept_keys_.size() + (reader_->keys_.size() * sizeof(ByteView)) +
           (reader_->parts_.size() * sizeof(BatchReader::Part)) +
           (holds_values ? reader_->lists_.held_bytes() : 0);
}

ByteView ReadBatch::key(std::size_t at) const {
    return reader_->keys_[reader_->next_key_ + at];
}

ShardId ReadBatch::shard(std::size_t at) const {
    return reader_->keyspace().is_quorum() ? ShardId()
                                           : reader_->part_of(reader_->next_key_ + at).shard->id();
}

Revision ReadBatch::revision(std::size_t at) const {
    KVSTORE_ASSERT(!reader_->options_.may_forward);
    const std::size_t key = reader_->next_key_ + at;
    const KeyList* const list = reader_->list_of(key);
    return list != nullptr && list->status.ok() ? list->revision
                                                : reader_->part_of(key).before_lookup;
}

const KeyspaceHandle& ReadBatch::keyspace() const {
    return *reader_->keyspace_;
}

Result<std::optional<OwnedRecord>> ReadBatch::take(std::size_t at) {
    const std::size_t key = reader_->next_key_ + at;
    if (KeyList* const list = reader_->list_of(key); list != nullptr && list->status.ok()) {
        return list->take(reader_->slots_[key - reader_->fetch_begin_].at);
    }
    const std::optional<mvcc::Record>& record = reader_->records_[at];
    if (!record) {
        return std::optional<OwnedRecord>();
    }
    KVSTORE_TRY_OK(borrow(reader_->context_->loan, record->value.size()));
    return std::optional(OwnedRecord::copy_of(*record));
}

}  // namespace kvstore::kv
