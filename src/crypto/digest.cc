#include "crypto/digest.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/sha.h>

#include "base/assert.h"
#include "crypto/internal/octets.h"

namespace kvstore::crypto {

Bytes sha256(ByteView message) {
    Bytes digest(kDigestSize, '\0');
    const int done = EVP_Q_digest(
        nullptr, "SHA256", nullptr, message.data(), message.size(), octets(digest), nullptr);
    KVSTORE_ASSERT(done == 1);
    return digest;
}

Bytes sha256_of_pieces(Callback<ByteView()> next_piece) {
    EVP_MD_CTX* const context = EVP_MD_CTX_new();
    bool is_done = context != nullptr && EVP_DigestInit_ex(context, EVP_sha256(), nullptr) == 1;
    for (ByteView piece = next_piece(); is_done && !piece.empty(); piece = next_piece()) {
        is_done = EVP_DigestUpdate(context, piece.data(), piece.size()) == 1;
    }
    Bytes digest(kDigestSize, '\0');
    is_done = is_done && EVP_DigestFinal_ex(context, octets(digest), nullptr) == 1;
    EVP_MD_CTX_free(context);
    KVSTORE_ASSERT(is_done);
    return digest;
}

// The EVP functions look up a provider on each call, which costs more than a short message.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
Bytes sha1(ByteView message) {
    Bytes digest(SHA_DIGEST_LENGTH, '\0');
    SHA_CTX context;
    SHA1_Init(&context);
    SHA1_Update(&context, message.data(), message.size());
    SHA1_Final(octets(digest), &context);
    return digest;
}
#pragma GCC diagnostic pop

Bytes hmac_sha256(ByteView key, ByteView message) {
    Bytes digest(kDigestSize, '\0');
    const unsigned char* const done = EVP_Q_mac(nullptr,
                                                "HMAC",
                                                nullptr,
                                                "SHA256",
                                                nullptr,
                                                key.data(),
                                                key.size(),
                                                const_octets(message),
                                                message.size(),
                                                octets(digest),
                                                digest.size(),
                                                nullptr);
    KVSTORE_ASSERT(done != nullptr);
    return digest;
}

bool is_same_secret(ByteView one, ByteView other) {
    return one.size() == other.size() && CRYPTO_memcmp(one.data(), other.data(), one.size()) == 0;
}

}  // namespace kvstore::crypto
