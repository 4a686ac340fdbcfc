#include "crypto/kdf.h"

#include <array>
#include <string>

#include <openssl/core_names.h>
#include <openssl/kdf.h>
#include <openssl/params.h>

#include "base/assert.h"
#include "crypto/internal/octets.h"

namespace kvstore::crypto {
namespace {

OSSL_PARAM hkdf_parameter(const char* name, ByteView value) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): a parameter that is set is only read
    return OSSL_PARAM_construct_octet_string(name, const_cast<char*>(value.data()), value.size());
}

}  // namespace

Bytes hkdf_sha256(ByteView secret, const Derivation& derivation, std::size_t size) {
    EVP_KDF* const kdf = EVP_KDF_fetch(nullptr, "HKDF", nullptr);
    EVP_KDF_CTX* const context = EVP_KDF_CTX_new(kdf);
    KVSTORE_ASSERT(context != nullptr);
    std::string digest = "SHA256";
    std::array<OSSL_PARAM, 5> parameters{};  // the first one left empty ends the list
    std::size_t count = 0;
    parameters[count++] = OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest.data(), 0);
    parameters[count++] = hkdf_parameter(OSSL_KDF_PARAM_KEY, secret);
    if (!derivation.salt.empty()) {
        parameters[count++] = hkdf_parameter(OSSL_KDF_PARAM_SALT, derivation.salt);
    }
    if (!derivation.purpose.empty()) {
        parameters[count] = hkdf_parameter(OSSL_KDF_PARAM_INFO, derivation.purpose);
    }
    Bytes derived(size, '\0');
    const int done = EVP_KDF_derive(context, octets(derived), size, parameters.data());
    EVP_KDF_CTX_free(context);
    EVP_KDF_free(kdf);
    KVSTORE_ASSERT(done == 1);
    return derived;
}

SecretKey derive_key(const SecretKey& secret, const Derivation& derivation) {
    Bytes derived = hkdf_sha256(secret.view(), derivation, kSecretKeySize);
    return SecretKey::take(derived);
}

}  // namespace kvstore::crypto
