// A few bits that tell of most keys that they are not locked for writing.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/hash.h"

namespace kvstore::mvcc {

struct LockFilter {
    static constexpr std::size_t kWords = 64;
    static constexpr std::size_t kWordBits = 64;

    struct Place {
        explicit Place(ByteView key) : number(hash64(key) % (kWords * kWordBits)) {}
        [[nodiscard]] std::size_t word() const { return number / kWordBits; }
        [[nodiscard]] std::uint64_t bit() const { return std::uint64_t{1} << (number % kWordBits); }

        std::size_t number;
    };

    [[nodiscard]] bool may_have(ByteView key) const {
        const Place place(key);
        return (words[place.word()] & place.bit()) != 0;
    }

    std::array<std::uint64_t, kWords> words{};
};

// The same, from which keys can be removed.
class CountedLockFilter {
public:
    void add(ByteView key) {
        const LockFilter::Place place(key);
        ++counts_[place.number];
        bits_.words[place.word()] |= place.bit();
    }
    void remove(ByteView key) {
        const LockFilter::Place place(key);
        if (--counts_[place.number] == 0) {
            bits_.words[place.word()] &= ~place.bit();
        }
    }
    [[nodiscard]] const LockFilter& bits() const { return bits_; }

private:
    LockFilter bits_;
    std::array<std::uint32_t, LockFilter::kWords * LockFilter::kWordBits> counts_{};
};

}  // namespace kvstore::mvcc
