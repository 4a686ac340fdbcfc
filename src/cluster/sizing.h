// When a shard is too large, too busy, or small enough to merge. Pure.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/id.h"
#include "base/time.h"

namespace kvstore::cluster {

struct SizingOptions {
    std::uint64_t split_bytes = 0;  // 0: it grows with the keyspace
    std::uint64_t split_writes_per_second = 100'000;
    Duration split_busy_time = std::chrono::seconds(30);
    std::uint64_t merge_bytes = 32U << 20U;  // of both shards together
    Duration merge_idle_time = std::chrono::minutes(30);
    // A closed parent stays for at least so long, for requests that are under way.
    Duration parent_lifetime = std::chrono::minutes(1);
    // Beyond so many bytes on a node, the oldest parents go before their history has expired.
    std::uint64_t parent_bytes_max = 0;  // 0: a tenth of the volume
};

// A merge copies both shards while their keys wait, so even an operator cannot merge more.
inline constexpr std::uint64_t kMergedBytesMax = 256U << 20U;
// Small rows take little space in compressed files, but as long to copy as others.
inline constexpr std::uint64_t kMergedRowsMax = 250'000;
inline constexpr std::uint64_t kAutomaticallyMergedRowsMax = 50'000;

struct KeyspaceSize {
    std::uint64_t bytes = 0;  // of one replica of each shard
    std::size_t node_count = 1;
};

// The size above which a shard splits.
[[nodiscard]] std::uint64_t split_threshold(const SizingOptions& options, const KeyspaceSize& size);
// The size up to which two neighbours merge. It is far below the other, so neither undoes the other.
[[nodiscard]] std::uint64_t merge_threshold(const SizingOptions& options, const KeyspaceSize& size);
// Whether the size in a shard's record should be replaced. Each such write goes to every node.
[[nodiscard]] bool has_size_drifted(std::uint64_t recorded,
                                    std::uint64_t actual,
                                    std::uint64_t threshold);

// The rate at which one replica's revision rises.
class WriteActivity {
public:
    WriteActivity(MonotonicTime now, Revision revision)
        : counted_at_(now), counted_(revision), idle_since_(now), busy_since_(now) {}

    // To be called about once a second, or more often.
    void note(const SizingOptions& options, MonotonicTime now, Revision revision);
    [[nodiscard]] bool is_idle(const SizingOptions& options) const {
        return counted_at_ - idle_since_ >= options.merge_idle_time;
    }
    [[nodiscard]] bool is_busy(const SizingOptions& options) const {
        return counted_at_ > busy_since_ && counted_at_ - busy_since_ >= options.split_busy_time;
    }

private:
    MonotonicTime counted_at_;
    Revision counted_;
    MonotonicTime idle_since_;
    MonotonicTime busy_since_;
};

}  // namespace kvstore::cluster
