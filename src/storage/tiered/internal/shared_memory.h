// One budget of memory for the engines of a node, and each engine's part in it.
//
// An engine may always hold half of an equal share. Beyond that it competes: it evicts when the
// node is over the budget, and gives up a part of the excess now and then, also while it is idle.
// Engines that never evict take what they need, and leave the others at least a quarter.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "storage/engines.h"
#include "storage/sorted/rocks_files.h"

namespace kvstore::storage {

inline constexpr std::size_t kGainClassCount = 96;

// What the MemoryTuner of one engine has found, or the sums over all engines.
template <typename Number>
struct TuningFigures {
    Number guaranteed_bytes{};  // that it holds, and may always hold
    // As in MemoryForecast, but for rows alone.
    Number wanted_bytes{};
    Number reads_each_hour{};
    Number misses_each_hour{};
    Number predicted_misses_each_hour{};
    // The further bytes that it could use, by their gain. Each class is 1.4 times the one before.
    std::array<Number, kGainClassCount> demand{};
};

// Runs on   Any core.
class SharedMemory {
public:
    SharedMemory(std::uint64_t bytes, Tuning how);

    const std::uint64_t budget_bytes;
    const Tuning tuning;
    const std::uint64_t cache_bytes;
    const std::uint64_t row_bytes_max;
    const std::shared_ptr<sorted::BlockCache> cache;

    std::atomic<std::uint64_t> evictable_bytes = 0;
    std::atomic<std::uint64_t> kept_bytes = 0;  // of engines that never evict
    std::atomic<std::uint64_t> changed_bytes = 0;
    std::atomic<std::uint64_t> engine_count = 0;
    std::atomic<std::uint64_t> evicting_count = 0;
    alignas(64) TuningFigures<std::atomic<std::uint64_t>> tuning_sums;
};

namespace tiered {

// Runs on   The core of its engine.
class MemoryShare {
public:
    MemoryShare(std::shared_ptr<SharedMemory> memory, bool evicts);
    MemoryShare(const MemoryShare&) = delete;
    MemoryShare& operator=(const MemoryShare&) = delete;
    ~MemoryShare() { leave(); }

    // Cheap: other cores learn only of larger steps.
    void report(std::uint64_t used_bytes, std::uint64_t changed_bytes);
    // It counts for nothing from now on.
    void leave();
    // All that it holds is an excess from now on.
    void give_up() { is_given_up_ = true; }
    // It may hold so much more than its guarantee, whatever the other engines need.
    void set_grant(std::uint64_t bytes) { granted_ = bytes; }

    // What this engine has to give up for the node to use at most `percent` of the budget.
    [[nodiscard]] std::uint64_t excess(std::uint64_t percent) const;
    // The part of that which falls to it by its size.
    [[nodiscard]] std::uint64_t part_of_excess(std::uint64_t percent) const;
    // The node uses less than half of the budget, or this engine less than half of what is its own.
    [[nodiscard]] bool has_much_room() const;

    // Whether the node's changed rows take more than the budget by `divisor`, and this engine has
    // its part in that.
    [[nodiscard]] bool has_changed_beyond(std::uint64_t divisor) const;

    [[nodiscard]] std::uint64_t budget() const;
    [[nodiscard]] std::uint64_t guaranteed() const;
    // Both are 0 for an engine that never evicts, since the budget leaves its rows out.
    [[nodiscard]] std::uint64_t used() const { return evicts_ ? used_ : 0; }
    [[nodiscard]] std::uint64_t guaranteed_use() const { return std::min(used(), guaranteed()); }
    // For each of an engine's buffers, so that those of all engines stay small beside the budget.
    [[nodiscard]] std::uint64_t buffer_bytes() const;
    [[nodiscard]] bool evicts() const { return evicts_; }

private:
    [[nodiscard]] std::uint64_t total() const;
    void tell();

    std::shared_ptr<SharedMemory> memory_;
    bool evicts_;
    bool has_left_ = false;
    bool is_given_up_ = false;
    std::uint64_t granted_ = 0;
    std::uint64_t used_ = 0;
    std::uint64_t changed_ = 0;
    std::uint64_t told_used_ = 0;
    std::uint64_t told_changed_ = 0;
};

}  // namespace tiered
}  // namespace kvstore::storage
