// A sort key is a short form of a key that sorts as the key does. Separators are prefixes of sort
// keys, so inner nodes stay small however long the keys are. Different keys may have equal sort keys.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/hash.h"
#include "collection/internal/layout.h"

namespace kvstore::collection {

// Part of the format.
inline constexpr std::size_t kSortKeyBytesMax = 48;

// Has 63 bits, since clients read cursors as signed numbers.
[[nodiscard]] inline std::uint64_t hash_of_name(ByteView name, std::uint64_t seed) {
    return hash64(name, seed) >> 1U;
}

// A scan step never ends inside a bucket of so many hashes. A cursor can therefore use its lower
// digits for other fields.
inline constexpr std::uint64_t kScanBucketSize = std::uint64_t{1} << 41U;

class HashSortKey {
public:
    explicit HashSortKey(std::uint64_t hash) {
        store_fixed(bytes_.data(), std::byteswap(hash << 1U));
    }
    [[nodiscard]] ByteView bytes() const { return {bytes_.data(), bytes_.size()}; }

private:
    std::array<char, sizeof(std::uint64_t)> bytes_{};
};

[[nodiscard]] inline Bytes sort_key_of(Order order, ByteView key, std::uint64_t seed) {
    return order == Order::kHash ? Bytes(HashSortKey(hash_of_name(key, seed)).bytes())
                                 : Bytes(key.substr(0, kSortKeyBytesMax));
}

}  // namespace kvstore::collection
