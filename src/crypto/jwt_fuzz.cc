// No set of keys and no token harms the reader, and none that a fuzzer makes is signed by this key.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/parse.h"
#include "crypto/jwt.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using kvstore::base64url_encode;
    using kvstore::crypto::TokenKeys;
    // The generator of P-256.
    static const auto kKeys = TokenKeys::parse(
        R"({"keys":[{"kty":"EC","crv":"P-256","x":"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY",)"
        R"("y":"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}]})");
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const std::string part = base64url_encode(text);
    const std::string header = base64url_encode(R"({"alg":"ES256"})");
    static_cast<void>(TokenKeys::parse(text));
    for (const std::string& token :
         {std::string(text),
          part + ".e30.AAAA",
          std::string(header).append(".e30.").append(part),
          std::string(header).append(".e30.").append(text),
          std::string(header).append(".").append(text).append(".AAAA")}) {
        KVSTORE_ASSERT(!kKeys->verify(token, {}, 0).ok());
    }
    return 0;
}
