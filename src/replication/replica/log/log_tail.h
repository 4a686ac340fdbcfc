// How much of its applied log a group keeps in memory, for peers that are a little behind.
//
// The groups of a node share a budget. Above it, each gives up the same fraction of its tail with
// every tick, so the memory moves to the shards that are written.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "replication/node_count.h"

namespace kvstore::replication {

// Runs on  One core, whose groups share it.
struct LogTailBudget {
    std::size_t group_bytes_max = 8U << 20U;     // Thresholds::log_bytes_max
    std::uint64_t node_bytes_max = 128U << 20U;  // Thresholds::node_log_bytes_max
    NodeCount bytes{};
};

// Lifetime    Owned by its group. The budget outlives it.
// Invariants  the budget counts `counted_`, which is at most the group's maximum
class LogTail {
public:
    explicit LogTail(LogTailBudget& budget) : budget_(budget) {}
    LogTail(const LogTail&) = delete;
    LogTail& operator=(const LogTail&) = delete;
    ~LogTail() { budget_.bytes -= counted_; }

    // For the time between ticks. No tail grows while the node is a quarter above its budget.
    [[nodiscard]] std::size_t bytes_max() const {
        const bool may_grow = budget_.bytes.value() / 5 <= budget_.node_bytes_max / 4;
        return may_grow ? budget_.group_bytes_max : std::max(counted_, bytes_min());
    }
    [[nodiscard]] bool must_shrink() const {
        return counted_ > bytes_min() && budget_.bytes.value() > budget_.node_bytes_max;
    }
    // For a tick at which must_shrink() holds.
    [[nodiscard]] std::size_t share() const {
        const std::uint64_t all = std::max(budget_.bytes.value(), budget_.node_bytes_max);
        return std::max<std::size_t>(counted_ * budget_.node_bytes_max / all, bytes_min());
    }

    // Notes the size of the log after a trim.
    void count(std::size_t log_bytes) {
        const std::size_t counted = std::min(log_bytes, budget_.group_bytes_max);
        budget_.bytes += counted - std::exchange(counted_, counted);  // wraps when it falls
    }

private:
    // With less, a new leader would often have to send a state to a peer that is barely behind.
    [[nodiscard]] std::size_t bytes_min() const { return budget_.group_bytes_max / 8; }

    LogTailBudget& budget_;
    std::size_t counted_ = 0;
};

}  // namespace kvstore::replication
