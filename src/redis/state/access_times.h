// When keys were last read here, for OBJECT IDLETIME.
//
// A record does not say when it was read, since reading would then be a write. One place is kept
// for all keys of a hash: it tells the newest read of any of them, so a key is never taken for more
// idle than it is.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/hash.h"

namespace kvstore::redis {

// Times are in milliseconds since some moment, and never fall.
//
// Runs on   Any core.
class AccessTimes {
public:
    AccessTimes(std::uint64_t now_ms, std::size_t core_count)
        : places_(kPlaces * core_count), began_ms_(now_ms) {}

    // Notes reads of one core at one time.
    class Recorder {
    public:
        Recorder(std::atomic<std::uint32_t>* places, std::uint32_t time)
            : places_(places), time_(time) {}
        void note(ByteView key) const {
            places_[place_of(key)].store(time_, std::memory_order_relaxed);
        }

    private:
        std::atomic<std::uint32_t>* places_;
        std::uint32_t time_;
    };

    // Each core has its own places and only stores: a load waits for the cache, a store does not.
    [[nodiscard]] Recorder recorder(std::uint64_t now_ms, std::size_t core) {
        const auto time = static_cast<std::uint32_t>((now_ms - began_ms_) / kUnitMs) + 1;
        return {&places_[core * kPlaces], time};
    }
    void note(ByteView key, std::uint64_t now_ms, std::size_t core) {
        recorder(now_ms, core).note(key);
    }
    // Not longer than it is since the key was last read, or since these times began.
    [[nodiscard]] std::uint64_t idle_ms(ByteView key, std::uint64_t now_ms) const {
        std::uint64_t newest = 0;
        for (std::size_t place = place_of(key); place < places_.size(); place += kPlaces) {
            newest = std::max<std::uint64_t>(newest, places_[place]);
        }
        return now_ms - std::min(now_ms, began_ms_ + (newest * kUnitMs));
    }

private:
    static constexpr std::uint64_t kUnitMs = 256;
    // 256 KiB a core, of which the processor's cache holds those of the keys that are in use.
    static constexpr std::size_t kPlaces = 64U << 10U;

    // Every read needs it, so keys of the usual sizes take two multiplications instead of a call.
    static std::size_t place_of(ByteView key) {
        constexpr std::uint64_t kOdd = 0x9e3779b97f4a7c15ULL;
        if (key.size() - 8 > 8) {
            return hash64(key) % kPlaces;
        }
        const auto first = load_fixed<std::uint64_t>(key.data());  // NOLINT(*-data-usage)
        const auto last = load_fixed<std::uint64_t>(key.data() + key.size() - 8);
        const std::uint64_t mixed = std::byteswap((first + key.size()) * kOdd);
        return ((mixed ^ std::byteswap(last)) * kOdd) >> 48U;
    }

    std::vector<std::atomic<std::uint32_t>> places_;
    std::uint64_t began_ms_;
};

}  // namespace kvstore::redis
