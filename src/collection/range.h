// Consecutive elements of a collection.
#pragma once

#include <cstdint>

namespace kvstore::collection {

// By rank. The first element has rank 0.
struct Range {
    std::uint64_t first = 0;
    std::uint64_t count = 0;
};

enum class Direction : std::uint8_t { kForward, kBackward };

}  // namespace kvstore::collection
