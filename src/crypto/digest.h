// Hashes that an adversary cannot steer, and the comparison of secrets.
#pragma once

#include <cstddef>

#include "base/bytes.h"

struct evp_md_ctx_st;  // NOLINT(readability-identifier-naming): OpenSSL names it

namespace kvstore::crypto {

inline constexpr std::size_t kDigestSize = 32;

[[nodiscard]] Bytes sha256(ByteView message);

// The same for a message that comes in pieces.
class Sha256 {
public:
    Sha256();
    Sha256(const Sha256&) = delete;
    Sha256& operator=(const Sha256&) = delete;
    ~Sha256();

    void add(ByteView piece);
    // Requires: it is the last call.
    [[nodiscard]] Bytes finish();

private:
    evp_md_ctx_st* context_;
};

// 20 bytes. Only for names that a protocol prescribes, never for security. It bypasses OpenSSL's
// providers, so it also works in FIPS mode.
[[nodiscard]] Bytes sha1(ByteView message);
// Requires: `key` has 14 bytes or more, the least that a FIPS provider takes.
[[nodiscard]] Bytes hmac_sha256(ByteView key, ByteView message);

// Takes the same time wherever two texts of one size differ.
[[nodiscard]] bool is_same_secret(ByteView one, ByteView other);

}  // namespace kvstore::crypto
