// Whatever a file holds: it is refused, or gives PEM that reads the same again.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "crypto/certificate.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace crypto = kvstore::crypto;
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    if (const auto pem = crypto::read_certificates(input); pem.ok()) {
        KVSTORE_ASSERT(crypto::describe_certificates(*pem).size() ==
                       crypto::pem_to_der(*pem).size());
    }
    static_cast<void>(crypto::read_private_key(input));
    static_cast<void>(crypto::is_certificate_host(input));
    if (size > 0) {
        KVSTORE_ASSERT(crypto::pem_to_der(crypto::der_to_pem("X", input)).at(0) == input);
    }
    return 0;
}
