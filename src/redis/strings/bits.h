// A string as a row of bits. Bit 0 is the highest bit of the first byte, and the bits after the end
// of the string are 0.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"

namespace kvstore::redis {

// Both ends belong to it.
struct BitRange {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
};

// Requires of these two: the range is within the string, and not empty.
[[nodiscard]] std::uint64_t count_ones(ByteView value, BitRange range);
[[nodiscard]] std::optional<std::uint64_t> find_bit(ByteView value, BitRange range, bool bit);

enum class Overflow : std::uint8_t { kWrap, kSaturate, kFail };

// An integer at some bit offset, with its highest bit first.
struct BitField {
    std::uint64_t offset = 0;
    unsigned width = 1;  // from 1 to 63; a signed one may have 64
    bool is_signed = false;

    // The size of the shortest string that holds it.
    [[nodiscard]] std::uint64_t end_byte() const { return (offset + width + 7) / 8; }

    [[nodiscard]] std::int64_t read(ByteView value) const;
    // Writes the low bits of `number`. Requires: the string holds the field.
    void write(Bytes& value, std::int64_t number) const;

    // What to store for a number or a sum. Nullopt: it does not fit, and `overflow` is kFail.
    // To fit(), a negative number is too large for an unsigned field, as in Redis.
    [[nodiscard]] std::optional<std::int64_t> fit(std::int64_t number, Overflow overflow) const;
    [[nodiscard]] std::optional<std::int64_t> fit_sum(std::int64_t number,
                                                      std::int64_t delta,
                                                      Overflow overflow) const;
};

enum class BitOperator : std::uint8_t { kAnd, kOr, kXor, kNot };

// Combines strings bit by bit. The time for each is linear in its own size.
class BitCombiner {
public:
    explicit BitCombiner(BitOperator how) : how_(how) {}

    // Requires: kNot has one operand.
    void add(ByteView operand);
    // As long as the longest operand.
    [[nodiscard]] Bytes take_result();

private:
    BitOperator how_;
    bool has_operand_ = false;
    Bytes result_;  // may lack zeros at its end
    std::size_t size_ = 0;
};

}  // namespace kvstore::redis
