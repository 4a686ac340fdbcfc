#include "redis/strings/bits.h"

#include <algorithm>
#include <string>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::redis {
namespace {

// Long rows of equal bits are common in it.
Bytes random_bitmap(Random& random) {
    Bytes value(random.between(1, 40), random.chance(1, 2) ? '\0' : '\xff');
    for (std::uint64_t left = random.below(4); left > 0; --left) {
        value[random.below(value.size())] = static_cast<char>(random.next());
    }
    return value;
}

std::string binary_digits(ByteView value) {
    std::string digits;
    for (const char byte : value) {
        for (unsigned mask = 0x80; mask != 0; mask >>= 1U) {
            digits += (static_cast<unsigned char>(byte) & mask) != 0 ? '1' : '0';
        }
    }
    return digits;
}

TEST(Bits, CountsAndSearchesAgreeWithTheDigits) {
    Random random(1);
    for (int round = 0; round < 2000; ++round) {
        const Bytes value = random_bitmap(random);
        const std::uint64_t first = random.below(value.size() * 8);
        const BitRange range{.first = first, .last = random.between(first, (value.size() * 8) - 1)};
        const std::string digits = binary_digits(value).substr(0, range.last + 1);

        ASSERT_EQ(count_ones(value, range), std::ranges::count(digits.substr(first), '1'));
        ASSERT_EQ(find_bit(value, range, true).value_or(Bytes::npos), digits.find('1', first));
        ASSERT_EQ(find_bit(value, range, false).value_or(Bytes::npos), digits.find('0', first));
    }
}

TEST(Bits, AFieldChangesOnlyItsOwnBits) {
    Random random(1);
    for (int round = 0; round < 2000; ++round) {
        const BitField field{.offset = random.below(100),
                             .width = static_cast<unsigned>(random.between(1, 63)),
                             .is_signed = random.chance(1, 2)};
        Bytes value = random_bitmap(random) + Bytes(field.end_byte(), 'x');
        const std::int64_t number =
            *field.fit(static_cast<std::int64_t>(random.next()), Overflow::kWrap);
        std::string digits = binary_digits(value);
        for (unsigned bit = 0; bit < field.width; ++bit) {
            digits[field.offset + field.width - 1 - bit] = (number >> bit & 1) != 0 ? '1' : '0';
        }

        field.write(value, number);

        ASSERT_EQ(binary_digits(value), digits);
        ASSERT_EQ(field.read(value), number);
    }
}

TEST(Bits, AFieldOverflowsInThreeWays) {
    const BitField u8{.width = 8};
    const BitField i64{.width = 64, .is_signed = true};

    EXPECT_EQ(u8.fit_sum(250, 10, Overflow::kWrap), 4);
    EXPECT_EQ(u8.fit_sum(5, -10, Overflow::kSaturate), 0);
    EXPECT_EQ(u8.fit_sum(250, 5, Overflow::kFail), 255);
    EXPECT_EQ(u8.fit(256, Overflow::kFail), std::nullopt);
    EXPECT_EQ(u8.fit(-1, Overflow::kSaturate), 255);
    EXPECT_EQ(i64.fit_sum(INT64_MAX, 1, Overflow::kWrap), INT64_MIN);
    EXPECT_EQ(i64.fit_sum(INT64_MIN, INT64_MIN, Overflow::kSaturate), INT64_MIN);
    EXPECT_EQ(i64.read("\x80"), INT64_MIN);
}

TEST(Bits, ShorterOperandsEndWithZeros) {
    const auto combine = [](BitOperator how) {
        BitCombiner combiner(how);
        for (const ByteView operand : {"\x0f\x0f", "\x03", "\x07\x01\x01"}) {
            combiner.add(operand);
        }
        return combiner.take_result();
    };

    EXPECT_EQ(combine(BitOperator::kAnd), Bytes("\x03\0\0", 3));
    EXPECT_EQ(combine(BitOperator::kOr), "\x0f\x0f\x01");
    EXPECT_EQ(combine(BitOperator::kXor), "\x0b\x0e\x01");
}

}  // namespace
}  // namespace kvstore::redis
