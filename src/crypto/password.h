// Passwords as they are stored: slow, salted hashes that name their algorithm.
#pragma once

#include <cstdint>

#include "base/bytes.h"

namespace kvstore::crypto {

struct PasswordHash {
    enum class Algorithm : std::uint8_t {
        kScrypt = 1,  // N = 16,384, r = 8, p = 1: 16 MiB and about 60 ms
        kPbkdf2 = 2,  // HMAC-SHA-256, 600,000 rounds; for a FIPS provider, which has no scrypt
        kSha256 = 3,  // without salt, as Redis stores them; only taken over, never made
    };

    Algorithm algorithm = Algorithm::kScrypt;
    Bytes salt;
    Bytes hash;

    friend bool operator==(const PasswordHash&, const PasswordHash&) = default;
};

// Both take long: call them off the core.
// Requires: `salt` is 16 or more random bytes.
[[nodiscard]] PasswordHash hash_password(ByteView password, ByteView salt);
// False also where the provider lacks the algorithm.
[[nodiscard]] bool is_password_of(const PasswordHash& stored, ByteView password);

}  // namespace kvstore::crypto
