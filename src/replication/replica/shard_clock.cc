#include "replication/replica/shard_clock.h"

#include <algorithm>

#include "replication/planted_bugs.h"

namespace kvstore::replication {

std::uint64_t ShardClock::counted_ms() const {
    const auto since = std::chrono::floor<std::chrono::milliseconds>(node_.counted() - base_at_);
    return base_ms_ == 0 ? 0 : base_ms_ + static_cast<std::uint64_t>(since.count());
}

std::uint64_t ShardClock::now_ms() const {
    if (planted_bug(bugs::kGroupTimeFollowsStamps)) {
        const auto own_ms = node_.wall_ms() + static_cast<std::uint64_t>(node_.distance_ms());
        return std::max(own_ms, stamps_.last().milliseconds());
    }
    const std::uint64_t counted = counted_ms();
    if (leads_) {
        return counted;
    }
    return std::max(counted, by_date(node_.earliest_ms()));
}

std::uint64_t ShardClock::by_date(std::uint64_t date_ms) const {
    const std::int64_t time = static_cast<std::int64_t>(date_ms) + noted_ahead_ms_;
    return static_cast<std::uint64_t>(std::max<std::int64_t>(time, 0));
}

std::int64_t ShardClock::ahead_ms() const {
    if (!leads_) {
        return noted_ahead_ms_;
    }
    const auto ahead =
        static_cast<std::int64_t>(now_ms()) - static_cast<std::int64_t>(node_.wall_ms());
    const bool is_near = ahead <= NodeClock::kDistanceMsMax && ahead >= -NodeClock::kDistanceMsMax;
    return is_near ? 0 : ahead;
}

bool ShardClock::should_wait_for_date() {
    constexpr Duration kTimeout = std::chrono::seconds(1);
    if (!lacks_date()) {
        date_due_.reset();
        return false;
    }
    date_due_ = date_due_.value_or(node_.counted() + kTimeout);
    return node_.counted() < *date_due_;
}

Version ShardClock::stamp() {
    return stamps_.tick(from_unix_ms(now_ms()));
}

void ShardClock::take_in(const mvcc::ShardState& state) {
    noted_ahead_ms_ = state.clock_ahead_ms;
    if (state.last_stamp <= stamps_.last()) {
        return;
    }
    stamps_.take_in(state.last_stamp);
    if (state.last_stamp.milliseconds() > counted_ms()) {
        count_from(state.last_stamp.milliseconds());
    }
}

void ShardClock::lead() {
    if (!leads_) {
        const std::uint64_t earliest = node_.earliest_ms();
        // Somebody has to begin.
        const std::uint64_t date = earliest != 0 ? earliest : node_.wall_ms();
        count_from(std::max({counted_ms(), by_date(date), std::uint64_t{1}}));
        leads_ = true;
    }
}

void ShardClock::begin_anew() {
    count_from(std::max(stamps_.last().milliseconds(), node_.wall_ms()));
}

void ShardClock::count_from(std::uint64_t now_ms) {
    base_ms_ = now_ms;
    base_at_ = node_.counted();
    publish_to(zero_);
}

void ShardClock::publish_to(std::atomic<MonotonicTime>* zero) {
    zero_ = zero;
    if (zero != nullptr) {
        // Nanoseconds reach 292 years. A time beyond half of that stays at the bound, where
        // ForeignGroup leaves keys with an end to their own core.
        const auto base = std::chrono::milliseconds(std::min(base_ms_, kPublishedMsMax));
        zero->store(base_at_ - base, std::memory_order_release);
    }
}

}  // namespace kvstore::replication
