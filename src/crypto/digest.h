// Hashes that an adversary cannot steer, and the comparison of secrets.
#pragma once

#include <cstddef>

#include "base/bytes.h"
#include "base/callback.h"

namespace kvstore::crypto {

inline constexpr std::size_t kDigestSize = 32;

[[nodiscard]] Bytes sha256(ByteView message);
// The same for a message that comes in pieces. `next_piece` returns an empty one at its end.
[[nodiscard]] Bytes sha256_of_pieces(Callback<ByteView()> next_piece);
// 20 bytes. Only for names that a protocol prescribes, never for security. It bypasses OpenSSL's
// providers, so it also works in FIPS mode.
[[nodiscard]] Bytes sha1(ByteView message);
// Requires: `key` has 14 bytes or more, the least that a FIPS provider takes.
[[nodiscard]] Bytes hmac_sha256(ByteView key, ByteView message);

// Takes the same time wherever two texts of one size differ.
[[nodiscard]] bool is_same_secret(ByteView one, ByteView other);

}  // namespace kvstore::crypto
