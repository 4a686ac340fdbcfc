// The verdict on the first bytes of a connection does not depend on how they are split.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "security/proxy/ip_address.h"
#include "security/proxy/proxy_header.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace security = kvstore::security;
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    const auto parsed = security::parse_proxy_header(input);
    if (!parsed.ok()) {
        return 0;
    }
    const std::optional<security::ProxyHeader>& header = *parsed;
    if (!header) {
        KVSTORE_ASSERT(size < security::kProxyHeaderBytesMax);
    } else if (header->size > 0) {
        KVSTORE_ASSERT(header->size <= size);
        KVSTORE_ASSERT(!header->client || security::IpAddress::parse(header->client->host));
        KVSTORE_ASSERT(!*security::parse_proxy_header(input.substr(0, header->size - 1)));
        KVSTORE_ASSERT(*security::parse_proxy_header(input.substr(0, header->size)));
    }
    return 0;
}
