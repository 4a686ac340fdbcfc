// Any bytes as the setting `encryption.key`, and as the file `keys` with a checksum that fits.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "server/encryption/key_locator.h"
#include "server/encryption/keys_file.h"

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace server = kvstore::server;
    const kvstore::Bytes input(data, data + size);
    for (const char* const scheme : {"", "pkcs11:", "vault:", "awskms:"}) {
        const auto locator = server::parse_key_locator(scheme + input);
        const auto* const vault =
            locator.ok() ? std::get_if<server::VaultKeyPlace>(&*locator) : nullptr;
        KVSTORE_ASSERT(vault == nullptr || vault->uses_tls || vault->address.is_loopback());
    }
    kvstore::Bytes file = "kvstore-keys" + input;
    kvstore::put_fixed(file, kvstore::crc32c(file));
    const auto keys = server::decode_keys_file(file);
    KVSTORE_ASSERT(!keys.ok() || keys->epochs.size() == 1 || keys->epochs.size() == 2);
    return 0;
}
