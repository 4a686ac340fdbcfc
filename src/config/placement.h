// The values of the setting `connection_placement`.
#pragma once

#include <cstdint>

namespace kvstore::config {

enum class Placement : std::uint8_t {
    kLoad,     // by the load of the cores
    kSpread,   // on each core in turn, where they stay
    kShuffle,  // the same, and they keep moving: for tests
    kEager,    // as kLoad, also without an idle CPU
};

}  // namespace kvstore::config
