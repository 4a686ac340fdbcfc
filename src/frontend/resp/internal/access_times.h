// When keys were last read here, for OBJECT IDLETIME.
//
// A record does not say when it was read, since reading would then be a write. One place is kept
// for all keys of a hash: it tells the newest read of any of them, so a key is never taken for more
// idle than it is.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/hash.h"

namespace kvstore::resp {

// Times are in milliseconds since some moment, and never fall.
//
// Runs on   Any core.
class AccessTimes {
public:
    explicit AccessTimes(std::uint64_t now_ms) : places_(kPlaces), began_ms_(now_ms) {}

    // `is_shared`: other cores note too.
    void note(ByteView key, std::uint64_t now_ms, bool is_shared) {
        const auto time = static_cast<std::uint32_t>((now_ms - began_ms_) / kUnitMs) + 1;
        std::atomic<std::uint32_t>& place = places_[place_of(key)];
        // A key that all cores read is written once in each unit, not by every read. One core only
        // stores, since a load waits for the cache and a store does not.
        if (!is_shared || place.load(std::memory_order_relaxed) < time) {
            place.store(time, std::memory_order_relaxed);
        }
    }
    // Not longer than it is since the key was last read, or since these times began.
    [[nodiscard]] std::uint64_t idle_ms(ByteView key, std::uint64_t now_ms) const {
        const std::uint64_t since = began_ms_ + (places_[place_of(key)] * kUnitMs);
        return now_ms - std::min(now_ms, since);
    }

private:
    static constexpr std::uint64_t kUnitMs = 256;
    // 256 KiB, of which the processor's cache holds those of the keys that are in use.
    static constexpr std::size_t kPlaces = 64U << 10U;

    static std::size_t place_of(ByteView key) { return hash64(key) % kPlaces; }

    std::vector<std::atomic<std::uint32_t>> places_;
    std::uint64_t began_ms_;
};

}  // namespace kvstore::resp
