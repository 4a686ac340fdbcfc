// Helpers for a protocol whose connections are spread over cores.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>

#include "base/time.h"

namespace kvstore::env {

// The open connections of one protocol on all cores. One that moves keeps its place.
//
// Runs on   Any core.
class ConnectionCount {
public:
    // Returns: false, with nothing counted, when there are `count_max` already.
    [[nodiscard]] bool try_add(std::size_t count_max) {
        std::size_t count = count_.load(std::memory_order_relaxed);
        while (count < count_max && !count_.compare_exchange_weak(count, count + 1)) {
        }
        return count < count_max;
    }
    void remove() { --count_; }
    [[nodiscard]] std::size_t value() const { return count_; }

private:
    std::atomic<std::size_t> count_ = 0;
};

// Which connections of a core are to move. One that is in the middle of a request stays.
struct MoveOrder {
    // Bounds the work of one turn.
    static constexpr std::size_t kCountMax = 256;

    MonotonicTime used_since;  // the others cause no load, and stay
    double share = 0;          // of those that were used since, from 0 to 1

    // Rounds down, so that a single busy connection is not handed back and forth.
    [[nodiscard]] std::size_t count_of(std::size_t used_count) const {
        const auto count = static_cast<std::size_t>(share * static_cast<double>(used_count));
        return std::min(count, kCountMax);
    }
};

}  // namespace kvstore::env
