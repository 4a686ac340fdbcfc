// Integers to bytes and back: little-endian fixed width, big-endian where byte order must be key
// order, and LEB128 varints. Decoding never reads past the end and never asserts.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <optional>

#include "base/bytes.h"

namespace kvstore {

static_assert(std::endian::native == std::endian::little, "the formats are little-endian");

template <typename Integer>
void store_fixed(char* to, Integer value) noexcept {
    std::memcpy(to, &value, sizeof(value));
}

template <typename Integer>
[[nodiscard]] Integer load_fixed(const char* from) noexcept {
    Integer value;
    std::memcpy(&value, from, sizeof(value));
    return value;
}

template <typename Integer>
void put_fixed(Bytes& to, Integer value) {
    std::array<char, sizeof(Integer)> raw;
    store_fixed(raw.data(), value);
    to.append(raw.data(), raw.size());
}

inline void put_big_endian64(Bytes& to, std::uint64_t value) {
    put_fixed(to, __builtin_bswap64(value));
}
inline void put_big_endian32(Bytes& to, std::uint32_t value) {
    put_fixed(to, __builtin_bswap32(value));
}
[[nodiscard]] inline std::uint64_t load_big_endian64(const char* from) noexcept {
    return __builtin_bswap64(load_fixed<std::uint64_t>(from));
}
[[nodiscard]] inline std::uint32_t load_big_endian32(const char* from) noexcept {
    return __builtin_bswap32(load_fixed<std::uint32_t>(from));
}

// As memcpy(), without a call for the sizes of most keys. Returns: the end of the copy.
[[gnu::always_inline]] inline char* store_bytes(char* to, ByteView bytes) noexcept {
    const char* const from = bytes.data();
    const std::size_t size = bytes.size();
    if (size - 16 <= 16) {
        std::memcpy(to, from, 16);
        std::memcpy(to + size - 16, from + size - 16, 16);
    } else if (size - 8 < 8) {
        std::memcpy(to, from, 8);
        std::memcpy(to + size - 8, from + size - 8, 8);
    } else if (size != 0) {
        std::memcpy(to, from, size);
    }
    return to + size;
}

// As operator==, in the same way.
[[gnu::always_inline]] inline bool are_equal(ByteView one, ByteView other) noexcept {
    const std::size_t size = one.size();
    if (size != other.size()) {
        return false;
    }
    const auto same_at = [&](std::size_t at, std::size_t count) __attribute__((always_inline)) {
        return std::memcmp(one.data() + at, other.data() + at, count) == 0;
    };
    if (size - 8 <= 8) {
        return same_at(0, 8) && same_at(size - 8, 8);
    }
    return size - 16 <= 16 ? same_at(0, 16) && same_at(size - 16, 16) : one == other;
}

inline constexpr std::size_t kVarintBytesMax = 10;

// Writes `value` at `to`, which has kVarintBytesMax bytes of room; returns the place after it.
inline char* store_varint(char* to, std::uint64_t value) noexcept {
    while (value >= 0x80) {
        *to++ = static_cast<char>(value | 0x80);
        value >>= 7;
    }
    *to++ = static_cast<char>(value);
    return to;
}

inline void put_varint(Bytes& to, std::uint64_t value) {
    if (value < 0x80) {
        to.push_back(static_cast<char>(value));
        return;
    }
    std::array<char, kVarintBytesMax> raw;
    const char* end = store_varint(raw.data(), value);
    to.append(raw.data(), static_cast<std::size_t>(end - raw.data()));
}

// Signed integers with small magnitudes stay short.
[[nodiscard]] constexpr std::uint64_t zigzag_encode(std::int64_t value) noexcept {
    return (static_cast<std::uint64_t>(value) << 1) ^ static_cast<std::uint64_t>(value >> 63);
}
[[nodiscard]] constexpr std::int64_t zigzag_decode(std::uint64_t value) noexcept {
    return static_cast<std::int64_t>(value >> 1) ^ -static_cast<std::int64_t>(value & 1);
}

inline void put_length_prefixed(Bytes& to, ByteView value) {
    put_varint(to, value.size());
    to.append(value);
}

// Reads a buffer from front to back. After the first failure every further read fails too, so a
// decoder may read all fields and ask ok() once.
class Decoder {
public:
    explicit Decoder(ByteView input) noexcept : input_(input) {}

    [[nodiscard]] bool ok() const noexcept { return ok_; }
    [[nodiscard]] bool at_end() const noexcept { return ok_ && input_.empty(); }
    [[nodiscard]] ByteView rest() const noexcept { return input_; }

    template <typename Integer>
    Integer fixed() noexcept {
        if (!ok_ || input_.size() < sizeof(Integer)) {
            ok_ = false;
            return Integer{};
        }
        Integer value = load_fixed<Integer>(input_.data());
        input_.remove_prefix(sizeof(Integer));
        return value;
    }

    std::uint64_t big_endian64() noexcept { return __builtin_bswap64(fixed<std::uint64_t>()); }

    std::uint64_t varint() noexcept {
        if (ok_ && !input_.empty() && static_cast<unsigned char>(input_.front()) < 0x80)
            [[likely]] {
            const auto value = static_cast<unsigned char>(input_.front());
            input_.remove_prefix(1);
            return value;
        }
        return long_varint();
    }

    ByteView bytes(std::size_t size) noexcept {
        if (!ok_ || input_.size() < size) {
            ok_ = false;
            return {};
        }
        ByteView value = input_.substr(0, size);
        input_.remove_prefix(size);
        return value;
    }

    ByteView length_prefixed() noexcept {
        // Most texts are short, and then one comparison checks the length and the text.
        if (ok_ && !input_.empty()) [[likely]] {
            const std::size_t size = static_cast<unsigned char>(input_.front());
            if (size < 0x80 && size < input_.size()) [[likely]] {
                const ByteView value(input_.data() + 1, size);
                input_.remove_prefix(size + 1);
                return value;
            }
        }
        return long_length_prefixed();
    }

private:
    [[gnu::noinline]] ByteView long_length_prefixed() noexcept {
        const std::uint64_t size = varint();
        if (size > input_.size()) {
            ok_ = false;
            return {};
        }
        return bytes(static_cast<std::size_t>(size));
    }

    // Apart, so that the case of one byte is inlined.
    [[gnu::noinline]] std::uint64_t long_varint() noexcept {
        // Most numbers fit four bytes, which one load of checked size reads without a loop.
        if (ok_ && input_.size() >= sizeof(std::uint32_t)) {
            const auto word = load_fixed<std::uint32_t>(input_.data());  // NOLINT(*-data-usage)
            if (const std::uint32_t ends = ~word & 0x80808080U; ends != 0) {
                const std::uint32_t own = word & (ends ^ (ends - 1));
                input_.remove_prefix((static_cast<unsigned>(std::countr_zero(ends)) / 8) + 1);
                const std::uint32_t halves = (own & 0x007f007fU) | ((own & 0x7f007f00U) >> 1U);
                return (halves & 0xffffU) | (halves >> 16U << 14U);
            }
        }
        std::uint64_t value = 0;
        for (unsigned shift = 0; shift < 64; shift += 7) {
            if (!ok_ || input_.empty()) {
                break;
            }
            const auto byte = static_cast<unsigned char>(input_.front());
            input_.remove_prefix(1);
            if (shift == 63 && byte > 1) {
                break;
            }
            value |= static_cast<std::uint64_t>(byte & 0x7f) << shift;
            if (byte < 0x80) {
                return value;
            }
        }
        ok_ = false;
        return 0;
    }

    ByteView input_;
    bool ok_ = true;
};

}  // namespace kvstore
