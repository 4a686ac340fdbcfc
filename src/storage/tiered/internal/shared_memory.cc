#include "storage/tiered/internal/shared_memory.h"

#include <algorithm>
#include <utility>

namespace kvstore::storage {
namespace {

constexpr std::uint64_t kCacheBytesMax = 256U << 20U;
constexpr std::uint64_t kCacheDivisor = 16;
constexpr std::uint64_t kStepsPerBudget = 4096;
constexpr std::uint64_t kBuffersPerShare = 4;
constexpr std::uint64_t kBuffersPerBudgetMin = 16;

std::uint64_t distance(std::uint64_t one, std::uint64_t other) {
    return std::max(one, other) - std::min(one, other);
}

std::uint64_t value_of(const std::atomic<std::uint64_t>& count) {
    return count.load(std::memory_order_relaxed);
}

// For memory that no engine reports: history that waits to be written, free slots, and the copies
// of a running cut. It grows with the budget, and is negligible in a small one.
std::uint64_t reserve_of(std::uint64_t bytes) {
    constexpr std::uint64_t kUnreservedBytes = 64U << 20U;
    constexpr std::uint64_t kReserveBytesMax = 64U << 20U;
    return std::min((bytes - std::min(bytes, kUnreservedBytes)) / 4, kReserveBytesMax);
}

std::uint64_t cache_bytes_of(std::uint64_t bytes) {
    return std::min(bytes / kCacheDivisor, kCacheBytesMax);
}

}  // namespace

SharedMemory::SharedMemory(std::uint64_t bytes, Tuning how)
    : budget_bytes(bytes),
      tuning(how),
      cache_bytes(cache_bytes_of(bytes)),
      row_bytes_max(bytes - cache_bytes - reserve_of(bytes)),
      cache(sorted::make_block_cache(cache_bytes)) {}

std::shared_ptr<SharedMemory> make_shared_memory(std::uint64_t bytes, Tuning tuning) {
    return std::make_shared<SharedMemory>(bytes, tuning);
}

MemoryForecast forecast_of(const SharedMemory& memory) {
    const auto& sums = memory.tuning_sums;
    // An engine keeps all its rows only up to 90 % of the budget, and a start reads them up to 85 %.
    const std::uint64_t rows =
        (value_of(sums.wanted_bytes) / 80 * 100) + value_of(memory.kept_bytes);
    std::uint64_t wanted = rows;
    while (wanted - cache_bytes_of(wanted) - reserve_of(wanted) < rows) {
        wanted += 1 + (wanted / 100);
    }
    return {.tuning = memory.tuning,
            .budget_bytes = memory.budget_bytes,
            .reads_each_hour = value_of(sums.reads_each_hour),
            .misses_each_hour = value_of(sums.misses_each_hour),
            .predicted_misses_each_hour = value_of(sums.predicted_misses_each_hour),
            .wanted_bytes = wanted};
}

namespace tiered {

MemoryShare::MemoryShare(std::shared_ptr<SharedMemory> memory, bool evicts)
    : memory_(std::move(memory)), evicts_(evicts) {
    memory_->engine_count += 1;
    memory_->evicting_count += evicts_ ? 1 : 0;
}

void MemoryShare::leave() {
    if (!std::exchange(has_left_, true)) {
        used_ = changed_ = 0;
        tell();
        memory_->engine_count -= 1;
        memory_->evicting_count -= evicts_ ? 1 : 0;
    }
}

void MemoryShare::report(std::uint64_t used_bytes, std::uint64_t changed_bytes) {
    if (has_left_) {
        return;
    }
    used_ = used_bytes;
    changed_ = changed_bytes;
    if (std::max(distance(used_, told_used_), distance(changed_, told_changed_)) >
        memory_->row_bytes_max / kStepsPerBudget) {
        tell();
    }
}

// A fall wraps around, in the difference and again in the sum.
void MemoryShare::tell() {
    (evicts_ ? memory_->evictable_bytes : memory_->kept_bytes) +=
        used_ - std::exchange(told_used_, used_);
    memory_->changed_bytes += changed_ - std::exchange(told_changed_, changed_);
}

std::uint64_t MemoryShare::budget() const {
    const std::uint64_t all = memory_->row_bytes_max;
    return all - std::min(value_of(memory_->kept_bytes), all - (all / 4));
}

std::uint64_t MemoryShare::buffer_bytes() const {
    return memory_->row_bytes_max /
           std::max(kBuffersPerBudgetMin, kBuffersPerShare * value_of(memory_->engine_count));
}

std::uint64_t MemoryShare::total() const {
    return value_of(memory_->evictable_bytes) - told_used_ + used_;
}

std::uint64_t MemoryShare::guaranteed() const {
    return budget() / (2 * std::max<std::uint64_t>(value_of(memory_->evicting_count), 1));
}

std::uint64_t MemoryShare::excess(std::uint64_t percent) const {
    if (!evicts_) {
        return 0;
    }
    if (is_given_up_) {
        return used_;
    }
    const std::uint64_t all = total();
    const std::uint64_t beyond = all - std::min(all, budget() * percent / 100);
    return beyond == 0 ? 0 : std::min(beyond, used_ - std::min(used_, guaranteed() + granted_));
}

std::uint64_t MemoryShare::part_of_excess(std::uint64_t percent) const {
    const double part = static_cast<double>(used_) / static_cast<double>(total() + 1);
    return is_given_up_ ? excess(percent)
                        : static_cast<std::uint64_t>(part * static_cast<double>(excess(percent)));
}

bool MemoryShare::has_much_room() const {
    return !is_given_up_ && (total() < budget() / 2 || used_ < guaranteed() / 2);
}

bool MemoryShare::has_changed_beyond(std::uint64_t divisor) const {
    const std::uint64_t bound = memory_->row_bytes_max / divisor;
    const std::uint64_t all = value_of(memory_->changed_bytes) - told_changed_ + changed_;
    return all > bound && 2 * changed_ * value_of(memory_->engine_count) > bound;
}

}  // namespace tiered
}  // namespace kvstore::storage
