// Lets other cores read values that the owning core overwrites in place (a sequence lock).
//
// Entries share a few counters. A counter is odd while one of its entries is overwritten. A reader
// copies the value between two looks at the counter, and discards the copy unless the counter was
// even and has not changed. The fences are those of Boehm, "Can seqlocks get along with programming
// language memory models?", 2012.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "storage/memory/arena.h"
#include "storage/planted_bugs.h"

namespace kvstore::storage::memory {

// Runs on   One core writes; any core reads.
class alignas(64) OverwriteCounters {
public:
    void begin_write(Ref ref) noexcept {
        raise(ref, std::memory_order_relaxed);
        std::atomic_thread_fence(std::memory_order_release);
    }
    void end_write(Ref ref) noexcept { raise(ref, std::memory_order_release); }

    [[nodiscard]] std::uint32_t begin_read(Ref ref) const noexcept {
        return counters_[ref % kCount].load(std::memory_order_acquire);
    }
    // Whether everything read from the entry since begin_read() belongs to one value.
    [[nodiscard]] bool is_intact(Ref ref, std::uint32_t began) const noexcept {
        std::atomic_thread_fence(std::memory_order_acquire);
        const std::uint32_t now = counters_[ref % kCount].load(std::memory_order_relaxed);
        return (began % 2 == 0 && now == began) || planted_bug(bugs::kMemoryReadsTornRow);
    }

private:
    static constexpr std::size_t kCount = 64;

    void raise(Ref ref, std::memory_order order) noexcept {
        std::atomic<std::uint32_t>& counter = counters_[ref % kCount];
        counter.store(counter.load(std::memory_order_relaxed) + 1, order);
    }

    std::array<std::atomic<std::uint32_t>, kCount> counters_{};
};

}  // namespace kvstore::storage::memory
