// Whatever a client writes before a proxy's own entry, it does not choose its address or identity.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/assert.h"
#include "security/proxy/forwarded.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace security = kvstore::security;
    const std::string input(reinterpret_cast<const char*>(data), size);
    if (const auto address = security::IpAddress::parse(input)) {
        KVSTORE_ASSERT(security::IpAddress::parse(address->to_string()) == address);
        KVSTORE_ASSERT(security::AddressRanges::parse(input).value().contains(*address));
    }
    const security::AddressRanges trusted = security::AddressRanges::parse("10.0.0.0/8").value();
    static_cast<void>(security::AddressRanges::parse(input));
    static_cast<void>(security::find_forwarded_address(input, trusted));
    KVSTORE_ASSERT(security::find_forwarded_address(input + ",192.0.2.7, 10.0.0.1", trusted) ==
                   security::IpAddress::parse("192.0.2.7"));

    const std::string alone = security::find_forwarded_spiffe_id(input);
    KVSTORE_ASSERT(alone.empty() || security::is_spiffe_id(alone));
    const std::string id =
        security::find_forwarded_spiffe_id(input + R"(,Subject="CN=a,O=b";URI=spiffe://a/real)");
    KVSTORE_ASSERT(id.empty() || id == "spiffe://a/real");
    return 0;
}
