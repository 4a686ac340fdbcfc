#include "storage/tiered/internal/memory_tuner.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <utility>

namespace kvstore::storage::tiered {
namespace {

// A read loses two thirds of its weight in this time.
constexpr double kFadingSeconds = 60;
constexpr double kAdvisedMissRate = 0.01;

// The rest of the budget is for whichever engine needs it at the moment.
constexpr std::uint64_t kDividedPercent = 90;
constexpr std::uint64_t kStepPercent = 5;
constexpr Duration kStepInterval = std::chrono::minutes(1);
constexpr Duration kPauseAfterFailedStep = std::chrono::minutes(10);
// The sizes at which an engine's curve is looked at.
constexpr std::size_t kCurveSteps = 32;

// The lowest class is about one miss a second for each TiB.
std::size_t gain_class_of(double misses_per_second_and_byte) {
    const double place = 2 * (40 + std::log2(misses_per_second_and_byte));
    return static_cast<std::size_t>(std::clamp<double>(place, 0, kGainClassCount - 1));
}

}  // namespace

void MemoryTuner::tend(MonotonicTime now, std::optional<Rows> rows) {
    Figures figures{.guaranteed_bytes = share_.guaranteed_use(), .wanted_bytes = share_.used()};
    const std::optional<MonotonicTime> before = std::exchange(tended_at_, now);
    if (!rows || !before) {
        model_ = {};
        misses_ = seconds_ = 0;
    } else {
        const double elapsed = std::chrono::duration<double>(now - *before).count();
        const double share = std::exp(-elapsed / kFadingSeconds);
        model_.set_key_count(std::max(rows->count, rows->kept_count + 1));
        model_.fade(share);
        misses_ *= share;
        seconds_ = (seconds_ + elapsed) * share;
    }
    if (rows && rows->kept_count > 0 && seconds_ > 0 && model_.reads() >= 1) {
        const auto kept = static_cast<double>(rows->kept_count);
        const double row_bytes = static_cast<double>(rows->kept_bytes) / kept;
        const auto each_hour = [this](double count) {
            return static_cast<std::uint64_t>(count * 3600 / seconds_);
        };
        figures.reads_each_hour = each_hour(model_.reads());
        figures.misses_each_hour = each_hour(misses_);
        figures.predicted_misses_each_hour = each_hour(model_.misses_with(kept));
        figures.wanted_bytes = static_cast<std::uint64_t>(
            row_bytes * model_.keys_for(kAdvisedMissRate * model_.reads()));
        if (memory_.tuning == Tuning::kAuto) {
            add_demand(row_bytes, figures);
        }
    }
    publish(figures);
    if (memory_.tuning == Tuning::kAuto) {
        move(now);
    }
}

// Follows the convex hull of the curve, so that a flat part before a drop counts with that drop.
void MemoryTuner::add_demand(double row_bytes, Figures& to) const {
    const std::uint64_t least = share_.guaranteed();
    const std::uint64_t most = share_.budget() * kDividedPercent / 100;
    const std::uint64_t step = (most - least) / kCurveSteps;
    std::array<double, kCurveSteps + 1> misses{};
    for (std::size_t i = 0; i <= kCurveSteps; ++i) {
        misses[i] = model_.misses_with(static_cast<double>(least + (i * step)) / row_bytes);
    }
    for (std::size_t from = 0; from < kCurveSteps && step > 0;) {
        const auto gain_up_to = [&](std::size_t end) {
            return (misses[from] - misses[end]) / static_cast<double>((end - from) * step);
        };
        std::size_t best = from + 1;
        for (std::size_t end = best + 1; end <= kCurveSteps; ++end) {
            best = gain_up_to(end) > gain_up_to(best) ? end : best;
        }
        if (gain_up_to(best) > 0) {
            to.demand[gain_class_of(gain_up_to(best) / seconds_)] += (best - from) * step;
        }
        from = best;
    }
}

// A fall wraps around, in the difference and again in the sum.
void MemoryTuner::publish(const Figures& figures) {
    const auto replace = [](auto& sum, std::uint64_t before, std::uint64_t now) {
        if (before != now) {
            sum += now - before;
        }
    };
    auto& sums = memory_.tuning_sums;
    replace(sums.guaranteed_bytes, published_.guaranteed_bytes, figures.guaranteed_bytes);
    replace(sums.wanted_bytes, published_.wanted_bytes, figures.wanted_bytes);
    replace(sums.reads_each_hour, published_.reads_each_hour, figures.reads_each_hour);
    replace(sums.misses_each_hour, published_.misses_each_hour, figures.misses_each_hour);
    replace(sums.predicted_misses_each_hour,
            published_.predicted_misses_each_hour,
            figures.predicted_misses_each_hour);
    for (std::size_t gain = 0; gain < kGainClassCount; ++gain) {
        replace(sums.demand[gain], published_.demand[gain], figures.demand[gain]);
    }
    published_ = figures;
}

// The class at which the memory runs out is shared in proportion to the demands.
std::uint64_t MemoryTuner::find_allotment() const {
    const auto& sums = memory_.tuning_sums;
    std::uint64_t left = share_.budget() * kDividedPercent / 100;
    left -= std::min<std::uint64_t>(left, sums.guaranteed_bytes);
    double allotment = 0;
    for (std::size_t gain = kGainClassCount; gain-- > 0 && left > 0;) {
        const std::uint64_t asked = sums.demand[gain];
        const std::uint64_t given = std::min(left, asked);
        if (asked > 0) {
            allotment += static_cast<double>(published_.demand[gain]) * static_cast<double>(given) /
                         static_cast<double>(asked);
        }
        left -= given;
    }
    return static_cast<std::uint64_t>(allotment);
}

// A smaller grant evicts nothing by itself, so it applies at once. The grants then always fit.
void MemoryTuner::move(MonotonicTime now) {
    const std::uint64_t allotment = find_allotment();
    if (now >= next_move_at_) {
        const auto& sums = memory_.tuning_sums;
        const double miss_rate = static_cast<double>(sums.misses_each_hour) /
                                 static_cast<double>(sums.reads_each_hour + 1);
        const std::optional<std::uint64_t> before = std::exchange(granted_before_, std::nullopt);
        next_move_at_ = now + kStepInterval;
        if (before && miss_rate > (1.05 * miss_rate_before_) + 0.005) {
            granted_ = *before;
            next_move_at_ = now + kPauseAfterFailedStep;
        } else if (allotment > granted_) {
            granted_before_ = granted_;
            miss_rate_before_ = miss_rate;
            // What the engine holds already moves nothing.
            granted_ = std::max(granted_, share_.used() - share_.guaranteed_use()) +
                       (share_.budget() * kStepPercent / 100);
        }
    }
    granted_ = std::min(granted_, allotment);
    share_.set_grant(granted_);
}

}  // namespace kvstore::storage::tiered
