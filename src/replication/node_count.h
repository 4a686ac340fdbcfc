// Bytes that all cores of a node count against one bound.
#pragma once

#include <atomic>
#include <cstdint>

namespace kvstore::replication {

// One core's part of a sum. It tells the others in steps, so that a small write touches no shared
// cache line.
//
// Runs on     One core.
// Invariants  value() differs from the true sum by less than one step for each other core that has
//             a part, and is exact where there is none
class NodeCount {
public:
    // Requires: nothing is counted yet. `sum` outlives this object.
    void share(std::atomic<std::uint64_t>* sum, std::uint64_t bound) {
        constexpr std::uint64_t kStepsOfABound = 1024;
        sum_ = sum;
        step_ = bound / kStepsOfABound;
    }

    // Of all cores.
    [[nodiscard]] std::uint64_t value() const {
        return sum_ != nullptr ? sum_->load(std::memory_order_relaxed) - told_ + own_ : own_;
    }
    NodeCount& operator+=(std::uint64_t bytes) { return become(own_ + bytes); }
    NodeCount& operator-=(std::uint64_t bytes) { return become(own_ - bytes); }

private:
    NodeCount& become(std::uint64_t own) {
        own_ = own;
        const std::uint64_t distance = own > told_ ? own - told_ : told_ - own;
        if (sum_ != nullptr && (distance > step_ || (own == 0 && told_ != 0))) {
            sum_->fetch_add(own - told_, std::memory_order_relaxed);  // wraps when it falls
            told_ = own;
        }
        return *this;
    }

    std::uint64_t own_ = 0;
    std::uint64_t told_ = 0;  // this core's part of the sum
    std::uint64_t step_ = 0;
    std::atomic<std::uint64_t>* sum_ = nullptr;  // null: there are no other cores
};

// The sums of one node. Any core may use them.
struct alignas(64) NodeSums {
    std::atomic<std::uint64_t> proposal_bytes = 0;
    std::atomic<std::uint64_t> forward_bytes = 0;
    std::atomic<std::uint64_t> log_tail_bytes = 0;
    std::atomic<std::uint64_t> kept_bytes = 0;
    std::atomic<std::uint64_t> unwritten_kept_bytes = 0;
    std::atomic<std::uint64_t> state_streams = 0;
    std::atomic<std::uint64_t> history_bytes = 0;
};

}  // namespace kvstore::replication
