#include "cluster/sizing.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace kvstore::cluster {

namespace {

struct Rates {
    double writes = 0;
    double reads = 0;
    double other_reads = 0;

    [[nodiscard]] double sampled_load() const { return writes + (reads / 4); }
    [[nodiscard]] double load() const {
        constexpr double kUpkeepReadsMax = 25;  // of the shard itself, such as for expiry
        return sampled_load() + (std::max(other_reads - kUpkeepReadsMax, 0.0) / 4);
    }
};

// A count that has fallen began again, and counts as unchanged.
Rates rates_between(const Activity::Counts& before, const Activity::Counts& after) {
    const std::chrono::duration<double> passed = after.at - before.at;
    const auto rate = [passed](std::uint64_t from, std::uint64_t to) {
        return static_cast<double>(std::max(from, to) - from) / passed.count();
    };
    return {.writes = rate(before.revision.value(), after.revision.value()),
            .reads = rate(before.reads, after.reads),
            .other_reads = rate(before.other_reads, after.other_reads)};
}

}  // namespace

std::uint64_t split_threshold(const SizingOptions& options, const KeyspaceSize& size) {
    constexpr std::uint64_t kGiB = 1U << 30U;
    constexpr std::uint64_t kShardsPerNode = 16;
    if (options.split_bytes != 0) {
        return options.split_bytes;
    }
    const std::uint64_t share =
        size.bytes / (kShardsPerNode * std::max<std::size_t>(size.node_count, 1));
    return std::clamp(share, 4 * kGiB, 32 * kGiB);
}

std::uint64_t merge_threshold(const SizingOptions& options, const KeyspaceSize& size) {
    constexpr std::uint64_t kSplitDivisor = 8;
    return std::min(
        {options.merge_bytes, kMergedBytesMax, split_threshold(options, size) / kSplitDivisor});
}

bool has_size_drifted(std::uint64_t recorded, std::uint64_t actual, std::uint64_t threshold) {
    constexpr std::uint64_t kDriftDivisor = 8;
    constexpr std::uint64_t kNoiseDivisor = 1024;
    const auto [less, more] = std::minmax(recorded, actual);
    return recorded == 0 || more - less > std::max(more / kDriftDivisor, threshold / kNoiseDivisor);
}

std::uint64_t load_to_record(const SizingOptions& options,
                             std::uint64_t recorded,
                             std::uint64_t actual) {
    // A busy shard stays so down to half of the load at which it became busy.
    const std::uint64_t busy_divisor = recorded == 0 ? 10 : 20;
    if (actual < options.split_writes_per_second / busy_divisor) {
        return 0;
    }
    const auto [less, more] = std::minmax(recorded, actual);
    return more - less > more / 3 ? actual : recorded;
}

std::optional<ShardId> choose_shard_to_move(const SizingOptions& options,
                                            std::span<const ShardOnCore> shards,
                                            std::size_t core_count) {
    std::vector<std::uint64_t> sums(core_count);
    for (const ShardOnCore& shard : shards) {
        sums.at(shard.core) += shard.load;
    }
    const auto [least, most] = std::ranges::minmax(sums);
    const std::uint64_t gap = most - least;
    if (most < options.split_writes_per_second / 2 || gap <= most / 3) {
        return std::nullopt;
    }
    // A very small shard gains too little, and a very large one would soon move back.
    std::optional<ShardId> best;
    std::uint64_t best_peak = most - (most / 50);
    for (const ShardOnCore& shard : shards) {
        const std::uint64_t peak = std::max(most - shard.load, least + shard.load);
        if (sums[shard.core] == most && peak < best_peak && shard.load <= gap / 5 * 4) {
            best = shard.shard;
            best_peak = peak;
        }
    }
    return best;
}

void Activity::note(const SizingOptions& options, const Counts& counts) {
    constexpr double kIdleDivisor = 1000;
    constexpr Duration kPeriodMax = std::chrono::minutes(1);
    if (counts.at - counted_.at < std::chrono::seconds(1)) {
        return;
    }
    const Rates rates = rates_between(std::exchange(counted_, counts), counts);
    const auto busy_load = static_cast<double>(options.split_writes_per_second);
    idle_since_ = rates.load() > busy_load / kIdleDivisor ? counts.at : idle_since_;
    busy_since_ = rates.sampled_load() < busy_load ? counts.at : busy_since_;
    reads_per_second_ = static_cast<std::uint64_t>(rates.reads);
    is_mostly_reads_ = rates.sampled_load() > 2 * rates.writes;
    period_loads_.push_back(static_cast<std::uint64_t>(rates.load()));
    if (counts.at - period_began_ >= std::min(options.split_busy_time, kPeriodMax)) {
        std::ranges::sort(period_loads_);
        load_ = period_loads_[(period_loads_.size() - 1) / 2];
        period_loads_.clear();
        period_began_ = counts.at;
    }
    // Other replicas must see in the record that it is due for a split.
    if (is_busy(options)) {
        load_ = std::max(load_.value_or(0), options.split_writes_per_second);
    }
}

}  // namespace kvstore::cluster
