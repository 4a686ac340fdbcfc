// The part of BatchReader for keys that are cold, locked, changing, moved or on other nodes.
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "async/sync.h"
#include "base/reason.h"
#include "kv/data/internal/batch_reader.h"
#include "kv/shard/internal/read_place.h"
#include "kv/txn/internal/divided_read.h"

namespace kvstore::kv {
namespace {

// Of the values of a fetch for several reads. Each list gets its share by its number of keys.
constexpr std::size_t kFetchBytesMax = 4U << 20U;
constexpr std::size_t kFetchShrinkFactor = 8;
constexpr std::uint32_t kRoundsWithoutLocks = 2;
// Each conflict delays all later reads, so the batch as a whole has a limit too.
constexpr std::uint32_t kBatchConflictsMax = 4;
// After one wait for an unavailable decision, a fetch from the locked shard gets only this time.
constexpr Duration kUndecidedLockTimeout = std::chrono::milliseconds(300);
// After so many failures, the shard is not asked again.
constexpr std::uint32_t kUndecidedLocksMax = 6;

// Whether the failure of a list may be due to only some of its reads.
bool may_pass_with_fewer_keys(const Status& why) {
    return why.code() == Code::kTooLarge || why.code() == Code::kOverloaded ||
           why.code() == Code::kLocked || why.code() == Code::kInvalidArgument;
}

}  // namespace

// ---- what to do about a read without a result ----

ReadResults BatchReader::on_miss(std::size_t key) {
    Part& part = part_of(key);
    if (!options_.may_forward && must_read_elsewhere(core_, *context_, *part.shard)) {
        part.error = Status(Code::kUnavailable, "the shard is not on this node");
    }
    if (!part.error.ok()) {
        return failure(part.error);
    }
    if (const KeyList* const list = list_of(key)) {
        return on_failed_list(&part, list->status);
    }
    part.needs_fetch = true;
    if (copies_.size() > kCopiedBytesMax) {
        for (std::size_t i = next_key_; i < segments_[next_segment_].end; ++i) {
            part_of(i).needs_fetch = true;
        }
    }
    choose_fetch_range();
    find_other_misses();
    start_fetch();
    return {};
}

ReadResults BatchReader::on_failed_list(Part* part, const Status& why) {
    KVSTORE_ASSERT(!why.ok());
    if (why.code() == Code::kMoved || why.code() == Code::kNotFound) {
        begin_wait();
        async::spawn(follow(part, why));
        return {};
    }
    if (is_fetch_shared_ && may_pass_with_fewer_keys(why)) {
        fetch_keys_max_ = std::max<std::size_t>(slots_.size() / kFetchShrinkFactor, 1);
        drop_fetched();
        return {};
    }
    if (part != nullptr &&
        (why.reason() == Reason::kLockUndecided || (part->has_undecided_lock && is_outage(why)))) {
        return on_undecided_lock(*part, why);
    }
    // The reads beyond this fetch do not wait for the shard once more.
    if (is_outage(why) && part != nullptr && !keyspace().is_quorum() && !is_readable(*part)) {
        part->error = why;
    }
    return failure(why);
}

// The shard's other keys are readable, so the remaining reads are fetched one at a time.
ReadResults BatchReader::on_undecided_lock(Part& part, const Status& why) {
    if (why.reason() == Reason::kLockUndecided) {
        undecided_lock_error_ = why;
    }
    part.has_undecided_lock = true;
    if (++undecided_lock_count_ >= kUndecidedLocksMax) {
        part.error = undecided_lock_error_;
    } else if (is_fetch_shared_) {
        drop_fetched();
        return {};
    }
    return failure(undecided_lock_error_);
}

void BatchReader::on_conflict() {
    if (fetch_end_ != 0) {
        fetch_keys_max_ = 1;  // the keys of other reads may have caused it
        drop_fetched();
    }
    if (++conflict_count_ < kRoundsWithoutLocks && ++batch_conflict_count_ < kBatchConflictsMax) {
        begin_round();
    } else {
        begin_wait();
        async::spawn(fetch_with_locks());
    }
}

async::Task<void> BatchReader::follow(Part* part, Status why) {
    if (std::exchange(followed_key_, next_key_) != next_key_) {
        context_->moved_since = {};
        context_->has_newest_shards = false;
    }
    if (options_.may_forward) {
        why = co_await core_.keyspaces().renew(context_, &kept_->keyspace, std::move(why));
    }
    if (why.ok()) {
        parts_.clear();
    } else if (keyspace().is_dropped() || why.code() == Code::kNotFound) {
        error_ = std::move(why);
    } else if (part == nullptr) {
        lists_.all().front().status = Status(Code::kUnavailable, std::string(why.message()));
    } else {
        part->error = std::move(why);
    }
    end_wait();
}

// ---- the order between batches ----

bool BatchReader::may_be_outdated(const KeyList& list) const {
    // Expiry changes no revision, and goes by another node's clock.
    constexpr std::uint64_t kExpiryMarginMs = 1000;
    if (!list.status.ok()) {
        return false;
    }
    if (list.shard == nullptr || is_beyond_session(*context_, *list.shard) ||
        list.revision < std::max(seen_by(*context_, *list.shard), list.shard->group().revision())) {
        return true;
    }
    const std::uint64_t soon_ms = core_.now_ms() + kExpiryMarginMs;
    for (std::size_t i = 0; i < list.keys.size(); ++i) {
        if (const auto record = list.record(i); record && record->has_expired(soon_ms)) {
            return true;
        }
    }
    return false;
}

void BatchReader::catch_up() {
    KVSTORE_ASSERT(wait_count_ == 0);
    if (!kept_ || !is_routed() || keyspace().is_quorum()) {
        return;
    }
    for (Part& part : parts_) {
        if (part.uses_session) {
            part.revision_min = std::max(part.revision_min, seen_by(*context_, *part.shard));
        }
    }
    if (std::ranges::any_of(lists_.all(),
                            [this](const KeyList& list) { return may_be_outdated(list); })) {
        drop_fetched();
    }
}

// ---- planning a fetch ----

void BatchReader::drop_fetched() {
    if (fetch_end_ == 0) {
        return;
    }
    if (next_key_ >= fetch_end_ && fetch_keys_max_ < kFetchKeysMax &&
        lists_.held_bytes() < kFetchBytesMax / 2) {
        fetch_keys_max_ = std::min(2 * std::max(fetch_keys_max_, slots_.size()), kFetchKeysMax);
    }
    // The caller's loan cannot shrink, and the next values take the place of these.
    if (next_key_ == fetch_begin_ && conflict_count_ > 0) {
        kept_->context.loan = nullptr;
    }
    fetch_end_ = 0;
    lists_.clear();
    fetch_context_ = {};
    loan_.reset();
    for (Part& part : parts_) {
        part.list = kNoList;
    }
}

// The next read, and further whole reads up to the limit.
void BatchReader::choose_fetch_range() {
    keep();
    drop_fetched();
    const Segment& first = segments_[next_segment_];
    const std::size_t first_end = first.is_together ? first.end : next_key_ + 1;
    const std::size_t keys_max = undecided_lock_count_ == 0 ? fetch_keys_max_ : 1;
    const std::size_t end_max = std::max(first_end, next_key_ + keys_max);
    fetch_begin_ = next_key_;
    for (const Segment& segment : std::span(segments_).subspan(next_segment_)) {
        if (segment.end > end_max) {
            fetch_end_ = segment.is_together ? fetch_end_ : end_max;
            break;
        }
        fetch_end_ = segment.end;
    }
    is_fetch_shared_ = fetch_end_ > first_end;
    slots_.assign(fetch_end_ - fetch_begin_, Slot());
}

// So that the shards wait for their disks and locks at the same time.
void BatchReader::find_other_misses() {
    for (std::size_t key = fetch_begin_; key < fetch_end_; ++key) {
        Part& part = part_of(key);
        mvcc::Record record;
        part.needs_fetch = part.needs_fetch || !is_readable(part) ||
                           part.shard->group().find(keys_[key], /*now_ms=*/0, &record) ==
                               storage::Lookup::kMustWait;
    }
}

// Each read of a quorum keyspace has its own list, because it has its own replicas.
void BatchReader::add_to_lists(std::size_t begin, std::size_t end, bool is_atomic) {
    std::uint32_t own_list = kNoList;
    for (std::size_t key = begin; key < end; ++key) {
        Part& part = part_of(key);
        if (!part.needs_fetch || !part.error.ok() ||
            (!options_.may_forward && !part.shard->group().has_replica())) {
            continue;
        }
        std::uint32_t& number = keyspace().is_quorum() ? own_list : part.list;
        if (number == kNoList) {
            number = static_cast<std::uint32_t>(lists_.all().size());
            lists_.add(keyspace().shard_of(keys_[key]));
        }
        KeyList& list = lists_.all()[number];
        slots_[key - fetch_begin_] = {.list = number,
                                      .at = static_cast<std::uint32_t>(list.keys.size())};
        list.keys.push_back(keys_[key]);
        list.may_have_changed |= is_atomic;
    }
}

bool BatchReader::start_fetch() {
    const Segment* segment = &segments_[next_segment_];
    for (std::size_t key = fetch_begin_; key < fetch_end_;) {
        const std::size_t end = segment->is_together ? segment->end : key + 1;
        add_to_lists(key, end, segment->is_together && is_atomic_across_shards(key, end));
        segment += end == segment->end ? 1 : 0;
        key = end;
    }
    bool looks_twice = false;
    for (KeyList& list : lists_.all()) {
        list.values_bytes_max = is_fetch_shared_ ? kFetchBytesMax / slots_.size() * list.keys.size()
                                                 : options_.values_bytes_max;
        looks_twice = looks_twice || list.may_have_changed;
    }
    begin_wait();
    async::spawn(fetch(looks_twice));
    return looks_twice;
}

// ---- fetching ----

const CallContext* BatchReader::fetch_context() {
    fetch_context_ = *context_;
    for (std::size_t key = fetch_begin_; undecided_lock_count_ > 0 && key < fetch_end_; ++key) {
        if (part_of(key).has_undecided_lock) {
            fetch_context_.deadline.at =
                std::min(context_->deadline.at, core_.deadline_after(kUndecidedLockTimeout).at);
        }
    }
    if (kept_->account != nullptr) {
        fetch_context_.loan = &loan_.emplace(kept_->account.get());
    }
    return &fetch_context_;
}

async::Task<void> BatchReader::fetch(bool looks_twice) {
    const CallContext* const context = fetch_context();
    if (keyspace().is_quorum()) {
        async::Gate running(core_.env().scheduler);
        for (KeyList& list : lists_.all()) {
            running.spawn(fetch_from_ring(context, &list));
        }
        co_await running.close();
    } else {
        co_await lists_.read(context);
    }
    // The round begins between the two looks, so the keys in memory share a moment with the lists.
    if (looks_twice && is_routed() && !is_released_) {
        begin_round();
        co_await lists_.recheck(context->deadline);
    }
    end_wait();
}

async::Task<void> BatchReader::fetch_from_ring(const CallContext* context, KeyList* list) {
    const std::vector<Bytes> keys(list->keys.begin(), list->keys.end());
    Result<Records> records =
        co_await reads_.leaderless_.get_many(context, *keyspace_, &keys, list->values_bytes_max);
    list->set_result(std::move(records));
}

// Reads the keys of the next reads into one list, at one moment, whatever their shards are.
async::Task<void> BatchReader::fetch_with_locks() {
    const bool has_failed_shard =
        std::ranges::any_of(parts_, [](const Part& part) { return !part.error.ok(); });
    fetch_keys_max_ = has_failed_shard ? 1 : locked_keys_max_;
    batch_conflict_count_ = 0;
    choose_fetch_range();
    KeyList& list = lists_.add(/*shard=*/nullptr);
    for (std::uint32_t at = 0; at < slots_.size(); ++at) {
        slots_[at] = {.list = 0, .at = at};
        list.keys.push_back(keys_[fetch_begin_ + at]);
    }
    const std::vector<Bytes> keys(list.keys.begin(), list.keys.end());
    const std::size_t bytes_max = is_fetch_shared_ ? kFetchBytesMax : options_.values_bytes_max;
    auto looks =
        co_await look_at_keys(&reads_.client_, fetch_context(), *keyspace_, &keys, bytes_max);
    list.status = looks.status();
    if (looks.ok()) {
        list.set_result(take_records(*looks, keys.size()));
        for (const ShardLook& look : *looks) {
            Part& part = part_of(fetch_begin_ + look.places.front());
            part.revision_min = std::max(part.revision_min, look.revision);
        }
    } else if (is_fetch_shared_) {
        // The failure may be that of another read.
        fetch_keys_max_ = locked_keys_max_ =
            may_pass_with_fewer_keys(list.status) ? 1 + (slots_.size() / kFetchShrinkFactor) : 1;
        drop_fetched();
    }
    end_wait();
}

}  // namespace kvstore::kv
