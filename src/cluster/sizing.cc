#include "cluster/sizing.h"

#include <algorithm>

namespace kvstore::cluster {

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

void WriteActivity::note(const SizingOptions& options, MonotonicTime now, Revision revision) {
    constexpr double kIdleDivisor = 1000;
    const std::chrono::duration<double> passed = now - counted_at_;
    if (passed < std::chrono::seconds(1)) {
        return;
    }
    const double rate =
        static_cast<double>(std::max(revision, counted_).value() - counted_.value()) /
        passed.count();
    const auto busy_rate = static_cast<double>(options.split_writes_per_second);
    idle_since_ = rate > busy_rate / kIdleDivisor ? now : idle_since_;
    busy_since_ = rate < busy_rate ? now : busy_since_;
    counted_at_ = now;
    counted_ = revision;
}

}  // namespace kvstore::cluster
