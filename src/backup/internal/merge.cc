#include "backup/internal/merge.h"

#include <algorithm>
#include <utility>

#include "async/all_of.h"
#include "backup/planted_bugs.h"
#include "mvcc/page_key.h"

namespace kvstore::backup {

Merge::Merge(Repository& repository, Seeds seeds, ShardPlan plan, std::size_t keys_max)
    : repository_(repository),
      seeds_(std::move(seeds)),
      plan_(std::move(plan)),
      keys_max_(keys_max) {}

async::Task<Status> Merge::load_ahead() {
    constexpr std::size_t kObjectsAtOnce = 4;
    std::vector<async::Task<Result<Bytes>>> loads;
    for (std::size_t i = next_; i < std::min(next_ + kObjectsAtOnce, plan_.data_objects.size());
         ++i) {
        loads.push_back(repository_.load(plan_.data_objects[i].object));
    }
    auto loaded = co_await async::all_of(&repository_.steps().env().scheduler, std::move(loads));
    std::ranges::move(loaded, std::back_inserter(loaded_));
    co_return repository_.steps().check();
}

async::Task<Status> Merge::step(Sink sink) {
    KVSTORE_ASSERT(!is_done());
    if (next_ < plan_.data_objects.size()) {
        if (loaded_.empty()) {
            KVSTORE_CO_TRY_OK(co_await load_ahead());
        }
        KVSTORE_CO_TRY(const Bytes packed, std::move(loaded_.front()));
        loaded_.pop_front();
        Status sifted;
        Callback<void()> work = [&] {
            sifted = sift(packed, sink);
        };
        co_await repository_.steps().env().disk.run_blocking(std::move(work));
        KVSTORE_CO_TRY_OK(sifted);
        bytes_read_ += from_ == 0 ? plan_.data_objects[next_].object.size : 0;
        ++next_;
    }
    while (seen_count_ > keys_max_ && to_ - from_ > 1) {
        leave_buckets((from_ + to_) / 2);
    }
    if (next_ == plan_.data_objects.size()) {
        const std::size_t end = to_;
        leave_buckets(from_);
        to_ = std::min(end + (end - from_), kBuckets);
        from_ = end;
        next_ = 0;
        loaded_.clear();
        cleared_.clear();
    }
    if (is_done() && is_digest_known_ && digest_ != plan_.point.digest) {
        co_return Status(Code::kCorruption,
                         "the backup of " + plan_.name +
                             " does not match the digest that the shard had at revision " +
                             std::to_string(plan_.point.revision.value()));
    }
    co_return Status();
}

void Merge::leave_buckets(std::size_t first) {
    for (; to_ > first; --to_) {
        Bucket& bucket = buckets_[to_ - 1];
        seen_count_ -= bucket.seen.size();
        bucket = {.seen = {}, .given_until = std::max(bucket.given_until, next_)};
    }
}

bool Merge::decides(const mvcc::PackedRow& row, bool is_change) {
    const Fingerprint key = fingerprint_of(seeds_, row);
    const std::size_t number = key.first % kBuckets;
    if (number < from_ || number >= to_) {
        return false;
    }
    Bucket& bucket = buckets_[number];
    const bool is_first = is_change ? bucket.seen.insert(key).second : !bucket.seen.contains(key);
    seen_count_ += is_first && is_change ? 1 : 0;
    return is_first && next_ >= bucket.given_until;
}

bool Merge::is_inherited(const mvcc::PackedRow& row,
                         const ShardPlan::Range& ancestor,
                         std::uint64_t digest) {
    if (row.kind == mvcc::PackedRow::Kind::kErased) {
        const bool is_inside = cleared_.empty() && plan_.range.contains(ancestor);
        is_digest_known_ = is_digest_known_ && (is_inside || digest == 0);
        return is_inside;
    }
    const Bytes owner = mvcc::owner_of(row.key);
    const auto contains = [&owner](const ShardPlan::Range& range) {
        return range.contains(owner);
    };
    return (contains(plan_.range) || planted_bug(bugs::kSplitRestoreIgnoresRange)) &&
           std::ranges::none_of(cleared_, contains);
}

Status Merge::sift(ByteView packed, Sink& sink) {
    KVSTORE_TRY(std::vector<mvcc::PackedRow> rows, mvcc::unpack_rows(packed));
    const bool is_change = plan_.data_objects[next_].full_backup == FullBackupId();
    const std::uint64_t shard = plan_.data_objects[next_].shard;
    const auto found = plan_.ancestors.find(shard);
    const ShardPlan::Range* const ancestor =
        found != plan_.ancestors.end() ? &found->second : nullptr;
    if (is_change) {
        std::ranges::reverse(rows);
    }
    for (const mvcc::PackedRow& row : rows) {
        if (is_change && row.revision > plan_.point.revision) {
            continue;
        }
        if (row.kind == mvcc::PackedRow::Kind::kClear) {
            if (ancestor == nullptr || ancestor->contains(plan_.range)) {
                plan_.data_objects.resize(next_ + 1);
            } else {
                cleared_.push_back(*ancestor);
            }
            break;
        }
        if (!decides(row, is_change)) {
            continue;
        }
        KVSTORE_TRY(const std::uint64_t digest, mvcc::digest_of(row));
        if (ancestor != nullptr && !is_inherited(row, *ancestor, digest)) {
            continue;
        }
        digest_ += digest;
        key_count_ +=
            row.kind == mvcc::PackedRow::Kind::kPut && !mvcc::is_page_key(row.key) ? 1U : 0U;
        if (row.kind == mvcc::PackedRow::Kind::kPut && sink) {
            sink(row, shard);
        }
    }
    return {};
}

}  // namespace kvstore::backup
