#include "base/hash.h"

#include <array>

#include <murmurhash.h>

// Short keys are hashed several times an operation: without a jump through the library's table.
#define XXH_INLINE_ALL
#include <xxhash.h>

#if defined(__x86_64__) && __has_include(<xxh_x86dispatch.h>)
#define KVSTORE_XXH_DISPATCHES
// That header would declare it inline here.
// NOLINTNEXTLINE(readability-identifier-naming): the library's name
extern "C" std::uint64_t XXH3_64bits_withSeed_dispatch(const void* input,
                                                       std::size_t size,
                                                       std::uint64_t seed);
#endif

namespace kvstore {
namespace {

// Uses the widest vectors of the CPU.
[[gnu::noinline]] std::uint64_t hash64_large(ByteView data, std::uint64_t seed) noexcept {
#ifdef KVSTORE_XXH_DISPATCHES
    // The library chooses its code at the first call, which two threads must not make at once.
    [[maybe_unused]] static const std::uint64_t kFirst = XXH3_64bits_withSeed_dispatch("", 0, 0);
    return XXH3_64bits_withSeed_dispatch(data.data(), data.size(), seed);
#else
    return XXH3_64bits_withSeed(data.data(), data.size(), seed);
#endif
}

}  // namespace

std::uint64_t hash64(ByteView data) noexcept {
    return XXH3_64bits(data.data(), data.size());
}

std::uint64_t hash64(ByteView data, std::uint64_t seed) noexcept {
    if (data.size() > XXH3_MIDSIZE_MAX) {
        return hash64_large(data, seed);
    }
    return XXH3_64bits_withSeed(data.data(), data.size(), seed);
}

std::uint64_t murmur3(ByteView data) noexcept {
    std::array<std::uint64_t, 2> halves{};
    lmmh_x64_128(data.data(), static_cast<unsigned>(data.size()), /*seed=*/0, halves.data());
    return halves[0];
}

}  // namespace kvstore
