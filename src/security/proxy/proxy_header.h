// The header of the PROXY protocol, version 2, with which a TCP proxy names its client.
#pragma once

#include <cstddef>
#include <optional>

#include "base/bytes.h"
#include "base/status.h"
#include "env/network.h"

namespace kvstore::security {

inline constexpr std::size_t kProxyHeaderBytesMax = 4096;

struct ProxyHeader {
    std::size_t size = 0;  // 0: the stream begins with something else
    // Nullopt: a health check (the command LOCAL), or a client that has no IP address.
    std::optional<env::Address> client{};
};

// Reads the first bytes of a connection. Extensions (TLVs) are skipped.
// Returns: nullopt: more bytes must come.
// Errors:  kInvalidArgument: malformed, too long, or of version 1.
Result<std::optional<ProxyHeader>> parse_proxy_header(ByteView input);

}  // namespace kvstore::security
