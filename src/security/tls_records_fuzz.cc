// Whatever a disk, a peer or an operator gives: it is refused, or reads the same when written again.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/parse.h"
#include "security/tls_records.h"

namespace {

template <typename Decode, typename Encode>
void check_round_trip(kvstore::ByteView input, Decode decode, Encode encode) {
    if (const auto decoded = decode(input); decoded.ok()) {
        KVSTORE_ASSERT(*decode(encode(*decoded)) == *decoded);
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace security = kvstore::security;
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    check_round_trip(input, security::decode_authorities, security::encode_authorities);
    check_round_trip(input, security::decode_holder, security::encode_holder);
    check_round_trip(input, security::decode_authority_keys, security::encode_authority_keys);
    check_round_trip(input, security::decode_tls_report, security::encode_tls_report);
    kvstore::Bytes sealed(input);
    kvstore::put_fixed(sealed, kvstore::crc32c(input));
    check_round_trip(sealed, security::decode_tls_memory, security::encode_tls_memory);
    check_round_trip("kvjoin-" + kvstore::base64url_encode(sealed),
                     security::decode_join_token,
                     security::encode_join_token);
    return 0;
}
