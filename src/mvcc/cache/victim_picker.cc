#include "mvcc/cache/victim_picker.h"

#include <algorithm>
#include <utility>

namespace kvstore::mvcc {

// The record itself tells when and how often it was written, also to a new leader.
VictimPicker::Rank VictimPicker::rank_of(const Record& record,
                                         ReadTable::Reads reads,
                                         std::uint64_t now_ms) {
    Rank rank{.tie_break = random_.next()};
    const std::uint64_t written_ms = record.version.milliseconds();
    if (is_lru(policy_) || is_lfu(policy_)) {
        rank.time_ms = std::max(written_ms, reads.last_ms);
    } else if (policy_ == CachePolicy::kVolatileTtl) {
        rank.time_ms = record.expires_at_ms;
    }
    if (is_lfu(policy_)) {
        const std::uint64_t overwrites = std::max<std::uint64_t>(record.version_count, 1) - 1;
        rank.uses = reads.count + decayed(overwrites, now_ms - std::min(now_ms, written_ms));
        // Otherwise a new leader would evict first what its predecessor kept longest.
        if (written_ms < since_ms_) {
            rank.uses += decayed(1, now_ms - std::min(now_ms, since_ms_));
        }
    }
    return rank;
}

bool VictimPicker::should_evict(const Record& record,
                                ReadTable::Reads reads,
                                std::uint64_t now_ms) {
    const Rank rank = rank_of(record, reads, now_ms);
    // Victims are sampled too. Otherwise the cutoff could only rise, also above the popular keys.
    if (++seen_count_ <= kSampleSize) {
        sample_.push_back(rank);
    } else if (const std::uint64_t at = random_.below(seen_count_); at < kSampleSize) {
        sample_[at] = rank;
    }
    return cutoff_ && rank <= *cutoff_;
}

bool VictimPicker::end_pass() {
    cutoff_.reset();
    if (!sample_.empty()) {
        const auto nth =
            sample_.begin() + static_cast<std::ptrdiff_t>(sample_.size() / kKeysForEachVictim);
        std::ranges::nth_element(sample_, nth);
        cutoff_ = *nth;
    }
    sample_.clear();
    return std::exchange(seen_count_, 0) > 0;
}

}  // namespace kvstore::mvcc
