// Helpers for values that one core writes and others read.
#pragma once

#include <atomic>

namespace kvstore {

// Storing an equal value would still take the cache line away from the readers.
template <typename T>
void store_if_changed(std::atomic<T>& shared,
                      T value,
                      std::memory_order order = std::memory_order_seq_cst) {
    if (shared.load(std::memory_order_relaxed) != value) {
        shared.store(value, order);
    }
}

}  // namespace kvstore
