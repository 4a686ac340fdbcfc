// Keys that are made from other keys: HKDF with SHA-256 (RFC 5869).
#pragma once

#include <cstddef>

#include "base/bytes.h"
#include "crypto/secret_key.h"

namespace kvstore::crypto {

struct Derivation {
    ByteView salt{};
    ByteView purpose{};  // the RFC's "info"; at most 1,024 bytes
};

// Requires: `secret` has 14 bytes or more, and `size` is between 1 and 8,160.
[[nodiscard]] Bytes hkdf_sha256(ByteView secret, const Derivation& derivation, std::size_t size);

[[nodiscard]] SecretKey derive_key(const SecretKey& secret, const Derivation& derivation);

}  // namespace kvstore::crypto
