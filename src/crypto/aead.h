// Authenticated encryption: AES-256-GCM with nonces of 96 bits and tags of 128.
#pragma once

#include <array>
#include <cstddef>

#include "base/bytes.h"
#include "crypto/secret_key.h"

struct evp_cipher_ctx_st;

namespace kvstore::crypto {

inline constexpr std::size_t kNonceSize = 12;
inline constexpr std::size_t kTagSize = 16;

using Nonce = std::array<char, kNonceSize>;

// One key, ready for use. Making one costs about as much as sealing 2 KiB.
//
// Runs on   Any thread, one at a time.
class Aead {
public:
    explicit Aead(const SecretKey& key);
    Aead(const Aead&) = delete;
    Aead& operator=(const Aead&) = delete;
    ~Aead();

    // Writes the ciphertext and then the tag to `to`, which may be where `plain` stands. The tag
    // covers `associated` too.
    // Requires: this key never seals with `nonce` again. Both texts have less than 2 GiB.
    void seal(const Nonce& nonce, ByteView associated, ByteView plain, char* to);

    // Writes the plain text, kTagSize bytes fewer than `sealed`, to `to`.
    // Returns: whether the tag fits. If not, the bytes at `to` must not be used.
    [[nodiscard]] bool open(const Nonce& nonce, ByteView associated, ByteView sealed, char* to);

private:
    evp_cipher_ctx_st* context_;
};

}  // namespace kvstore::crypto
