// Integers of any width and byte order, for `struct` and `cmsgpack`.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "script/internal/sandbox.h"

namespace kvstore::script {

// Bytes beyond the lowest eight are zero.
inline void add_integer(StringBuilder& to,
                        std::uint64_t value,
                        std::size_t size,
                        std::endian order) {
    char* const place = to.extend(size);
    for (std::size_t i = 0; i < size; ++i, value >>= 8U) {
        place[order == std::endian::little ? i : size - 1 - i] = static_cast<char>(value);
    }
}

// Bytes beyond the lowest eight are ignored.
inline std::uint64_t read_unsigned(ByteView bytes, std::endian order) {
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < bytes.size(); ++i) {
        const char byte = bytes[order == std::endian::big ? i : bytes.size() - 1 - i];
        value = (value << 8U) | static_cast<unsigned char>(byte);
    }
    return value;
}

inline std::int64_t read_signed(ByteView bytes, std::endian order) {
    const std::size_t unused_bits = bytes.empty() || bytes.size() > 8 ? 0 : 64 - 8 * bytes.size();
    return static_cast<std::int64_t>(read_unsigned(bytes, order) << unused_bits) >> unused_bits;
}

// Requires: four or eight bytes.
inline double read_float(ByteView bytes, std::endian order) {
    const std::uint64_t bits = read_unsigned(bytes, order);
    return bytes.size() == 4 ? std::bit_cast<float>(static_cast<std::uint32_t>(bits))
                             : std::bit_cast<double>(bits);
}

}  // namespace kvstore::script
