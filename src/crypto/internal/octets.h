// Our bytes as OpenSSL's.
#pragma once

#include "base/bytes.h"

namespace kvstore::crypto {

[[nodiscard]] inline unsigned char* octets(Bytes& bytes) {
    return reinterpret_cast<unsigned char*>(bytes.data());
}

[[nodiscard]] inline const unsigned char* const_octets(ByteView bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

}  // namespace kvstore::crypto
