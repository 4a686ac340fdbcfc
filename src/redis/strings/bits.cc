#include "redis/strings/bits.h"

#include <algorithm>
#include <array>
#include <bit>
#include <functional>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::redis {
namespace {

__extension__ using WideInteger = __int128;

constexpr std::uint64_t kBitsPerWord = 64;

// The 64 bits from `first` on, of which those outside the range are 0. `flip` is XORed first.
// Requires: `first` is a multiple of 64, and the range has a bit in this word.
std::uint64_t word_in_range(ByteView value,
                            std::uint64_t first,
                            BitRange range,
                            std::uint64_t flip) {
    const ByteView bytes = value.substr(first / 8, sizeof(std::uint64_t));
    std::array<char, sizeof(std::uint64_t)> padded{};
    if (bytes.size() < padded.size()) {
        bytes.copy(padded.data(), padded.size());
    }
    std::uint64_t word =
        load_big_endian64(bytes.size() < padded.size() ? padded.data() : &bytes.front()) ^ flip;
    if (range.first > first) {
        word &= UINT64_MAX >> (range.first - first);
    }
    if (range.last - first < kBitsPerWord - 1) {
        word &= ~(UINT64_MAX >> (range.last - first + 1));
    }
    return word;
}

std::int64_t low_bits_as_number(const BitField& field, std::uint64_t bits) {
    const std::uint64_t unused = kBitsPerWord - field.width;
    return field.is_signed ? static_cast<std::int64_t>(bits << unused) >> unused
                           : static_cast<std::int64_t>(bits << unused >> unused);
}

std::optional<std::int64_t> fit_wide(const BitField& field, WideInteger number, Overflow overflow) {
    const WideInteger count = WideInteger{1} << field.width;
    const WideInteger lowest = field.is_signed ? -count / 2 : 0;
    const WideInteger nearest = std::clamp(number, lowest, lowest + count - 1);
    if (nearest == number || overflow == Overflow::kSaturate) {
        return static_cast<std::int64_t>(nearest);
    }
    if (overflow == Overflow::kFail) {
        return std::nullopt;
    }
    return low_bits_as_number(field, static_cast<std::uint64_t>(number));
}

}  // namespace

std::uint64_t count_ones(ByteView value, BitRange range) {
    std::uint64_t count = 0;
    for (std::uint64_t at = range.first - (range.first % kBitsPerWord); at <= range.last;
         at += kBitsPerWord) {
        count += static_cast<unsigned>(std::popcount(word_in_range(value, at, range, 0)));
    }
    return count;
}

std::optional<std::uint64_t> find_bit(ByteView value, BitRange range, bool bit) {
    for (std::uint64_t at = range.first - (range.first % kBitsPerWord); at <= range.last;
         at += kBitsPerWord) {
        if (const std::uint64_t word = word_in_range(value, at, range, bit ? 0 : UINT64_MAX)) {
            return at + static_cast<unsigned>(std::countl_zero(word));
        }
    }
    return std::nullopt;
}

// ---- fields ----

std::int64_t BitField::read(ByteView value) const {
    std::uint64_t bits = 0;
    for (std::uint64_t at = offset; at < offset + width; ++at) {
        const unsigned byte =
            at / 8 < value.size() ? static_cast<unsigned char>(value[at / 8]) : 0U;
        bits = bits << 1U | (byte >> (7 - (at % 8)) & 1U);
    }
    return low_bits_as_number(*this, bits);
}

void BitField::write(Bytes& value, std::int64_t number) const {
    KVSTORE_ASSERT(end_byte() <= value.size());
    auto bits = static_cast<std::uint64_t>(number);
    for (std::uint64_t at = offset + width; at-- > offset; bits >>= 1U) {
        const unsigned mask = 0x80U >> (at % 8);
        const unsigned others = static_cast<unsigned char>(value[at / 8]) & ~mask;
        value[at / 8] = static_cast<char>((bits & 1U) != 0 ? others | mask : others);
    }
}

std::optional<std::int64_t> BitField::fit(std::int64_t number, Overflow overflow) const {
    return fit_wide(
        *this,
        is_signed ? WideInteger{number} : WideInteger{static_cast<std::uint64_t>(number)},
        overflow);
}

std::optional<std::int64_t> BitField::fit_sum(std::int64_t number,
                                              std::int64_t delta,
                                              Overflow overflow) const {
    return fit_wide(*this, WideInteger{number} + delta, overflow);
}

// ---- whole strings ----

void BitCombiner::add(ByteView operand) {
    size_ = std::max(size_, operand.size());
    if (!std::exchange(has_operand_, true)) {
        result_.assign(operand);
        return;
    }
    KVSTORE_ASSERT(how_ != BitOperator::kNot);
    result_.resize(how_ == BitOperator::kAnd ? std::min(result_.size(), operand.size()) : size_);
    operand = operand.substr(0, result_.size());
    const auto combine = [this, operand](auto how) {
        std::transform(operand.begin(), operand.end(), result_.begin(), result_.begin(), how);
    };
    if (how_ == BitOperator::kAnd) {
        combine(std::bit_and<char>());
    } else if (how_ == BitOperator::kOr) {
        combine(std::bit_or<char>());
    } else {
        combine(std::bit_xor<char>());
    }
}

Bytes BitCombiner::take_result() {
    result_.resize(size_);
    if (how_ == BitOperator::kNot) {
        std::ranges::transform(
            result_, result_.begin(), [](char byte) { return static_cast<char>(~byte); });
    }
    return std::move(result_);
}

}  // namespace kvstore::redis
