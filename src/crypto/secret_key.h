// A key of 256 bits that wipes its memory when it ends.
#pragma once

#include <array>
#include <cstddef>

#include "base/bytes.h"

namespace kvstore::crypto {

inline constexpr std::size_t kSecretKeySize = 32;

class SecretKey {
public:
    // Requires: `bytes` has kSecretKeySize bytes.
    explicit SecretKey(ByteView bytes);
    SecretKey(const SecretKey&) = default;
    SecretKey& operator=(const SecretKey&) = default;
    ~SecretKey();

    // Makes a key of `bytes`, and wipes them. Requires: as the constructor.
    [[nodiscard]] static SecretKey take(Bytes& bytes);

    [[nodiscard]] ByteView view() const { return {bytes_.data(), bytes_.size()}; }

private:
    std::array<char, kSecretKeySize> bytes_{};
};

}  // namespace kvstore::crypto
