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

Sha256::Sha256() : context_(EVP_MD_CTX_new()) {
    KVSTORE_ASSERT(context_ != nullptr);
    const int done = EVP_DigestInit_ex(context_, EVP_sha256(), nullptr);
    KVSTORE_ASSERT(done == 1);
}

Sha256::~Sha256() {
    EVP_MD_CTX_free(context_);
}

void Sha256::add(ByteView piece) {
    const int done = EVP_DigestUpdate(context_, piece.data(), piece.size());
    KVSTORE_ASSERT(done == 1);
}

Bytes Sha256::finish() {
    Bytes digest(kDigestSize, '\0');
    const int done = EVP_DigestFinal_ex(context_, octets(digest), nullptr);
    KVSTORE_ASSERT(done == 1);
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
