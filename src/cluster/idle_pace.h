// With hundreds of shards, periodic checks of idle ones run less often (docs/adr/0063).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace kvstore::cluster {

// How many times less often. It is 1 below 200 shards.
[[nodiscard]] constexpr std::uint32_t idle_slowdown(std::size_t shard_count) {
    constexpr std::size_t kShardsMin = 200;
    constexpr std::size_t kShardsPerStep = 50;
    constexpr std::size_t kSlowdownMax = 20;
    return static_cast<std::uint32_t>(
        shard_count < kShardsMin ? 1 : std::min(shard_count / kShardsPerStep, kSlowdownMax));
}

// Lets a loop over all shards skip rounds once nothing has changed for a while.
class IdlePace {
public:
    void note_change() { quiet_rounds_ = 0; }

    // Call it once for each round. Returns: whether to run that round.
    [[nodiscard]] bool is_due(std::size_t shard_count) {
        return is_due_with(idle_slowdown(shard_count));
    }
    [[nodiscard]] bool is_due_with(std::uint32_t slowdown) {
        constexpr std::uint64_t kRoundsAfterChange = 20;
        ++quiet_rounds_;
        return quiet_rounds_ <= kRoundsAfterChange || quiet_rounds_ % slowdown == 0;
    }

private:
    std::uint64_t quiet_rounds_ = 0;
};

}  // namespace kvstore::cluster
