// When a shard is too large, too busy, small enough to merge, or on the wrong core. Pure.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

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
    std::size_t busy_count = 0;  // of its shards with a recorded load
};

// The size above which a shard splits.
[[nodiscard]] std::uint64_t split_threshold(const SizingOptions& options, const KeyspaceSize& size);
// The size up to which two neighbours merge. It is far below the other, so neither undoes the other.
[[nodiscard]] std::uint64_t merge_threshold(const SizingOptions& options, const KeyspaceSize& size);
// Whether the size in a shard's record should be replaced. Each such write goes to every node.
[[nodiscard]] bool has_size_drifted(std::uint64_t recorded,
                                    std::uint64_t actual,
                                    std::uint64_t threshold);

// The load that a shard's record should have, where a replica has measured `actual`. Small loads
// count as 0, and small changes as none, since each change of a record goes to every node.
[[nodiscard]] std::uint64_t load_to_record(const SizingOptions& options,
                                           std::uint64_t recorded,
                                           std::uint64_t actual);

struct ShardOnCore {
    ShardId shard;
    std::size_t core = 0;
    std::uint64_t load = 0;
};
// A shard of a node's busiest core whose move to the least busy one is worth a pause.
[[nodiscard]] std::optional<ShardId> choose_shard_to_move(const SizingOptions& options,
                                                          std::span<const ShardOnCore> shards,
                                                          std::size_t core_count);

// The load of one replica: its writes a second, where four reads count as one write.
class Activity {
public:
    struct Counts {
        MonotonicTime at;
        Revision revision;
        std::uint64_t reads = 0;
        // Reads without a sample of keys. They are load, but do not make it busy enough to split.
        std::uint64_t other_reads = 0;
    };

    explicit Activity(const Counts& first)
        : counted_(first), period_began_(first.at), idle_since_(first.at), busy_since_(first.at) {}

    // To be called about once a second, or more often.
    void note(const SizingOptions& options, const Counts& counts);
    // The median of the last whole period of split_busy_time, or of a minute if that is shorter. So
    // a replica that catches up does not count. Nullopt: no period has ended yet.
    [[nodiscard]] std::optional<std::uint64_t> load() const { return load_; }
    // These two are of the last second.
    [[nodiscard]] std::uint64_t reads_per_second() const { return reads_per_second_; }
    [[nodiscard]] bool is_mostly_reads() const { return is_mostly_reads_; }
    [[nodiscard]] bool is_idle(const SizingOptions& options) const {
        return counted_.at - idle_since_ >= options.merge_idle_time;
    }
    [[nodiscard]] bool is_busy(const SizingOptions& options) const {
        return counted_.at > busy_since_ && counted_.at - busy_since_ >= options.split_busy_time;
    }

private:
    Counts counted_;
    MonotonicTime period_began_;
    std::vector<std::uint64_t> period_loads_;
    MonotonicTime idle_since_;
    MonotonicTime busy_since_;
    std::optional<std::uint64_t> load_;
    std::uint64_t reads_per_second_ = 0;
    bool is_mostly_reads_ = false;
};

}  // namespace kvstore::cluster
