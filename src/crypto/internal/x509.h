// OpenSSL's certificates and keys, with owners.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <openssl/x509.h>

#include "base/bytes.h"
#include "crypto/certificate.h"

namespace kvstore::crypto::internal {

// OpenSSL's level for 112 bits: RSA-2048, and no SHA-1.
inline constexpr int kSecurityLevelMin = 2;

template <auto Free>
struct FreedBy {
    template <typename T>
    void operator()(T* object) const {
        Free(object);
    }
};
template <typename T, auto Free>
using Held = std::unique_ptr<T, FreedBy<Free>>;

using HeldCertificate = Held<X509, X509_free>;
using HeldKey = Held<EVP_PKEY, EVP_PKEY_free>;

// Empty when there is none, or one is damaged.
[[nodiscard]] std::vector<HeldCertificate> parse_certificates(ByteView pem);
// Null when there is none that can be read without a password.
[[nodiscard]] HeldKey parse_private_key(ByteView pem);
[[nodiscard]] CertificateFacts facts_of(X509* certificate);

// Empties the error queue of this thread. Returns: the words of its first entry.
std::string take_openssl_error();

}  // namespace kvstore::crypto::internal
