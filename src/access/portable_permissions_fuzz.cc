// Any bytes give permissions that can be asked about any key. Malformed bytes permit nothing.
#include <cstddef>
#include <cstdint>

#include "access/portable_permissions.h"
#include "base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using kvstore::Bytes;
    using kvstore::access::decode_permissions;
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    if (input.empty()) {
        return 0;
    }
    const kvstore::access::PortablePermissions permissions = decode_permissions(input);
    bool permits = false;
    for (const kvstore::security::KeySet& set : permissions.keys.sets) {
        permits = set.contains("k") || set.covers("a", "b") || !set.empty() || permits;
    }
    if (!permits) {
        return 0;
    }
    for (const Bytes& malformed : {Bytes(input) + '\0', Bytes(input.substr(0, size - 1))}) {
        const kvstore::access::PortablePermissions none = decode_permissions(malformed);
        KVSTORE_ASSERT(none.selectors.empty());
        for (const kvstore::security::KeySet& set : none.keys.sets) {
            KVSTORE_ASSERT(set.empty());
        }
    }
    return 0;
}
