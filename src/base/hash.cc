#include "base/hash.h"

#include <array>

#include <murmurhash.h>

// Short keys are hashed several times an operation: without a jump through the library's table.
#define XXH_INLINE_ALL
#include <xxhash.h>

namespace kvstore {

std::uint64_t hash64(ByteView data) noexcept {
    return XXH3_64bits(data.data(), data.size());
}

std::uint64_t hash64(ByteView data, std::uint64_t seed) noexcept {
    return XXH3_64bits_withSeed(data.data(), data.size(), seed);
}

std::uint64_t murmur3(ByteView data) noexcept {
    std::array<std::uint64_t, 2> halves{};
    lmmh_x64_128(data.data(), static_cast<unsigned>(data.size()), /*seed=*/0, halves.data());
    return halves[0];
}

}  // namespace kvstore
